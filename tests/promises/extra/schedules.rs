//! Randomized end-to-end test of payments. Each order follows a random script, its *schedule*, while processes are
//! killed. In the end, the gateways' ledgers and the shop's books (its database) must agree to the cent.
//!
//! A run draws the schedules ([`schedule`]), creates their orders and trades ([`setup`]), lets customers, gateways and
//! staff act ([`actors`], [`staff`]), and compares the results ([`checks`]). `OVERDUE_TEST_SEED` selects the schedules,
//! and `OVERDUE_TEST_SCHEDULES` sets their number.

mod actors;
mod checks;
mod manual_refunds;
pub(super) mod random;
mod schedule;
mod setup;
mod simulators;
mod staff;
mod stripe;

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use tests::{Process, Stock, World, eventually, simulator, wait_for_zero};

use self::random::Random;
use self::schedule::Schedule;
use self::simulators::{Simulators, WeChatVersions, start_process};
use self::staff::Staff;
use self::stripe::Checkout;

/// Default number of schedules. `make test-schedules` runs 10,000.
const SCHEDULES: usize = 2_000;

/// Default number of schedules with Stripe, which take longer because payments in progress are queried rarely.
const STRIPE_SCHEDULES: usize = 600;

/// Time between restarts while Stripe's last orders settle. Only the sweep retries an order after a payment in
/// progress, and a restart resets its back-off, which would take minutes.
const RESTART_EVERY: Duration = Duration::from_secs(6);

const INITIAL_STOCK: i64 = 1_000_000;
const ORDERS_PER_MESSAGE: usize = 40;
const CRASHES_MAX: u32 = 8;

#[derive(Clone, Copy, PartialEq)]
enum GatewayMix {
    WithoutStripe,
    MostlyStripe,
}

#[tokio::test(flavor = "multi_thread")]
async fn random_schedules_end_with_ledgers_and_books_agreeing_to_the_cent() {
    run_schedules(WeChatVersions::V3, GatewayMix::WithoutStripe).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn random_schedules_with_wechat_v2_end_with_ledgers_and_books_agreeing_to_the_cent() {
    run_schedules(WeChatVersions::V2, GatewayMix::WithoutStripe).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn random_schedules_with_both_wechat_versions_end_with_ledgers_and_books_agreeing_to_the_cent() {
    run_schedules(WeChatVersions::Both, GatewayMix::WithoutStripe).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn random_schedules_with_stripe_end_with_ledgers_and_books_agreeing_to_the_cent() {
    run_schedules(WeChatVersions::V3, GatewayMix::MostlyStripe).await;
}

async fn run_schedules(versions: WeChatVersions, mix: GatewayMix) {
    let _permit = tests::heavy_load_permit().await;
    let seed = tests::seed();
    let mut random = Random(seed);
    let schedules = draw_schedules(&mut random, mix);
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
    world.add_stock("tea", INITIAL_STOCK).await;
    shorten_query_pauses(&world).await;
    setup::create_orders_and_trades(&world, &simulators, &schedules).await;
    assert!(world.run_cli(&["late-payments", "accept"]).await.status.success());

    let mut run = Run {
        world: &world,
        simulators: &simulators,
        schedules: &schedules,
        staff: Staff::new(&world, &simulators, &schedules),
        seed,
        mix,
        processes: vec![start_process(&world, &simulators), start_process(&world, &simulators)],
        crashes: 0,
    };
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

    run.assert_totals_and_stock().await;
    run.staff.assert_finished().await;
    checks::assert_only_surplus_is_refunded(&world, &simulators, &schedules).await;
    checks::assert_listed_refunds(&world, &simulators).await;
    checks::assert_revivals(&world, &schedules, cups_sold).await;
    stripe::assert_cancelled_authorizations(&world, stripe_ledger, &checkouts).await;
    run.stop_and_audit().await;

    world.close().await;
}

fn draw_schedules(random: &mut Random, mix: GatewayMix) -> Vec<Schedule> {
    let count = match std::env::var("OVERDUE_TEST_SCHEDULES") {
        Ok(count) => count.parse().expect("a whole number"),
        Err(_) if mix == GatewayMix::MostlyStripe => STRIPE_SCHEDULES,
        Err(_) => SCHEDULES,
    };

    let mut schedules: Vec<Schedule> = (0..count).map(|number| schedule::draw(random, number)).collect();
    if mix == GatewayMix::MostlyStripe {
        for schedule in &mut schedules {
            schedule::move_to_stripe(random, schedule);
        }
    }

    let gateways: &[&str] = match mix {
        GatewayMix::WithoutStripe => &["wechat", "http", "alipay"],
        GatewayMix::MostlyStripe => &["stripe", "stripe", "stripe", "wechat", "http", "alipay"],
    };
    manual_refunds::mix_in(random, &mut schedules, gateways);
    schedules
}

/// Two Overdue processes that work on a set of schedules.
struct Run<'a> {
    world: &'a World,
    simulators: &'a Simulators,
    schedules: &'a [Schedule],
    staff: Staff<'a>,
    seed: u64,
    mix: GatewayMix,
    processes: Vec<Process>,
    crashes: u32,
}

impl Run<'_> {
    /// Publishes the timeouts in random order, and now and then replaces a process.
    async fn publish_timeouts_and_kill_processes(&mut self, random: &mut Random) {
        let mut order_ids = Vec::new();
        for schedule in self.schedules {
            for _ in 0..schedule.deliveries {
                order_ids.push(&schedule.id);
            }
        }
        random.shuffle(&mut order_ids);

        let amqp = self.world.amqp_client().await;
        for chunk in order_ids.chunks(ORDERS_PER_MESSAGE) {
            let entries: Vec<String> = chunk.iter().map(|id| format!(r#"{{"id":"{id}"}}"#)).collect();
            let body = format!(r#"{{"v":1,"orders":[{}]}}"#, entries.join(","));
            amqp.publish_due(body.as_bytes()).await;

            if random.percent_chance(10) && self.crashes < CRASHES_MAX {
                self.staff.act().await;

                self.crashes += 1;
                let index = random.index(self.processes.len());
                let replacement = start_process(self.world, self.simulators);
                let victim = std::mem::replace(&mut self.processes[index], replacement);
                victim.kill().await;
                self.world.expire_refund_claims().await;
            }

            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }

    /// Makes the operator's decisions until all late customers have paid and the books match the ledgers.
    async fn wait_until_settled(&mut self, late_payers: &AtomicUsize) {
        let seed = self.seed;
        let count = self.schedules.len();
        let description = format!("ledgers and books agree (OVERDUE_TEST_SEED={seed} OVERDUE_TEST_SCHEDULES={count})");
        let mut restarted_at = Instant::now();

        wait_for_zero(&description, async || {
            // Each comparison reads all orders and trades.
            tokio::time::sleep(Duration::from_secs(1)).await;
            actors::decide_mismatched_payments(self.world, self.schedules).await;
            actors::pay_free_orders(self.world).await;

            let yet_to_pay = late_payers.load(Ordering::Relaxed);
            let mut mismatches = checks::find_mismatches(self.world, self.simulators, self.schedules).await;
            mismatches.extend(self.staff.act().await);
            println!("{} mismatches, such as: {:?}", mismatches.len(), mismatches.first());

            let is_nearly_done = (1..=count / 20).contains(&mismatches.len());
            if self.mix == GatewayMix::MostlyStripe && is_nearly_done && restarted_at.elapsed() > RESTART_EVERY {
                self.processes.remove(0).stop().await;
                self.world.expire_refund_claims().await;
                self.processes.push(start_process(self.world, self.simulators));
                restarted_at = Instant::now();
            }

            (mismatches.len() + yet_to_pay) as u64
        })
        .await;
    }

    async fn assert_totals_and_stock(&self) {
        let paid_orders = "select count(*) from orders where status = 'paid'";
        let paid = self.world.query_i64(paid_orders).await;
        let at_gateways = checks::totals_at_gateways(self.simulators, self.schedules);
        let in_books = checks::totals_in_books(self.world, self.schedules).await;

        let attempts: usize = self.schedules.iter().map(|schedule| schedule.attempts.len()).sum();
        println!(
            "{} schedules, {attempts} attempts to pay, {} crashes: {paid} paid; cents: {in_books:?}",
            self.schedules.len(),
            self.crashes
        );

        assert_eq!(at_gateways, in_books, "OVERDUE_TEST_SEED={}", self.seed);
        assert_eq!(
            self.world.stock_levels("tea").await,
            Stock::available(INITIAL_STOCK - paid),
            "OVERDUE_TEST_SEED={}",
            self.seed
        );
    }

    async fn stop_and_audit(self) {
        // The messages of cheaper and free orders were parked, but these orders have settled since.
        let parked = "select count(*) from parked where state = 'held'";
        eventually("nothing is parked", async || self.world.query_i64(parked).await == 0).await;

        for process in self.processes {
            process.stop().await;
        }
        let amqp = self.world.amqp_client().await;
        amqp.wait_for_message_count("overdue.v1.parked", 0).await;

        // `refunds_arrive` may fail: orders that were paid both in cash and online wait for an operator.
        let audit = self.world.audit_report().await;
        let failed_checks = audit
            .checks
            .iter()
            .filter(|check| check.violations > 0 && check.name != "refunds_arrive");
        assert_eq!(failed_checks.count(), 0, "{audit:#?}");
    }
}

/// Keeps the pause between queries for ended orders at its minimum. It grows with a payment's age, so on a slow machine
/// a few faults in a row would delay a trade for minutes.
async fn shorten_query_pauses(world: &World) {
    let shorten = "create or replace function overdue_next_query(begun_at timestamptz) returns timestamptz
                   language sql as $$ select clock_timestamp() + interval '5 seconds' $$";
    world.execute(shorten).await;
}
