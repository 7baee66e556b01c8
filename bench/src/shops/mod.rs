//! Closes in a shop's own MariaDB: their throughput, their lateness and their effect on customers. The shops are the
//! open-source applications mall and litemall. `postgres` measures a shop in PostgreSQL.

mod bench_shop;
mod busy_shop;
mod closing_loop;
mod compare;
mod customers;
pub(crate) mod postgres;
mod setup;
mod shop_sql;
pub(crate) mod statements;

use std::time::Instant;

use anyhow::Result;

use self::bench_shop::{BenchShop, Variant, sql_time};
use self::busy_shop::CLOSED_PER_SECOND;
pub(crate) use self::busy_shop::{DEADLOCKS, DURING_CLOSES, WITHOUT_CLOSES};
use self::closing_loop::ClosingLoop;
use self::customers::Customers;
use self::setup::{BASELINE, LEAD_S, close_burst, deadline, start, wait_for_first_search};
use self::shop_sql::{LITEMALL, MALL, PENDING, ShopSql};
use crate::calibration::Calibration;
use crate::lead::{Lead, until_in_time};
use crate::results::{Measurement, Run};
use crate::servers::Servers;
use crate::stage::Stage;

/// A shop and the setup of its database.
struct Subject {
    name: &'static str,
    sql: &'static ShopSql,
    variant: Variant,
}

const INDEXED_MALL: Subject = Subject {
    name: "mall",
    sql: &MALL,
    variant: Variant::Indexed,
};
const INDEXED_LITEMALL: Subject = Subject {
    name: "litemall",
    sql: &LITEMALL,
    variant: Variant::Indexed,
};
const UNINDEXED_MALL: Subject = Subject {
    name: "mall_unindexed",
    sql: &MALL,
    variant: Variant::Unindexed,
};
const UNBATCHED_MALL: Subject = Subject {
    name: "mall_unbatched",
    sql: &MALL,
    variant: Variant::Unbatched,
};

/// Returns the shop of [`mall_burst`].
pub(crate) async fn open_mall() -> Result<BenchShop> {
    BenchShop::open(INDEXED_MALL.sql, INDEXED_MALL.variant).await
}

/// Measures a burst in mall, set up as `overdue shop check` advises.
pub(crate) async fn mall_burst(servers: &Servers, calibration: &Calibration, runs: usize) -> Result<Measurement> {
    Ok(bursts_in(&[INDEXED_MALL], servers, calibration, runs).await?.remove(0))
}

/// Measures a burst in each of the other setups.
pub(crate) async fn bursts(servers: &Servers, calibration: &Calibration, runs: usize) -> Result<Vec<Measurement>> {
    bursts_in(
        &[INDEXED_LITEMALL, UNINDEXED_MALL, UNBATCHED_MALL],
        servers,
        calibration,
        runs,
    )
    .await
}

async fn bursts_in(
    shops: &[Subject],
    servers: &Servers,
    calibration: &Calibration,
    runs: usize,
) -> Result<Vec<Measurement>> {
    let description = format!("{PENDING} orders due at one instant");
    let run = async |shop: &BenchShop| burst(servers, shop).await;

    let measured = each_shop(shops, calibration, runs, "burst", &description, run).await?;
    Ok(measured
        .into_iter()
        .map(|measurement| measurement.compared_with(BASELINE))
        .collect())
}

/// Measures the lateness of a steady flow with random deadlines.
pub(crate) async fn odd(
    servers: &Servers,
    calibration: &Calibration,
    runs: usize,
    seconds: u32,
) -> Result<Vec<Measurement>> {
    let description = format!("100 orders/s for {seconds} s, due after 3 to 30 s");
    let shops = [INDEXED_MALL, INDEXED_LITEMALL];
    let run = async |shop: &BenchShop| flow(servers, shop, seconds).await;

    each_shop(&shops, calibration, runs, "odd", &description, run).await
}

/// Measures the latency of customers' checkouts while other orders close.
pub(crate) async fn customers(
    servers: &Servers,
    calibration: &Calibration,
    runs: usize,
    seconds: u32,
) -> Result<Vec<Measurement>> {
    let description = format!("{CLOSED_PER_SECOND} orders/s close while customers place 200/s");
    let run = async |shop: &BenchShop| busy_shop::measure(servers, shop, seconds).await;
    let shops = [INDEXED_MALL, INDEXED_LITEMALL, UNBATCHED_MALL];

    each_shop(&shops, calibration, runs, "customers", &description, run).await
}

/// Measures `overdue shop compare`, for database users who can and cannot see triggers.
pub(crate) async fn comparisons(calibration: &Calibration, runs: usize) -> Result<Vec<Measurement>> {
    let description = "`overdue shop compare` over 100 tables with 200,000 orders";
    each_shop(
        &[INDEXED_MALL, UNBATCHED_MALL],
        calibration,
        runs,
        "compare",
        description,
        compare::measure,
    )
    .await
}

/// Sets up each shop in turn, and measures `run` in it under the name `<shop>_<kind>`.
async fn each_shop(
    shops: &[Subject],
    calibration: &Calibration,
    runs: usize,
    kind: &str,
    description: &str,
    run: impl AsyncFn(&BenchShop) -> Result<Run>,
) -> Result<Vec<Measurement>> {
    let mut measured = Vec::new();
    for &Subject { name, sql, variant } in shops {
        let shop = BenchShop::open(sql, variant).await?;
        let runs = calibration.repeat(runs, async || run(&shop).await).await?;

        let description = format!("{name} in MariaDB: {description}");
        measured.push(Measurement::new(format!("{name}_{kind}"), description, runs));
    }

    Ok(measured)
}

async fn burst(servers: &Servers, shop: &BenchShop) -> Result<Run> {
    let mut run = burst_without_limit(servers, shop).await?;
    run.limit = Some(limit(shop).await?);
    Ok(run)
}

/// Runs a burst once.
pub(crate) async fn burst_without_limit(servers: &Servers, shop: &BenchShop) -> Result<Run> {
    let lead = Lead::new(LEAD_S);
    let run = until_in_time(async || {
        let stage = Stage::new(servers).await;
        let deadline = deadline(&stage, lead.seconds()).await?;
        shop.reset_orders(&sql_time(deadline)).await?;

        close_burst(stage, &shop.environment(), &lead, deadline).await
    })
    .await?;

    shop.check_closed().await?;
    Ok(run)
}

/// Returns the number of orders that the loop closes per second.
async fn limit(shop: &BenchShop) -> Result<f64> {
    shop.reset_orders("utc_timestamp()").await?;
    let mut closing = ClosingLoop::prepare(shop).await?;

    let started = Instant::now();
    closing.close(0, PENDING).await?;
    let rate = f64::from(PENDING) / started.elapsed().as_secs_f64();

    shop.check_closed().await?;
    Ok(rate)
}

async fn flow(servers: &Servers, shop: &BenchShop, seconds: u32) -> Result<Run> {
    // The tables need no reset, because no order is pending between runs.
    let stage = Stage::new(servers).await;
    let running = start(&stage, &shop.environment()).await?;
    wait_for_first_search(&stage).await;

    let customers = Customers {
        per_second: 100,
        seconds,
        due: "utc_timestamp() + interval 3 + floor(28 * rand()) second",
    };
    let checkouts = customers.order(shop).await?;
    let placed = checkouts
        .iter()
        .filter(|checkout| checkout.latency_ms.is_some())
        .count();
    stage.wait_for_settled(&running, placed.try_into()?).await?;

    let run = Run {
        lateness: Some(stage.lateness("").await?),
        ..Run::default()
    };

    stage.close(Some(running)).await?;
    shop.check_closed().await?;
    Ok(run)
}
