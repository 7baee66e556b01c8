//! Statements that `overdue run` sends to a shop's database, by the counters of its server. No customer pays and every
//! order has an open trade, so that each takes the longest path.

mod counted_shop;
mod mariadb;
mod postgres;

use std::time::Duration;

use anyhow::{Result, ensure};
use gateway_sim::{Simulator, State};
use tests::{alipay_environment, simulator};
use tokio::time::{Instant, sleep, sleep_until};

use self::counted_shop::CountedShop;
use self::mariadb::MariaDbShop;
use self::postgres::PostgresShop;
use super::setup::wait_for_first_search;
use crate::results::{Measurement, Run};
use crate::servers::Servers;
use crate::stage::{Running, Stage};

// Names of the measurements.
pub(crate) const POSTGRES: &str = "statements_postgres";
pub(crate) const MARIADB: &str = "statements_mariadb";

// Keys in `Run::extra`.
pub(crate) const IDLE: &str = "statements per minute, idle";
pub(crate) const BUSY: &str = "statements per minute, one order per second";
pub(crate) const FOUND: &str = "longest time until an order is found (ms)";

/// Duration of one count. It is the period of the slowest loop that queries the shop.
const WINDOW_S: u32 = 30;

/// Time before the first count: until the shop counts as idle, or until orders close as fast as they arrive.
const WARM_UP_S: u32 = 12;

/// Measures both servers at the same time. They share no counter, and leave the cores nearly idle.
pub(crate) async fn measure(servers: &Servers, runs: usize) -> Result<Vec<Measurement>> {
    let (postgres, mariadb) = tokio::try_join!(PostgresShop::open(), MariaDbShop::open())?;
    let (postgres, mariadb) = tokio::try_join!(count(postgres, servers, runs), count(mariadb, servers, runs))?;

    let description = |shop| format!("{shop}: statements in {WINDOW_S} s; every order expires with an open trade");
    Ok(vec![
        Measurement::new(POSTGRES, description("shop in PostgreSQL"), postgres),
        Measurement::new(MARIADB, description("mall in MariaDB"), mariadb),
    ])
}

/// Returns the statements per minute at an idle shop in PostgreSQL, and at one in MariaDB.
pub(crate) async fn idle(servers: &Servers) -> Result<[f64; 2]> {
    let (postgres, mariadb) = tokio::try_join!(PostgresShop::open(), MariaDbShop::open())?;
    let counts = tokio::try_join!(count_idle(postgres, servers), count_idle(mariadb, servers))?;

    Ok(counts.into())
}

async fn count_idle(mut shop: impl CountedShop, servers: &Servers) -> Result<f64> {
    let gateway = simulator().await;
    let (stage, running) = start_idle(&shop, servers, &gateway).await?;

    // In a single window, one more round of a loop would add a tenth.
    let first = idle_window(&mut shop).await?;
    let second = idle_window(&mut shop).await?;

    stage.close(Some(running)).await?;
    Ok(first.midpoint(second))
}

/// Starts Overdue, and waits until it treats the shop as idle.
async fn start_idle(shop: &impl CountedShop, servers: &Servers, gateway: &Simulator) -> Result<(Stage, Running)> {
    let stage = Stage::new(servers).await;
    let mut environment = alipay_environment(gateway);
    environment.extend(shop.environment());

    let running = stage.start_with(&[], 1, "consuming", &environment).await?;
    wait_for_first_search(&stage).await;
    sleep(Duration::from_secs(WARM_UP_S.into())).await;

    Ok((stage, running))
}

/// Returns the statements per minute in a window without orders.
async fn idle_window(shop: &mut impl CountedShop) -> Result<f64> {
    let before = shop.statements().await?;
    sleep(Duration::from_secs(WINDOW_S.into())).await;

    Ok(per_minute(shop.statements().await? - before))
}

/// Counts in consecutive windows of one process, first without orders and then with them.
async fn count(mut shop: impl CountedShop, servers: &Servers, runs: usize) -> Result<Vec<Run>> {
    let gateway = simulator().await;
    let (stage, running) = start_idle(&shop, servers, &gateway).await?;

    let mut runs = vec![Run::default(); runs];
    for run in &mut runs {
        run.extra.insert(IDLE, idle_window(&mut shop).await?);
    }

    place_orders(&mut shop, &stage, &gateway, WARM_UP_S).await?;
    for run in &mut runs {
        let before = shop.statements().await?;
        let longest = place_orders(&mut shop, &stage, &gateway, WINDOW_S).await?;
        run.extra.insert(BUSY, per_minute(shop.statements().await? - before));
        run.extra.insert(FOUND, longest.as_secs_f64() * 1e3);
    }

    stage.wait_until_all_closed().await;
    shop.check_closed().await?;
    let trades = gateway.ledger().trades();
    ensure!(
        trades.values().all(|trade| trade.state == State::Closed),
        "trades are left open"
    );

    stage.close(Some(running)).await?;
    Ok(runs)
}

fn per_minute(statements: i64) -> f64 {
    statements as f64 * 60.0 / f64::from(WINDOW_S)
}

/// Places one order per second. Returns the longest time from a commit at the shop to the order's copy in Overdue.
async fn place_orders(
    shop: &mut impl CountedShop,
    stage: &Stage,
    gateway: &Simulator,
    seconds: u32,
) -> Result<Duration> {
    let started = Instant::now();
    let mut longest = Duration::ZERO;

    for second in 1..=seconds {
        // The jitter lets orders meet every phase of the poll.
        sleep(Duration::from_millis(fastrand::u64(..250))).await;
        let id = shop.check_out().await?;
        let committed = Instant::now();
        gateway.ledger().open(&format!("trade_{id}"), 8850, "CNY");

        let copies = format!("select count(*) from orders where id = '{id}'");
        while stage.world.query_i64(&copies).await == 0 {
            ensure!(committed.elapsed().as_secs() < 30, "order {id} was not found");
            sleep(Duration::from_millis(10)).await;
        }
        longest = longest.max(committed.elapsed());

        sleep_until(started + Duration::from_secs(second.into())).await;
    }

    Ok(longest)
}
