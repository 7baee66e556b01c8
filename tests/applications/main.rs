//! Overdue next to real shop applications on PostgreSQL, with the files and code of `examples/shops`.
//!
//! `scripts/applications` installs the applications. The folders `oscar` and `vendure` each build a small shop on one
//! of them, and the tests in `scenarios` run for both.

mod application;
mod command;
mod database;
mod hook_client;
mod hook_proxy;
mod oscar;
mod overdue;
mod scenarios;
mod shop;
mod snapshot;
mod vendure;

/// Declares the tests `SCENARIO::oscar` and `SCENARIO::vendure`. Tests start in the order of their names, so both shops
/// are installed at the same time.
macro_rules! test_scenarios {
    ($($module:ident::$scenario:ident,)+) => {
        $(mod $scenario {
            test_scenarios!($module::$scenario for oscar::OSCAR);
            test_scenarios!($module::$scenario for vendure::VENDURE);
        })+
    };
    ($module:ident::$scenario:ident for $name:ident::$application:ident) => {
        #[tokio::test(flavor = "multi_thread")]
        async fn $name() {
            let world = tests::World::new().await;
            crate::scenarios::$module::$scenario(&world, &crate::$name::$application).await;
            world.close().await;
        }
    };
}

test_scenarios!(
    setup::init_check_and_compare_accept_the_shop,
    closes::a_close_and_its_webhook_leave_the_same_database_as_a_cancel,
    concurrency::stock_matches_orders_after_concurrent_checkouts_payments_and_closes,
    concurrency::the_order_lock_rejects_a_payment_that_a_close_overtakes,
    concurrency::without_the_order_lock_the_shop_accepts_a_payment_for_a_closed_order,
    concurrency::orders_close_before_and_after_a_migration,
    hooks::hooks_leave_the_same_database_as_the_shops_own_cancel_and_payment,
    hooks::hook_and_webhook_reject_bad_requests_and_test_hook_passes,
    hook_faults::hooks_settle_each_order_once_despite_crashes_timeouts_and_concurrent_payments,
    hook_burst::a_burst_closes_by_hook,
);
