//! Randomized end-to-end test of payments. Each order follows a random script, its *schedule*, while processes are
//! killed. In the end, the gateways' ledgers and the shop's books (its database) must agree to the cent.
//!
//! A test draws the schedules ([`mix`], [`schedule`]), creates their orders and trades ([`setup`]), runs Overdue
//! ([`run`]) while customers, gateways and staff act ([`actors`], [`staff`]), and compares the results ([`checks`]).
//! `OVERDUE_TEST_SEED` selects the schedules, and `OVERDUE_TEST_SCHEDULES` sets their number.

mod actors;
mod checks;
mod manual_refunds;
mod mix;
mod run;
mod schedule;
mod setup;
mod simulators;
mod staff;
mod stripe;

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use tests::{Random, World, simulator};

use self::mix::{GatewayMix, draw_schedules};
use self::run::Run;
use self::simulators::{Simulators, WeChatVersions};
use self::stripe::Checkout;

/// Default number of schedules. `make test-schedules` runs 10,000 in each test.
const SCHEDULES: usize = 2_000;

/// Default number of schedules of the tests that differ from the first only in their gateways.
const VARIANT_SCHEDULES: usize = 600;

#[tokio::test(flavor = "multi_thread")]
async fn random_schedules_end_with_ledgers_and_books_agreeing_to_the_cent() {
    run_schedules(WeChatVersions::V3, GatewayMix::WithoutStripe, SCHEDULES).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn random_schedules_with_wechat_v2_end_with_ledgers_and_books_agreeing_to_the_cent() {
    run_schedules(WeChatVersions::V2, GatewayMix::WithoutStripe, VARIANT_SCHEDULES).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn random_schedules_with_both_wechat_versions_end_with_ledgers_and_books_agreeing_to_the_cent() {
    run_schedules(WeChatVersions::Both, GatewayMix::WithoutStripe, VARIANT_SCHEDULES).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn random_schedules_with_stripe_end_with_ledgers_and_books_agreeing_to_the_cent() {
    run_schedules(WeChatVersions::V3, GatewayMix::MostlyStripe, VARIANT_SCHEDULES).await;
}

async fn run_schedules(versions: WeChatVersions, mix: GatewayMix, count: usize) {
    let _permit = tests::heavy_load_permit().await;
    let seed = tests::seed();
    let mut random = Random(seed);
    let schedules = draw_schedules(&mut random, mix, count);
    let checkouts: Vec<&Checkout> = schedules
        .iter()
        .flat_map(|schedule| &schedule.attempts)
        .filter_map(|attempt| attempt.checkout.as_ref())
        .collect();

    let simulators = Simulators {
        wechat: simulator().await,
        http: simulator().await,
        versions,
    };
    let stripe_ledger = simulators.of("stripe").ledger();
    let world = World::new().await;
    world.add_stock("tea", setup::INITIAL_STOCK).await;
    setup::shorten_query_pauses(&world).await;
    setup::create_orders_and_trades(&world, &simulators, &schedules).await;
    assert!(world.run_cli(&["late-payments", "accept"]).await.status.success());

    let mut run = Run::start(&world, &simulators, &schedules, seed, mix);
    let stop = AtomicBool::new(false);
    let late_payers = AtomicUsize::new(schedules.iter().filter(|schedule| schedule.late.is_some()).count());
    let (.., cups_sold, ()) = tokio::join!(
        actors::send_notifications(&world, &simulators, &schedules, &stop),
        actors::extend_deadlines(&world, &simulators, &schedules, &stop),
        stripe::finish_payments(&world, stripe_ledger, &checkouts, &stop),
        actors::pay_late(&world, &simulators, &schedules, &late_payers),
        async {
            run.publish_timeouts_and_kill_processes(&mut random).await;
            run.wait_until_settled(&late_payers).await;
            stop.store(true, Ordering::Relaxed);
        },
    );

    checks::assert_totals_and_stock(&world, &simulators, &schedules, seed).await;
    run.staff.assert_finished().await;
    checks::assert_only_surplus_is_refunded(&world, &simulators, &schedules).await;
    checks::assert_listed_refunds(&world, &simulators).await;
    checks::assert_revivals(&world, &schedules, cups_sold).await;
    stripe::assert_cancelled_authorizations(&world, stripe_ledger, &checkouts).await;

    run.stop().await;
    checks::assert_audit_passes(&world).await;
    world.close().await;
}
