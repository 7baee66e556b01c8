//! Customers order without a break, while seconds with closes and seconds without take turns. A disk that is slow for a
//! while then delays both.

use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};
use sqlx::AssertSqlSafe;
use tests::Process;
use time::OffsetDateTime;

use super::bench_shop::{BenchShop, sql_time};
use super::closing_loop::ClosingLoop;
use super::customers::{Customers, Visit};
use super::setup::{LEAD_S, deadline, found, start};
use super::shop_sql::{ORDERS, WAITING};
use crate::background::Background;
use crate::results::{Lateness, Run};
use crate::servers::Servers;
use crate::stage::Stage;

/// In [`Run::more`]: p99 of the customers' orders while others close, as a multiple of that while none closes.
pub(crate) const SLOWER: &str = "customers' p99, times that without";

/// In [`Run::more`]: deadlocks of customers while orders close, above those without.
pub(crate) const DEADLOCKS: &str = "more deadlocks";

/// Orders that close per second while customers order.
pub(super) const CLOSED_PER_SECOND: u32 = 500;

/// Part of a round, as the second in which it begins.
#[derive(Clone, Copy)]
enum Turn {
    /// No order closes. The second before does not count: the last closes may still run, and connections are new.
    Without = 1,
    /// Overdue and its servers leave cores and disk to the shop's server, as if they had a machine of their own.
    Apart = 6,
    /// Everything shares one machine.
    Sharing = 11,
}

/// Lengths of a turn and of a round.
const TURN_S: u32 = 5;
const ROUND_S: u32 = Turn::Sharing as u32 + TURN_S;

/// Time from the beginning of a turn to its first deadline.
const AHEAD: Duration = Duration::from_millis(500);

/// Measures each turn for this number of seconds in all.
pub(super) async fn measure(servers: &Servers, shop: &BenchShop, seconds: u32) -> Result<Run> {
    let rounds = seconds / TURN_S;
    let closing = rounds * 2 * TURN_S * CLOSED_PER_SECOND;
    let stage = Stage::set(servers).await;
    let zero = deadline(&stage, LEAD_S).await?;
    let begin = zero - AHEAD;
    shop.renew(&format!("{} + interval {} second", sql_time(zero), due_second(closing)))
        .await?;
    let watched = start(&stage, &shop.environment()).await?;
    let processes = watched
        .processes
        .iter()
        .map(Process::id)
        .chain(servers.processes()?)
        .collect::<Vec<_>>();
    let background = Background::of(&processes).context("giving the shop's server cores of its own")?;
    found(&stage, WAITING, begin).await?;
    sleep_until(begin).await;
    let switching = async {
        for round in 0..rounds {
            for (second, is_sharing) in [(0, false), (Turn::Sharing as u32, true)] {
                sleep_until(begin + Duration::from_secs((round * ROUND_S + second).into())).await;
                background.set(!is_sharing)?;
                write_through(&stage, is_sharing).await?;
            }
        }
        Ok(())
    };
    let (visits, ()) = tokio::try_join!(customers(rounds * ROUND_S).order(shop), switching)?;
    stage.settled(&watched, closing.into()).await?;
    let mut run = Run {
        lateness: Some(stage.lateness("").await?),
        ..Run::default()
    };
    stage.close(Some(watched)).await?;
    drop(background);
    let [without, apart, sharing] = [Turn::Without, Turn::Apart, Turn::Sharing].map(|turn| turn.of(&visits, begin));
    run.more.extend([
        (SLOWER, p99_ms(&apart) / p99_ms(&without)),
        ("times on one machine", p99_ms(&sharing) / p99_ms(&without)),
        ("customers' p99 ms", p99_ms(&apart)),
        ("without ms", p99_ms(&without)),
        ("on one machine ms", p99_ms(&sharing)),
        ("beside a loop ms", p99_ms(&beside_loop(shop, seconds).await?)),
        (
            DEADLOCKS,
            f64::midpoint(deadlocks(&apart), deadlocks(&sharing)) - deadlocks(&without),
        ),
    ]);
    Ok(run)
}

impl Turn {
    /// Returns the visits that began in this turn of any round.
    fn of(self, visits: &[Visit], begin: OffsetDateTime) -> Vec<Visit> {
        let seconds = self as i64..self as i64 + i64::from(TURN_S);
        let is_within =
            |visit: &&Visit| seconds.contains(&((visit.begun - begin).whole_seconds() % i64::from(ROUND_S)));
        visits.iter().filter(is_within).copied().collect()
    }
}

/// Returns the SQL for the second in which an order is due. Only the first orders are due during the run.
fn due_second(closing: u32) -> String {
    let position = format!("(id - {})", ORDERS - WAITING + 1);
    let second = format!("({position} div {CLOSED_PER_SECOND})");
    let (first, per_round) = (Turn::Apart as u32, 2 * TURN_S);
    format!("if({position} < {closing}, {second} div {per_round} * {ROUND_S} + {first} + {second} % {per_round}, 1200)")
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

/// Lets Overdue's database wait for the disk at each commit, or leave the disk to the shop's server.
async fn write_through(stage: &Stage, is_on: bool) -> Result<()> {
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

/// Lets customers order while a loop closes as many orders per second, without Overdue and its servers.
async fn beside_loop(shop: &BenchShop, seconds: u32) -> Result<Vec<Visit>> {
    shop.renew("utc_timestamp()").await?;
    let mut closing_loop = ClosingLoop::prepare(shop).await?;
    let begun = Instant::now();
    let closing = async {
        for second in 0..seconds {
            tokio::time::sleep_until((begun + Duration::from_secs(second.into())).into()).await;
            closing_loop
                .close(second * CLOSED_PER_SECOND, CLOSED_PER_SECOND)
                .await?;
        }
        Ok(())
    };
    let (visits, ()) = tokio::try_join!(customers(seconds).order(shop), closing)?;
    Ok(visits)
}

fn p99_ms(visits: &[Visit]) -> f64 {
    Lateness::of(visits.iter().filter_map(|visit| visit.took_ms).collect()).p99_ms
}

fn deadlocks(visits: &[Visit]) -> f64 {
    visits.iter().filter(|visit| visit.took_ms.is_none()).count() as f64
}
