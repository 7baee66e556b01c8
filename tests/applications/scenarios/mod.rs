//! Tests that run for each application.

pub(crate) mod closes;
pub(crate) mod concurrency;
pub(crate) mod setup;

/// Declares one test per scenario for an application.
macro_rules! test_scenarios {
    ($application:ident) => {
        test_scenarios!(
            $application,
            setup::init_check_and_compare_accept_the_shop,
            closes::a_close_and_its_webhook_leave_the_same_database_as_a_cancel,
            closes::the_receiver_rejects_a_wrong_signature,
            concurrency::stock_matches_orders_after_concurrent_checkouts_payments_and_closes,
            concurrency::the_order_lock_rejects_a_payment_that_a_close_overtakes,
            concurrency::without_the_order_lock_the_shop_accepts_a_payment_for_a_closed_order,
            concurrency::orders_close_before_and_after_a_migration
        );
    };
    ($application:ident, $($module:ident::$scenario:ident),+) => {
        $(
            #[tokio::test(flavor = "multi_thread")]
            async fn $scenario() {
                let world = tests::World::new().await;
                crate::scenarios::$module::$scenario(&world, &$application).await;
                world.close().await;
            }
        )+
    };
}

pub(crate) use test_scenarios;
