//! The sweep: what no message has brought is found all the same, by one process at a time, without a broker.

use std::time::Duration;

use database::Purpose;
use shop::NewOrder;
use store::Timers;
use tests::{Process, Stock, WorkerCounters, World, eventually, fast_gateway_settings, gateways, simulator};
use tokio_util::sync::CancellationToken;
use worker::{GatewaySettings, Gateways, SharedTimers, Sweep, SweepSettings, WorkerMetrics};

pub(crate) const AT_ONCE: SweepSettings = SweepSettings {
    every: Duration::from_millis(50),
    grace: Duration::ZERO,
    page_orders: 100,
    keep_timers: Duration::from_hours(1),
};

/// A sweep inside the test.
pub(crate) struct Sweeping {
    pub(crate) metrics: WorkerMetrics,
    pub(crate) shutdown: CancellationToken,
    pub(crate) task: tokio::task::JoinHandle<()>,
}

pub(crate) fn sweep(world: &World, gateways: &Gateways, settings: SweepSettings, shutdown: CancellationToken) -> Sweep {
    let client = world.client(2, Purpose::Settle);
    let timers = SharedTimers::new(Timers::new(client.clone()), None, gateways.metrics(), shutdown.clone());
    Sweep::new(
        worker::SharedStore::new(world.store()),
        timers,
        client,
        gateways,
        settings,
        shutdown,
    )
}

impl Sweeping {
    pub(crate) fn start(world: &World, gateways: Gateways, settings: SweepSettings) -> Self {
        let shutdown = CancellationToken::new();
        let sweep = sweep(world, &gateways, settings, shutdown.clone());
        Self {
            metrics: gateways.metrics(),
            shutdown,
            task: tokio::spawn(sweep.run()),
        }
    }

    pub(crate) fn counted(&self) -> WorkerCounters {
        WorkerCounters::from_metrics(&self.metrics)
    }

    pub(crate) async fn stop(self) {
        self.shutdown.cancel();
        self.task.await.unwrap();
    }
}

/// Waits until so many rounds more have ended.
pub(crate) async fn rounds(sweep: &Sweeping, count: u64) {
    let begun = sweep.counted().sweep_rounds;
    eventually("more rounds have ended", async || {
        sweep.counted().sweep_rounds >= begun + count
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn orders_that_no_message_brings_are_closed_page_by_page() {
    let world = World::new().await;
    world.add_stock("tea", 1_000).await;
    let not_due = world.create_order("tea", Duration::from_secs(3600)).await;
    // More of the same instant than a page holds, so that a page ends in the middle of them.
    world
        .execute(
            "with new as (
                 insert into orders (id, amount_minor, currency, payment_deadline)
                 select 'p-' || n, 1, 'CNY', case when n <= 350 then now() - interval '1 hour' else now() - n * interval '1 second' end
                 from generate_series(1, 500) n returning id)
             insert into order_items select id, 'tea', 1 from new;
             update inventory set available = available - 500, reserved = reserved + 500",
        )
        .await;
    let sweep = Sweeping::start(&world, Gateways::none(), AT_ONCE);
    eventually("all are closed", async || {
        world
            .query_i64("select count(*) from orders where status = 'closed'")
            .await
            == 500
    })
    .await;
    rounds(&sweep, 1).await;
    assert_eq!((sweep.counted().rescued, sweep.counted().stuck), (500, 0));
    assert_eq!(world.status(&not_due.id).await, "pending");
    assert_eq!(
        world
            .query_i64("select count(*) from order_log where actor = 'sweep'")
            .await,
        500
    );
    assert_eq!(world.stock_levels("tea").await, Stock::available(999).reserved(1));
    sweep.stop().await;
    world.assert_audit_clean().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn within_the_grace_an_order_is_left_to_its_message() {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    let order = world.overdue_order("tea").await;
    let sweep = Sweeping::start(
        &world,
        Gateways::none(),
        SweepSettings {
            grace: Duration::from_secs(600),
            ..AT_ONCE
        },
    );
    rounds(&sweep, 3).await;
    assert_eq!(world.status(&order.id).await, "pending");
    world.set_deadline(&order.id, -601.0).await;
    world.wait_for_status(&order.id, "closed").await;
    sweep.stop().await;
    world.close().await;
}

fn sweeper(world: &World) -> Process {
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
    let first = sweeper(&world);
    first.wait_for_log("sweeping").await;
    let second = sweeper(&world);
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
async fn a_lost_lead_is_taken_up_again() {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    let sweep = Sweeping::start(&world, Gateways::none(), AT_ONCE);
    rounds(&sweep, 1).await;
    world.terminate_database_sessions().await;
    let order: shop::Order = {
        let new: NewOrder = world.new_order(&[("tea", 1)], Duration::from_millis(1));
        world.create(&new).await.unwrap()
    };
    world.wait_for_status(&order.id, "closed").await;
    sweep.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_second_look_is_armed_with_the_close_itself() {
    let (world, simulator) = (World::new().await, simulator().await);
    world.add_stock("tea", 5).await;
    let order = world.order_without_trade("wechat").await;
    // Whatever comes after the close never happens.
    let gate = world.block_at("update on payments").await;
    let doomed = tokio::spawn({
        let shutdown = CancellationToken::new();
        sweep(
            &world,
            &gateways(&simulator, fast_gateway_settings()),
            AT_ONCE,
            shutdown,
        )
        .run()
    });
    world.wait_for_status(&order.id, "closed").await;
    doomed.abort();
    let armed = format!(
        "select count(*) from outbox where event is null and order_id = '{}'",
        order.id
    );
    assert_eq!(world.query_i64(&armed).await, 1);
    gate.open().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_page_of_rows_that_are_no_orders_of_ours_is_passed_over() {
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
    let sweep = Sweeping::start(&world, Gateways::none(), AT_ONCE);
    world.wait_for_status(&order.id, "closed").await;
    sweep.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_slow_gateway_delays_the_sweep_of_nobody_else() {
    let (world, simulator) = (World::new().await, simulator().await);
    world.add_stock("tea", 500).await;
    let slow = world.order_at_gateway(&simulator, &[]).await;
    simulator.delay(Duration::from_secs(20));
    let settings = GatewaySettings {
        call_timeout: Duration::from_secs(30),
        ..fast_gateway_settings()
    };
    let sweep = Sweeping::start(&world, gateways(&simulator, settings), AT_ONCE);
    eventually("the gateway is being asked", async || simulator.statistics().calls == 1).await;
    let plain = world.overdue_order("tea").await;
    world.wait_for_status(&plain.id, "closed").await;
    assert_eq!(world.status(&slow.id).await, "pending");
    sweep.stop().await;
    world.close().await;
}
