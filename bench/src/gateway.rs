//! A burst of orders with open payments at a rate-limited gateway, and the latency of other orders during it.

use std::sync::LazyLock;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use gateway_sim::Simulator;
use tests::{alipay_environment, eventually, simulator, wechat_environment};
use time::OffsetDateTime;
use tokio::runtime::{Builder, Runtime};
use worker::GatewaySettings;

use crate::bursts::lead_s;
use crate::calibration::Calibration;
use crate::lead::{Lead, until_in_time};
use crate::results::{Measurement, Run};
use crate::servers::Servers;
use crate::stage::{Orders, Stage};

// Keys in `Run::extra`.
pub(crate) const WITHOUT_PAYMENT: &str = "p99 of orders without a payment (ms)";
pub(crate) const AT_OTHER_GATEWAY: &str = "p99 of orders at another gateway (ms)";
pub(crate) const WITHOUT_BACKLOG: &str = "p99 of orders at another gateway before the burst (ms)";
const BEFORE_OLD: &str = "p99 of new orders before (ms)";
const BESIDE_OLD: &str = "p99 of new orders while old ones close (ms)";

const LIMIT: &str = "the default rate limit, at three calls per order";

/// How long the simulator takes for a call.
pub(crate) const CALL_LATENCY: Duration = Duration::from_millis(20);

/// Query, close, and query again.
const CALLS_PER_ORDER: f64 = 3.0;

/// Time between the deadlines of the other orders. It is prime, so that they do not align with the worker's time slots.
const SPACING: Duration = Duration::from_millis(97);

/// Period before the burst in which only the other gateway has orders. Their latency is the baseline.
const CALM: Duration = Duration::from_secs(10);

/// Measures one process with default settings. The limit is what the default rate limit allows.
pub(crate) async fn measure(
    servers: &Servers,
    calibration: &Calibration,
    orders: u32,
    runs: usize,
) -> Result<Measurement> {
    let limit = orders_per_second_max()?;
    let lead = Lead::new(lead_s(orders));
    let run_in_time = async || until_in_time(async || run(servers, orders, limit, &lead).await).await;
    let runs = calibration.repeat(runs, run_in_time).await?;

    let description = format!(
        "{orders} orders due at one instant, each with an open payment; a gateway call takes {} ms",
        CALL_LATENCY.as_millis()
    );
    Ok(Measurement::new("gateway", description, runs).compared_with(LIMIT))
}

/// Returns `None` if the setup has missed the first deadline.
async fn run(servers: &Servers, orders: u32, limit: f64, lead: &Lead) -> Result<Option<Run>> {
    let stage = Stage::new(servers).await;
    let wechat = separate_simulator().await?;
    let alipay = simulator().await;

    let start = stage.seconds_from_now(lead.seconds()).await?;
    let deadline = start + CALM + Duration::from_secs(1);
    let shortest = Duration::from_secs_f64(f64::from(orders) / limit);

    seed_with_payments(&stage, spread("calm", start, CALM), "alipay", &alipay).await?;
    seed_with_payments(&stage, Orders::due_at(deadline, orders), "wechat", &wechat).await?;
    seed_with_payments(&stage, spread("alipay", deadline, shortest), "alipay", &alipay).await?;
    stage.seed(spread("plain", deadline, shortest)).await?;
    stage.vacuum_and_checkpoint().await?;

    let environment = [wechat_environment(&wechat), alipay_environment(&alipay)].concat();
    let running = stage.start_with(&[], 1, "consuming", &environment).await?;
    stage.wait_until_timeouts_published().await;
    if !lead.end_setup(&stage, start).await? {
        stage.discard(running).await?;
        return Ok(None);
    }

    stage.sleep_until(deadline + shortest).await?;
    stage.wait_until_all_closed().await;

    let last_close = "select max(closed_at) from orders where id like 'o%'";
    let elapsed = stage.query_time(last_close).await? - deadline;
    let calls = wechat.statistics().calls as f64 / f64::from(orders);
    ensure!(calls >= CALLS_PER_ORDER, "only {calls} calls per order");

    let run = Run {
        rate: Some(f64::from(orders) / elapsed.as_seconds_f64()),
        limit: Some(limit),
        lateness: Some(stage.lateness("o").await?),
        cpu: Some(stage.cpu_used(&running)?),
        extra: [
            ("gateway calls per order", calls),
            (WITHOUT_PAYMENT, stage.lateness("plain").await?.p99_ms),
            (WITHOUT_BACKLOG, stage.lateness("calm").await?.p99_ms),
            (AT_OTHER_GATEWAY, stage.lateness("alipay").await?.p99_ms),
        ]
        .into(),
        ..Run::default()
    };

    stage.close(Some(running)).await?;
    Ok(Some(run))
}

/// Starts a simulator on threads of its own. Otherwise, the responses of the other gateway would queue behind its
/// signatures.
async fn separate_simulator() -> Result<Simulator> {
    static RUNTIME: LazyLock<std::io::Result<Runtime>> = LazyLock::new(|| {
        Builder::new_multi_thread()
            .thread_name("busy-gateway")
            .enable_all()
            .build()
    });

    Ok(RUNTIME.as_ref()?.spawn(simulator()).await?)
}

/// Releases old orders, and measures their rate and the latency of new orders at the same gateway.
pub(crate) async fn old_orders(servers: &Servers, calibration: &Calibration, runs: usize) -> Result<Measurement> {
    let runs = calibration
        .repeat(runs, async || close_old_orders(servers).await)
        .await?;

    let description = "old orders with open payments, and new ones at the same gateway";
    let measurement = Measurement::new("gateway_old", description, runs).compared_with(LIMIT);
    let slowdown = measurement.ratio_of(BESIDE_OLD, BEFORE_OLD);
    Ok(measurement.with_ratio("p99 beside old orders / before", slowdown))
}

async fn close_old_orders(servers: &Servers) -> Result<Run> {
    let stage = Stage::new(servers).await;
    let alipay = simulator().await;
    let running = stage
        .start_with(&[], 1, "consuming", &alipay_environment(&alipay))
        .await?;
    let close_new_orders = async |prefix: &str| {
        let new = spread(prefix, stage.seconds_from_now(3.0).await?, CALM);
        seed_with_payments(&stage, new, "alipay", &alipay).await?;
        stage.sleep_until(new.deadline + CALM).await?;
        stage.wait_until_all_closed().await;
        anyhow::Ok(new.count)
    };
    close_new_orders("calm").await?;

    let limit = orders_per_second_max()?;
    let count = (limit * CALM.as_secs_f64() * 2.0) as u32;
    let old = Orders {
        prefix: "backlog",
        ..Orders::due_at(stage.seconds_from_now(-86_400.0).await?, count).unarmed()
    };
    stage.world.execute("update order_book set held_before = now()").await;
    seed_with_payments(&stage, old, "alipay", &alipay).await?;
    let backdate = "update orders set created_at = payment_deadline - interval '1 hour' where id like 'backlog%'";
    stage.world.execute(backdate).await;
    stage.world.execute("select overdue_close_held(true)").await;

    let closed = "select count(*) from orders where id like 'backlog%' and status = 'closed'";
    eventually("old orders close", async || stage.world.query_i64(closed).await > 0).await;
    let new_count = close_new_orders("new").await?;

    let first = stage
        .query_time("select min(closed_at) from orders where id like 'backlog%'")
        .await?;
    let last = stage
        .query_time("select max(closed_at) from orders where id like 'backlog%'")
        .await?;
    let run = Run {
        rate: Some(f64::from(count + new_count) / (last - first).as_seconds_f64()),
        limit: Some(limit),
        extra: [
            (BEFORE_OLD, stage.lateness("calm").await?.p99_ms),
            (BESIDE_OLD, stage.lateness("new").await?.p99_ms),
        ]
        .into(),
        ..Run::default()
    };

    stage.close(Some(running)).await?;
    Ok(run)
}

fn orders_per_second_max() -> Result<f64> {
    let calls_per_second = GatewaySettings::default().calls_per_second_max;
    Ok(f64::from(calls_per_second.context("no default rate limit")?.get()) / CALLS_PER_ORDER)
}

/// Returns orders that fall due one after another during this period.
fn spread(prefix: &str, start: OffsetDateTime, period: Duration) -> Orders<'_> {
    Orders {
        prefix,
        spacing: SPACING,
        ..Orders::due_at(start, period.div_duration_f64(SPACING) as u32)
    }
}

/// Returns the number of calls that a simulator has received for the trades with this prefix.
pub(crate) fn calls_for(simulator: &Simulator, prefix: &str) -> f64 {
    let trades = simulator.ledger().trades();
    let matching = trades.iter().filter(|(trade_no, _)| trade_no.starts_with(prefix));
    matching.flat_map(|(_, trade)| trade.calls).map(f64::from).sum()
}

/// Seeds orders that each have an open trade at this gateway.
pub(crate) async fn seed_with_payments(
    stage: &Stage,
    orders: Orders<'_>,
    gateway: &str,
    simulator: &Simulator,
) -> Result<()> {
    stage.seed(orders).await?;

    let prefix = orders.prefix;
    let payments = format!(
        "insert into payments (order_id, gateway, prepay)
         select id, '{gateway}', 'created' from orders where id like '{prefix}%';
         analyze payments"
    );
    stage.world.execute(&payments).await;

    simulator.set_delay(CALL_LATENCY);
    for number in 1..=orders.count {
        simulator.ledger().open(&orders.id(number), 1999, "CNY");
    }
    Ok(())
}
