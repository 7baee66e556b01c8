//! Throughput when every close needs calls to a payment gateway.

use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use futures_util::StreamExt;
use futures_util::stream;
use payment::PaymentGateway;
use tests::{simulator, wechat, wechat_environment};
use time::OffsetDateTime;

use crate::calibration::Calibration;
use crate::results::{Measurement, Run};
use crate::servers::Servers;
use crate::stage::{Orders, Stage};

/// How long the simulator takes for a call.
const CALL_LATENCY: Duration = Duration::from_millis(20);

/// Maximum number of concurrent calls.
const IN_FLIGHT: usize = 128;

/// Measures a burst of orders with open trades. The limit is the rate of the bare gateway calls.
pub(crate) async fn measure(
    servers: &Servers,
    calibration: &Calibration,
    orders: u32,
    runs: usize,
) -> Result<Measurement> {
    let run = async || {
        let mut run = run_overdue(servers, orders).await?;
        run.limit = Some(bare_call_rate(orders).await?);
        Ok(run)
    };
    let runs = calibration.repeat(runs, run).await?;

    let description = format!(
        "{orders} orders at a gateway that takes {} ms per call, {IN_FLIGHT} calls at a time",
        CALL_LATENCY.as_millis()
    );
    Ok(Measurement::new("gateway", description, runs).compared_with("the calls alone"))
}

async fn run_overdue(servers: &Servers, orders: u32) -> Result<Run> {
    let stage = Stage::new(servers).await;
    let simulator = simulator().await;
    simulator.set_delay(CALL_LATENCY);

    let due = Orders::due_at(stage.seconds_from_now(-1.0).await?, orders);
    stage.seed(due).await?;
    stage
        .world
        .execute("insert into payments (order_id, gateway, prepay) select id, 'wechat', 'created' from orders")
        .await;
    for number in 1..=orders {
        simulator.ledger().open(&due.id(number), 1999, "CNY");
    }
    stage.vacuum_and_checkpoint().await?;

    let in_flight = IN_FLIGHT.to_string();
    let mut environment = wechat_environment(&simulator);
    environment.push(("OVERDUE_GATEWAY_CALLS_IN_FLIGHT_MAX", in_flight));
    environment.push(("OVERDUE_GATEWAY_CALLS_PER_SECOND_MAX", "100000".to_owned()));

    let started = OffsetDateTime::now_utc();
    let running = stage
        .start_with(
            &["--report-every", "20ms", "--only", "relay,worker"],
            1,
            "consuming",
            &environment,
        )
        .await?;
    stage.wait_until_all_closed().await;

    let elapsed_s = (OffsetDateTime::now_utc() - started).as_seconds_f64();
    let cpu = stage.cpu_used(&running)?;
    let mut run = Run {
        rate: Some(f64::from(orders) / elapsed_s),
        cpu: Some(cpu),
        ..Run::default()
    };

    let calls = simulator.statistics().calls;
    ensure!(calls >= 3 * u64::from(orders), "only {calls} calls");
    run.extra.insert("calls an order", calls as f64 / f64::from(orders));

    stage.close(Some(running)).await?;
    Ok(run)
}

/// Makes the three calls of a close (query, close, query) for each trade. Returns trades per second.
async fn bare_call_rate(orders: u32) -> Result<f64> {
    let simulator = simulator().await;
    simulator.set_delay(CALL_LATENCY);
    let due = Orders::due_at(OffsetDateTime::now_utc(), orders);
    for number in 1..=orders {
        simulator.ledger().open(&due.id(number), 1999, "CNY");
    }

    let client = Arc::new(wechat(&simulator));
    let started = Instant::now();
    let trades = stream::iter(1..=orders)
        .map(|number| {
            let client = Arc::clone(&client);
            let trade = due.id(number);
            async move {
                client.query(&trade).await.ok().context("query")?;
                client.close(&trade).await.ok().context("close")?;
                client.query(&trade).await.ok().context("query")?;
                anyhow::Ok(())
            }
        })
        .buffer_unordered(IN_FLIGHT);
    trades.for_each(async |_| {}).await;

    Ok(f64::from(orders) / started.elapsed().as_secs_f64())
}
