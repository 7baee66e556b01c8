//! Orders in a shop's own PostgreSQL database, on the server that Overdue uses too.

pub(super) mod tables;

use std::time::Duration;

use anyhow::Result;
use tests::{World, repository};
use time::OffsetDateTime;

use super::setup::{BASELINE, LEAD_S, close_burst, deadline, start, wait_for_first_search};
use super::shop_sql::PENDING;
use crate::calibration::Calibration;
use crate::lead::{Lead, until_in_time};
use crate::results::{Measurement, Run};
use crate::servers::Servers;
use crate::stage::Stage;

/// A typical `updated_at` trigger. It prevents Overdue from batching its updates.
const TRIGGER: &str = "
    create function shop.touch() returns trigger language plpgsql as 'begin new.updated_at = now(); return new; end';
    create trigger touch before update on shop.orders for each row execute function shop.touch()";

/// Measures a burst in a shop without a trigger.
pub(crate) async fn batched_burst(servers: &Servers, calibration: &Calibration, runs: usize) -> Result<Measurement> {
    bursts("shop", "", servers, calibration, runs).await
}

/// Measures a burst in a shop with a trigger, and a steady flow with and without it.
pub(crate) async fn measure(
    servers: &Servers,
    calibration: &Calibration,
    runs: usize,
    seconds: u32,
) -> Result<Vec<Measurement>> {
    let mut measured = vec![bursts("shop_unbatched", TRIGGER, servers, calibration, runs).await?];

    for (name, additions) in [("shop", ""), ("shop_unbatched", TRIGGER)] {
        let shop = open_shop(additions).await;
        let flows = calibration
            .repeat(runs, async || flow(servers, &shop, seconds).await)
            .await?;
        let description = format!("{name} in PostgreSQL: 100 orders/s for {seconds} s, due after 3 to 30 s");
        measured.push(Measurement::new(format!("{name}_odd"), description, flows));

        shop.close().await;
    }
    Ok(measured)
}

/// Creates and fills the shop's tables, and runs the SQL `additions`.
async fn open_shop(additions: &str) -> World {
    let shop = World::without_broker().await;
    shop.execute(&[include_str!("fill.sql"), additions].concat()).await;
    shop.execute("vacuum analyze").await;
    shop
}

async fn bursts(
    name: &str,
    additions: &str,
    servers: &Servers,
    calibration: &Calibration,
    runs: usize,
) -> Result<Measurement> {
    let shop = open_shop(additions).await;
    let runs = calibration.repeat(runs, async || burst(servers, &shop).await).await?;
    shop.close().await;

    let description = format!("{name} in PostgreSQL: {PENDING} orders due at one instant");
    Ok(Measurement::new(format!("{name}_burst"), description, runs).compared_with(BASELINE))
}

async fn burst(servers: &Servers, shop: &World) -> Result<Run> {
    let lead = Lead::new(LEAD_S);
    let mut run = until_in_time(async || {
        let stage = Stage::new(servers).await;
        let deadline = deadline(&stage, lead.seconds()).await?;
        tables::reset_orders(&shop.pool, deadline).await?;

        close_burst(stage, &environment(shop), &lead, deadline).await
    })
    .await?;
    tables::check_closed(&shop.pool).await?;

    tables::reset_orders(&shop.pool, OffsetDateTime::now_utc()).await?;
    run.limit = Some(tables::close_in_loop(&shop.pool).await?);
    tables::check_closed(&shop.pool).await?;
    Ok(run)
}

async fn flow(servers: &Servers, shop: &World, seconds: u32) -> Result<Run> {
    let stage = Stage::new(servers).await;
    let running = start(&stage, &environment(shop)).await?;
    wait_for_first_search(&stage).await;

    let orders = 100 * seconds;
    let mut customers = tokio::time::interval(Duration::from_millis(10));
    for _ in 0..orders {
        customers.tick().await;
        tables::check_out(&shop.pool, 3.0 + 27.0 * fastrand::f64()).await?;
    }

    stage.wait_for_settled(&running, orders.into()).await?;
    let run = Run {
        lateness: Some(stage.lateness("").await?),
        ..Run::default()
    };
    stage.close(Some(running)).await?;
    tables::check_closed(&shop.pool).await?;
    Ok(run)
}

fn environment(shop: &World) -> [(&'static str, String); 2] {
    let file = repository("bench/src/shops/postgres/shop.toml");
    [
        ("OVERDUE_SHOP_FILE", file.display().to_string()),
        ("OVERDUE_SHOP_DATABASE_URL", shop.database_url.clone()),
    ]
}
