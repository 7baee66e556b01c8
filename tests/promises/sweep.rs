//! The sweep closes overdue orders whose message was lost. One process sweeps at a time, and it needs no broker.

use std::time::Duration;

use database::Purpose;
use periodic::Runner;
use tests::{Process, Stock, WorkerCounters, World, eventually, fast_gateway_settings, gateways, simulator};
use tokio_util::sync::CancellationToken;
use worker::timers::Timers;
use worker::{GatewaySettings, Gateways, SharedTimers, Sweep, SweepSettings, WorkerMetrics};

pub(crate) const FAST_SWEEP: SweepSettings = SweepSettings {
    every: Duration::from_millis(50),
    grace: Duration::ZERO,
    page_orders: 100,
    keep_timers: Duration::from_hours(1),
};

/// A sweep that runs in the test's process.
pub(crate) struct RunningSweep {
    pub(crate) metrics: WorkerMetrics,
    pub(crate) shutdown: CancellationToken,
    pub(crate) task: tokio::task::JoinHandle<()>,
}

pub(crate) fn new_sweep(
    world: &World,
    gateways: &Gateways,
    settings: SweepSettings,
    shutdown: CancellationToken,
) -> Sweep {
    let client = world.client(2, Purpose::Settle);
    let timers = SharedTimers::new(Timers::new(client.clone()), None, gateways.metrics(), shutdown.clone());
    Sweep::new(
        worker::SharedStore::new(world.store()),
        timers,
        client,
        gateways,
        settings,
        Runner::new(shutdown),
    )
}

impl RunningSweep {
    pub(crate) fn start(world: &World, gateways: Gateways, settings: SweepSettings) -> Self {
        let shutdown = CancellationToken::new();
        let sweep = new_sweep(world, &gateways, settings, shutdown.clone());
        Self {
            metrics: gateways.metrics(),
            shutdown,
            task: tokio::spawn(sweep.run()),
        }
    }

    pub(crate) fn counters(&self) -> WorkerCounters {
        WorkerCounters::from_metrics(&self.metrics)
    }

    pub(crate) async fn stop(self) {
        self.shutdown.cancel();
        self.task.await.unwrap();
    }
}

/// Waits until `count` more rounds have finished.
pub(crate) async fn wait_for_rounds(sweep: &RunningSweep, count: u64) {
    let initial = sweep.counters().sweep_rounds;
    eventually("more rounds have ended", async || {
        sweep.counters().sweep_rounds >= initial + count
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn orders_without_a_message_are_closed_page_by_page() {
    let world = World::new().await;
    world.add_stock("tea", 1_000).await;
    let not_due = world.create_order("tea", Duration::from_secs(3600)).await;

    // 350 orders share one deadline, so page boundaries fall between orders with equal deadlines.
    world
        .execute(
            "with new as (
                 insert into orders (id, amount_minor, currency, payment_deadline)
                 select 'p-' || n, 1, 'CNY',
                        case when n <= 350 then now() - interval '1 hour' else now() - n * interval '1 second' end
                 from generate_series(1, 500) n returning id)
             insert into order_items select id, 'tea', 1 from new;
             update inventory set available = available - 500, reserved = reserved + 500",
        )
        .await;

    let sweep = RunningSweep::start(&world, Gateways::none(), FAST_SWEEP);
    let closed = "select count(*) from orders where status = 'closed'";
    eventually("all are closed", async || world.query_i64(closed).await == 500).await;
    wait_for_rounds(&sweep, 1).await;

    assert_eq!(sweep.counters().rescued, 500);
    assert_eq!(sweep.counters().stuck, 0);
    assert_eq!(world.status(&not_due.id).await, "pending");
    let closed_by_sweep = "select count(*) from order_log where actor = 'sweep'";
    assert_eq!(world.query_i64(closed_by_sweep).await, 500);
    assert_eq!(world.stock_levels("tea").await, Stock::available(999).reserved(1));

    sweep.stop().await;
    world.assert_audit_clean().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_order_is_not_swept_during_the_grace_period() {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    let order = world.overdue_order("tea").await;

    let settings = SweepSettings {
        grace: Duration::from_secs(600),
        ..FAST_SWEEP
    };
    let sweep = RunningSweep::start(&world, Gateways::none(), settings);
    wait_for_rounds(&sweep, 3).await;
    assert_eq!(world.status(&order.id).await, "pending");

    world.set_deadline(&order.id, -601.0).await;
    world.wait_for_status(&order.id, "closed").await;

    sweep.stop().await;
    world.close().await;
}

pub(crate) fn start_sweep_process(world: &World) -> Process {
    let mut command = world.command(&[
        "run",
        "--only",
        "sweep",
        "--sweep-every",
        "200ms",
        "--sweep-grace",
        "0s",
    ]);

    // No broker is needed.
    command.env("OVERDUE_AMQP_URL", "amqp://nobody:nothing@127.0.0.1:1/none");
    world.start_command(command)
}

#[tokio::test(flavor = "multi_thread")]
async fn one_process_sweeps_at_a_time_and_another_takes_over_when_it_is_killed() {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    let first = start_sweep_process(&world);
    first.wait_for_log("sweeping").await;
    let second = start_sweep_process(&world);
    second.wait_for_log("running").await;

    let order = world.overdue_order("tea").await;
    world.wait_for_status(&order.id, "closed").await;
    assert!(!second.log_text().contains("sweeping as the leader"), "one at a time");

    first.kill().await;
    second.wait_for_log("sweeping as the leader").await;
    let order = world.overdue_order("tea").await;
    world.wait_for_status(&order.id, "closed").await;

    second.kill().await;
    world.assert_audit_clean().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_sweep_regains_leadership_after_losing_its_connection() {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    let sweep = RunningSweep::start(&world, Gateways::none(), FAST_SWEEP);
    wait_for_rounds(&sweep, 1).await;

    world.terminate_database_sessions().await;
    let new = world.new_order(&[("tea", 1)], Duration::from_millis(1));
    let order = world.create(&new).await.unwrap();
    world.wait_for_status(&order.id, "closed").await;

    sweep.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_recheck_of_a_missing_trade_is_armed_in_the_closing_transaction() {
    let world = World::without_broker().await;
    let simulator = simulator().await;
    world.add_stock("tea", 5).await;
    let order = world.order_without_trade("wechat").await;

    // Block the step that follows the close, and crash the sweep there.
    let gate = world.block_at("update on payments").await;
    let gateways = gateways(&simulator, fast_gateway_settings());
    let task = tokio::spawn(new_sweep(&world, &gateways, FAST_SWEEP, CancellationToken::new()).run());
    world.wait_for_status(&order.id, "closed").await;
    task.abort();

    let armed = format!(
        "select count(*) from outbox where event is null and order_id = '{}'",
        order.id
    );
    assert_eq!(world.query_i64(&armed).await, 1);
    gate.open().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn pages_of_foreign_rows_do_not_block_the_sweep() {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    let order = world.overdue_order("tea").await;
    world
        .execute(
            "alter table orders drop constraint orders_id_check;
             insert into orders (id, amount_minor, currency, payment_deadline)
             select 'ä' || n, 1, 'CNY', now() - interval '1 day' from generate_series(1, 250) n",
        )
        .await;

    let sweep = RunningSweep::start(&world, Gateways::none(), FAST_SWEEP);
    world.wait_for_status(&order.id, "closed").await;

    sweep.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_slow_gateway_does_not_delay_the_sweep_of_other_orders() {
    let world = World::new().await;
    let simulator = simulator().await;
    world.add_stock("tea", 500).await;
    let slow = world.order_at_gateway(&simulator, &[]).await;
    simulator.set_delay(Duration::from_secs(20));
    let settings = GatewaySettings {
        call_timeout: Duration::from_secs(30),
        ..fast_gateway_settings()
    };

    let sweep = RunningSweep::start(&world, gateways(&simulator, settings), FAST_SWEEP);
    eventually("the slow query has started", async || simulator.statistics().calls == 1).await;

    let plain = world.overdue_order("tea").await;
    world.wait_for_status(&plain.id, "closed").await;
    assert_eq!(world.status(&slow.id).await, "pending");

    sweep.stop().await;
    world.close().await;
}
