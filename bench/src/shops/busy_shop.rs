//! How much Overdue's closes slow down the checkouts of a shop's customers.
//!
//! Customers order continuously, while the run cycles through rounds of three [`Phase`]s. Because the phases alternate,
//! a temporarily slow disk affects all of them alike.

use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};
use sqlx::AssertSqlSafe;
use tests::Process;
use time::OffsetDateTime;

use super::bench_shop::{BenchShop, sql_time};
use super::closing_loop::ClosingLoop;
use super::customers::{Checkout, Customers};
use super::setup::{LEAD_S, deadline, start, wait_until_armed};
use super::shop_sql::{ORDERS, PENDING};
use crate::background::Background;
use crate::results::{Lateness, Run};
use crate::servers::Servers;
use crate::stage::Stage;

// Keys in `Run::extra`: p99 checkout latency.
pub(crate) const DURING_CLOSES: &str = "customers' p99 ms";
pub(crate) const WITHOUT_CLOSES: &str = "without ms";

/// Key in [`Run::extra`]: customers' deadlocks during closes, minus the baseline.
pub(crate) const DEADLOCKS: &str = "more deadlocks";

/// Orders that close per second while customers order.
pub(super) const CLOSED_PER_SECOND: u32 = 500;

/// A part of a round. The discriminant is the second of the round in which it starts.
#[derive(Clone, Copy)]
enum Phase {
    /// No order closes. Second 0 is skipped, because earlier closes may still run, or connections are new.
    Baseline = 1,
    /// Orders close, but Overdue and its servers yield CPU and disk to the shop, as if they ran on another machine.
    Isolated = 6,
    /// Orders close, and all processes compete for the machine.
    Shared = 11,
}

/// Durations of a phase and of a round.
const PHASE_S: u32 = 5;
const ROUND_S: u32 = Phase::Shared as u32 + PHASE_S;
/// Orders close in two of the three phases.
const CLOSING_S_PER_ROUND: u32 = 2 * PHASE_S;

/// Time from the start of a phase to its first deadline.
const PHASE_LEAD: Duration = Duration::from_millis(500);

/// Runs enough rounds to measure each phase for `seconds` in total.
pub(super) async fn measure(servers: &Servers, shop: &BenchShop, seconds: u32) -> Result<Run> {
    let rounds = seconds / PHASE_S;
    let closing = rounds * CLOSING_S_PER_ROUND * CLOSED_PER_SECOND;

    let stage = Stage::new(servers).await;
    let origin = deadline(&stage, LEAD_S).await?;
    let run_start = origin - PHASE_LEAD;
    shop.reset_orders(&format!(
        "{} + interval {} second",
        sql_time(origin),
        due_second(closing)
    ))
    .await?;

    let running = start(&stage, &shop.environment()).await?;
    let processes = running
        .processes
        .iter()
        .map(Process::id)
        .chain(servers.processes()?)
        .collect::<Vec<_>>();
    let background = Background::of(&processes).context("giving the shop's server CPU priority")?;
    wait_until_armed(&stage, PENDING).await;
    stage.ensure_before(run_start).await?;

    sleep_until(run_start).await;
    let switching = async {
        for round in 0..rounds {
            let round_start = run_start + Duration::from_secs((round * ROUND_S).into());
            sleep_until(round_start).await;
            background.set_idle_priority(true)?;
            set_fsync(&stage, false).await?;

            sleep_until(round_start + Duration::from_secs(Phase::Shared as u64)).await;
            background.set_idle_priority(false)?;
            set_fsync(&stage, true).await?;
        }
        Ok(())
    };
    let result = tokio::try_join!(customers(rounds * ROUND_S).order(shop), switching);

    // After an error, later parts must not be measured without `fsync`.
    set_fsync(&stage, true).await?;
    let (checkouts, ()) = result?;

    stage.wait_for_settled(&running, closing.into()).await?;
    let mut run = Run {
        lateness: Some(stage.lateness("").await?),
        ..Run::default()
    };
    stage.close(Some(running)).await?;
    drop(background);

    let baseline = Phase::Baseline.select(&checkouts, run_start);
    let isolated = Phase::Isolated.select(&checkouts, run_start);
    let shared = Phase::Shared.select(&checkouts, run_start);
    run.extra.extend([
        (DURING_CLOSES, p99_ms(&isolated)),
        (WITHOUT_CLOSES, p99_ms(&baseline)),
        ("on one machine ms", p99_ms(&shared)),
        ("beside a loop ms", p99_ms(&checkouts_during_loop(shop, seconds).await?)),
        (
            DEADLOCKS,
            f64::midpoint(deadlocks(&isolated), deadlocks(&shared)) - deadlocks(&baseline),
        ),
    ]);
    Ok(run)
}

impl Phase {
    /// Returns the checkouts that started in this phase of any round.
    fn select(self, checkouts: &[Checkout], run_start: OffsetDateTime) -> Vec<Checkout> {
        let seconds = self as i64..self as i64 + i64::from(PHASE_S);
        let is_within = |checkout: &&Checkout| {
            let second_of_round = (checkout.started - run_start).whole_seconds() % i64::from(ROUND_S);
            seconds.contains(&second_of_round)
        };

        checkouts.iter().filter(is_within).copied().collect()
    }
}

/// Returns SQL for the second of the run in which an order is due. The first `closing` pending orders are spread over
/// the phases with closes, and the others are due long after the run.
fn due_second(closing: u32) -> String {
    let position = format!("(id - {})", ORDERS - PENDING + 1);
    let second = format!("({position} div {CLOSED_PER_SECOND})");
    let round_start = format!("{second} div {CLOSING_S_PER_ROUND} * {ROUND_S}");
    let second_of_round = format!("{} + {second} % {CLOSING_S_PER_ROUND}", Phase::Isolated as u32);

    format!("if({position} < {closing}, {round_start} + {second_of_round}, 1200)")
}

fn customers(seconds: u32) -> Customers {
    Customers {
        per_second: 200,
        seconds,
        due: "utc_timestamp() + interval 30 minute",
    }
}

async fn sleep_until(time: OffsetDateTime) {
    tokio::time::sleep((time - OffsetDateTime::now_utc()).try_into().unwrap_or_default()).await;
}

/// Switches `fsync` in Overdue's database. While it is off, the shop's server has the disk to itself.
async fn set_fsync(stage: &Stage, is_on: bool) -> Result<()> {
    for statement in [
        format!("alter system set fsync = {is_on}"),
        "select pg_reload_conf()".to_owned(),
    ] {
        sqlx::raw_sql(AssertSqlSafe(statement))
            .execute(&stage.world.pool)
            .await?;
    }
    Ok(())
}

/// Returns the customers' checkouts while a bare loop, instead of Overdue, closes orders at the same rate.
async fn checkouts_during_loop(shop: &BenchShop, seconds: u32) -> Result<Vec<Checkout>> {
    shop.reset_orders("utc_timestamp()").await?;
    let mut closing_loop = ClosingLoop::prepare(shop).await?;

    let started = Instant::now();
    let closing = async {
        for second in 0..seconds {
            tokio::time::sleep_until((started + Duration::from_secs(second.into())).into()).await;
            closing_loop
                .close(second * CLOSED_PER_SECOND, CLOSED_PER_SECOND)
                .await?;
        }
        Ok(())
    };

    let (checkouts, ()) = tokio::try_join!(customers(seconds).order(shop), closing)?;
    Ok(checkouts)
}

fn p99_ms(checkouts: &[Checkout]) -> f64 {
    Lateness::of(checkouts.iter().filter_map(|checkout| checkout.latency_ms).collect()).p99_ms
}

fn deadlocks(checkouts: &[Checkout]) -> f64 {
    checkouts
        .iter()
        .filter(|checkout| checkout.latency_ms.is_none())
        .count() as f64
}
