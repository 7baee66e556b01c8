//! Delay of closes beside many waiting orders with open trades, with and without their early queries. The variants take
//! turns on the same data, so that they share the machine's noise.

use std::time::Duration;

use anyhow::{Result, ensure};
use gateway_sim::Simulator;
use tests::{simulator, wechat_environment};

use crate::gateway::{calls_for, seed_with_payments};
use crate::results::{Measurement, Run};
use crate::servers::Servers;
use crate::stage::{Orders, Stage};

struct Variant {
    name: &'static str,
    description: &'static str,
    queries_early: bool,
    /// The ages of the waiting trades are spread evenly up to this one.
    age_max: Duration,
}

const VARIANTS: [Variant; 3] = [
    Variant {
        name: "closes_early_off",
        description: "no early queries",
        queries_early: false,
        age_max: TIMEOUT,
    },
    Variant {
        name: "closes_early_steady",
        description: "early queries, trades of the last 30 minutes",
        queries_early: true,
        age_max: TIMEOUT,
    },
    Variant {
        name: "closes_early_rush",
        description: "early queries, all trades of the last minute",
        queries_early: true,
        age_max: Duration::from_mins(1),
    },
];

const TIMEOUT: Duration = Duration::from_mins(30);

/// Prefix of the waiting orders.
const WAITING: &str = "waiting";

/// Orders that close in one run.
const CLOSES: u32 = 300;

/// Time between their deadlines. It is prime, so that they do not align with the worker's time slots.
const SPACING: Duration = Duration::from_millis(47);

/// Seconds from the creation of these orders to the first deadline.
const LEAD_S: f64 = 3.0;

pub(super) async fn measure(servers: &Servers, waiting: u32, runs: usize) -> Result<Vec<Measurement>> {
    let stage = Stage::new(servers).await;
    let gateway = simulator().await;
    let orders = Orders {
        prefix: WAITING,
        ..Orders::due_at(stage.now().await? + TIMEOUT, waiting)
    };
    seed_with_payments(&stage, orders, "wechat", &gateway).await?;
    stage.publish_timeouts().await;
    stage.vacuum_and_checkpoint().await?;

    let mut measurements = VARIANTS.map(|Variant { name, description, .. }| {
        let description = format!("closes with a trade, beside {waiting} waiting orders with one: {description}");
        Measurement::new(name, description, Vec::new())
    });
    for round in 0..runs {
        for (index, variant) in VARIANTS.iter().enumerate() {
            let prefix = format!("due{round}-{index}-");
            measurements[index]
                .runs
                .push(run(&stage, &gateway, variant, &prefix).await?);
        }
    }

    stage.close(None).await?;
    Ok(measurements.into())
}

async fn run(stage: &Stage, gateway: &Simulator, variant: &Variant, prefix: &str) -> Result<Run> {
    let arguments = ["--early-queries", if variant.queries_early { "on" } else { "off" }];
    let running = stage
        .start_with(&arguments, 1, "consuming", &wechat_environment(gateway))
        .await?;
    backdate_trades(stage, variant.age_max).await?;

    let start = stage.seconds_from_now(LEAD_S).await?;
    let orders = Orders {
        prefix,
        spacing: SPACING,
        ..Orders::due_at(start, CLOSES)
    };
    seed_with_payments(stage, orders, "wechat", gateway).await?;
    stage.ensure_before(start).await?;

    // Counting locks the simulator's ledger, so it must not overlap with the closes.
    let counted_at = stage.now().await?;
    let queries_before = calls_for(gateway, WAITING);
    stage.sleep_until(start + SPACING * CLOSES).await?;

    let pending = format!("select count(*) from orders where status = 'pending' and id like '{prefix}%'");
    stage.wait_for_count("the due orders are closed", &pending, 0).await;
    let queries = calls_for(gateway, WAITING) - queries_before;
    let elapsed = stage.now().await? - counted_at;
    ensure!(
        (queries > 0.0) == variant.queries_early,
        "{queries} queries with {}",
        variant.description
    );

    let run = Run {
        lateness: Some(stage.lateness(prefix).await?),
        cpu: Some(stage.cpu_used(&running)?),
        extra: [("early queries per second", queries / elapsed.as_seconds_f64())].into(),
        ..Run::default()
    };
    stage.wait_until_outbox_empty().await;
    stage.stop(running).await?;
    Ok(run)
}

/// Gives the waiting trades random ages, and the next query that the stored schedule has for a 30-minute order.
async fn backdate_trades(stage: &Stage, age_max: Duration) -> Result<()> {
    let update = "
        update payments p
        set attempt_at = aged.at, ask_at = coalesce(next_at, now() + $3 * interval '1 s'), early_at = next_at
        from (select order_id, now() - random() * $2 * interval '1 s' as at
              from payments where starts_with(order_id, $1)) aged,
             overdue_next_early_query(aged.at, aged.at + $3 * interval '1 s') next_at
        where p.order_id = aged.order_id";

    // Triggers are disabled, because they would take a later `attempt_at` for a new attempt.
    let mut transaction = stage.world.pool.begin().await?;
    sqlx::query("set local session_replication_role = replica")
        .execute(&mut *transaction)
        .await?;
    sqlx::query(update)
        .bind(WAITING)
        .bind(age_max.as_secs_f64())
        .bind(TIMEOUT.as_secs_f64())
        .execute(&mut *transaction)
        .await?;
    transaction.commit().await?;

    stage.world.execute("vacuum payments").await;
    Ok(())
}
