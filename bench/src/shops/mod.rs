//! Orders in a shop's own MariaDB: how fast they close, and what customers notice of it. `postgres` measures a shop
//! in PostgreSQL.

mod bench_shop;
mod busy_shop;
mod closing_loop;
mod compare;
mod customers;
pub(crate) mod postgres;
mod setup;
mod shop_sql;

use std::time::Instant;

use anyhow::Result;

use self::bench_shop::{BenchShop, Variant, sql_time};
use self::busy_shop::CLOSED_PER_SECOND;
pub(crate) use self::busy_shop::{DEADLOCKS, SLOWER};
use self::closing_loop::ClosingLoop;
use self::customers::Customers;
use self::setup::{LEAD_S, close_burst, deadline, start};
use self::shop_sql::{LITEMALL, MALL, ShopSql, WAITING};
use crate::calibration::Calibration;
use crate::results::{Measurement, Run};
use crate::servers::Servers;
use crate::stage::Stage;

/// Name of a measured shop, with its setup.
type Subject = (&'static str, &'static ShopSql, Variant);

const INDEXED_MALL: Subject = ("mall", &MALL, Variant::Indexed);
const INDEXED_LITEMALL: Subject = ("litemall", &LITEMALL, Variant::Indexed);
const UNINDEXED_MALL: Subject = ("mall_unindexed", &MALL, Variant::Unindexed);
const UNBATCHED_MALL: Subject = ("mall_unbatched", &MALL, Variant::Unbatched);

/// Orders that are due at one instant, beside a loop that closes as many.
pub(crate) async fn bursts(servers: &Servers, calibration: &Calibration, runs: usize) -> Result<Vec<Measurement>> {
    let what = format!("{WAITING} orders due at one instant");
    let beside = "the same statements in a loop that knows all rows";
    let run = async |shop: &BenchShop| burst(servers, shop).await;
    let shops = [INDEXED_MALL, INDEXED_LITEMALL, UNINDEXED_MALL, UNBATCHED_MALL];
    each_shop(&shops, calibration, runs, ("burst", &what, beside), run).await
}

/// Orders that come and fall due all the time.
pub(crate) async fn odd(
    servers: &Servers,
    calibration: &Calibration,
    runs: usize,
    seconds: u32,
) -> Result<Vec<Measurement>> {
    let what = format!("100 orders/s for {seconds} s, due after 3 to 30 s");
    let shops = [INDEXED_MALL, INDEXED_LITEMALL];
    each_shop(&shops, calibration, runs, ("odd", &what, ""), async |shop| {
        flow(servers, shop, seconds).await
    })
    .await
}

/// Customers' orders while others close.
pub(crate) async fn customers(
    servers: &Servers,
    calibration: &Calibration,
    runs: usize,
    seconds: u32,
) -> Result<Vec<Measurement>> {
    let what = format!("{CLOSED_PER_SECOND} orders/s close while customers place 200/s");
    let run = async |shop: &BenchShop| busy_shop::measure(servers, shop, seconds).await;
    let shops = [INDEXED_MALL, INDEXED_LITEMALL, UNBATCHED_MALL];
    each_shop(&shops, calibration, runs, ("customers", &what, ""), run).await
}

/// `overdue shop compare`, for users who can and cannot see triggers.
pub(crate) async fn comparisons(calibration: &Calibration, runs: usize) -> Result<Vec<Measurement>> {
    let what = "`overdue shop compare` over 100 tables with 200,000 orders";
    each_shop(
        &[INDEXED_MALL, UNBATCHED_MALL],
        calibration,
        runs,
        ("compare", what, ""),
        compare::measure,
    )
    .await
}

/// Measures something in each shop.
async fn each_shop(
    shops: &[Subject],
    calibration: &Calibration,
    runs: usize,
    (kind, what, beside): (&str, &str, &'static str),
    run: impl AsyncFn(&BenchShop) -> Result<Run>,
) -> Result<Vec<Measurement>> {
    let mut measured = Vec::new();
    for &(name, sql, variant) in shops {
        let shop = BenchShop::open(sql, variant).await?;
        let runs = calibration.repeat(runs, async || run(&shop).await).await?;
        let (name, what) = (format!("{name}_{kind}"), format!("{name} in MariaDB: {what}"));
        measured.push(Measurement {
            name,
            what,
            beside,
            runs,
        });
    }
    Ok(measured)
}

async fn burst(servers: &Servers, shop: &BenchShop) -> Result<Run> {
    let stage = Stage::set(servers).await;
    let deadline = deadline(&stage, LEAD_S).await?;
    shop.renew(&sql_time(deadline)).await?;
    let mut run = close_burst(stage, &shop.environment(), deadline).await?;
    shop.check_closed().await?;
    run.limit = Some(limit(shop).await?);
    Ok(run)
}

/// Returns the number of orders that the loop closes per second.
async fn limit(shop: &BenchShop) -> Result<f64> {
    shop.renew("utc_timestamp()").await?;
    let mut closing = ClosingLoop::prepare(shop).await?;
    let begun = Instant::now();
    closing.close(0, WAITING).await?;
    let rate = f64::from(WAITING) / begun.elapsed().as_secs_f64();
    shop.check_closed().await?;
    Ok(rate)
}

async fn flow(servers: &Servers, shop: &BenchShop, seconds: u32) -> Result<Run> {
    // The last run has closed all orders.
    let stage = Stage::set(servers).await;
    let watched = start(&stage, &shop.environment()).await?;
    stage
        .until(
            "Overdue searches for orders",
            "select count(searched_to) from order_book",
            1,
        )
        .await;
    let due = "utc_timestamp() + interval 3 + floor(28 * rand()) second";
    let visits = Customers {
        per_second: 100,
        seconds,
        due,
    }
    .order(shop)
    .await?;
    stage
        .settled(
            &watched,
            visits.iter().filter_map(|visit| visit.took_ms).count().try_into()?,
        )
        .await?;
    let run = Run {
        lateness: Some(stage.lateness("").await?),
        ..Run::default()
    };
    stage.close(Some(watched)).await?;
    shop.check_closed().await?;
    Ok(run)
}
