//! Four shops sell while Overdue, the shop's database and the broker are killed again and again. Then a ledger of all
//! sales is compared with every row of the shop's tables, and with the payments at the gateway.
//!
//! `OVERDUE_LEDGER_MINUTES` is the time for which each shop sells, `OVERDUE_LEDGER_ONLY` the name of a single shop, and
//! `OVERDUE_TEST_SEED` makes other choices.

mod customers;
mod ledger;
mod money;
mod outages;
mod shop_code;
mod shops;
mod stage;

use std::time::{Duration, Instant};

use futures_util::future::join_all;
use tests::{eventually, with_servers_put_back};
use tokio_util::sync::CancellationToken;

use crate::customers::{Action, Sale, sell};
use crate::ledger::{differences, history, orders};
use crate::money::{imbalance, unsettled};
use crate::outages::{Kills, cause_outages, check};
use crate::shop_code::{End, ShopCode};
use crate::shops::{Litemall, Mall, Mall4j, Yudao};
use crate::stage::{SHOP, Stage, TIMEOUT_S};

/// Time without progress after which unsettled orders count as lost. A refund that a killed process has claimed waits
/// two minutes for its lease to expire.
const PATIENCE: Duration = Duration::from_mins(3);

/// Maximum number of wrong rows that are printed.
const PRINTED_MAX: usize = 40;

const COLUMNS: [&str; 12] = [
    "orders",
    "closed",
    "paid",
    "paid, unrecorded",
    "cancelled",
    "paid after the close",
    "refunded",
    "operator",
    "kills of Overdue",
    "database",
    "broker",
    "latest close (s)",
];

fn setting<T: std::str::FromStr>(name: &str) -> Option<T> {
    std::env::var(name).ok().and_then(|text| text.parse().ok())
}

#[tokio::test(flavor = "multi_thread")]
async fn every_row_of_a_busy_shop_is_exact_after_crashes() {
    let seed = tests::seed();
    println!("{}", row("shop", &COLUMNS));
    let mut wrong = Vec::new();
    wrong.extend(with_servers_put_back(play::<Mall>(seed)).await);
    wrong.extend(with_servers_put_back(play::<Yudao>(seed)).await);
    wrong.extend(with_servers_put_back(play::<Litemall>(seed)).await);
    wrong.extend(with_servers_put_back(play::<Mall4j>(seed)).await);
    for line in wrong.iter().take(PRINTED_MAX) {
        println!("{line}");
    }
    assert!(wrong.is_empty(), "{} differences", wrong.len());
}

/// Opens a shop for some time. Returns everything that is wrong in the end.
async fn play<S: ShopCode>(seed: u64) -> Vec<String> {
    if setting::<String>("OVERDUE_LEDGER_ONLY").is_some_and(|name| name != S::NAME) {
        return Vec::new();
    }
    let time = Duration::from_secs_f64(setting("OVERDUE_LEDGER_MINUTES").unwrap_or(0.5) * 60.0);
    let (stage, mut server) = Stage::open::<S>().await;
    let overdue = stage.overdue();
    // Orders that are overdue before the first search would wait for a decision of the operator.
    eventually("Overdue searches for orders", async || {
        stage.world.number("select count(searched_to) from order_book").await == 1
    })
    .await;
    let end = CancellationToken::new();
    let selling = async {
        let sales = sell::<S>(&stage, seed, time).await;
        end.cancel();
        sales
    };
    let (sales, (kills, mut overdue)) = tokio::join!(selling, cause_outages(&stage, overdue, &mut server, seed, &end));
    let mut wrong = settle::<S>(&stage, &sales).await;
    wrong.extend(imbalance(&stage).await);
    wrong.extend(differences::<S>(&stage, &sales).await);
    println!("{}", summary::<S>(&stage, &sales, kills).await);
    check(&mut overdue);
    overdue.stop().await;
    drop(server);
    stage.close().await;
    wrong.into_iter().map(|line| format!("{}: {line}", S::NAME)).collect()
}

/// Waits until everything is settled. Returns the rest after `PATIENCE` without progress.
async fn settle<S: ShopCode>(stage: &Stage, sales: &[Sale]) -> Vec<String> {
    let lost = sales.iter().filter(|sale| sale.action == Action::PaidUnrecorded);
    let lost: Vec<String> = lost
        .flat_map(|sale| [S::trade_no(&sale.order), sale.order.second_trade_no()])
        .collect();

    let (mut least, mut since) = (usize::MAX, Instant::now());
    loop {
        // All callbacks have arrived, so the minute for which Overdue awaits them is skipped.
        let skip = "update received_payments set received_at = now() - interval '1 minute'
                    where trade_no in (select trade_no from received_payments
                                       where reason = 'missed_by_shop' and trade_no = any($1) for update skip locked)";
        sqlx::query(skip).bind(&lost).execute(&stage.world.pool).await.unwrap();

        let left = unsettled::<S>(stage, sales).await;
        if left.len() < least {
            (least, since) = (left.len(), Instant::now());
        }
        if left.is_empty() || since.elapsed() > PATIENCE {
            let report = async |(id, problem)| format!("{problem}\n    {}", history(stage, id).await);
            return join_all(left.into_iter().map(report)).await;
        }
        tokio::time::sleep(Duration::from_millis(500)).await;
    }
}

/// Returns the line of a shop in the table.
async fn summary<S: ShopCode>(stage: &Stage, sales: &[Sale], kills: Kills) -> String {
    let count = |action: Action| sales.iter().filter(|sale| sale.action == action).count();
    let orders = orders::<S>(&mut stage.connect(SHOP).await.unwrap()).await;
    let closed: Vec<u64> = orders
        .values()
        .filter(|order| order.end == Some(End::Closed))
        .map(|order| order.age_s)
        .collect();
    let has_ended = |sale: &&Sale| orders.get(&sale.order.number).is_some_and(|order| order.end.is_some());
    let late = sales
        .iter()
        .filter(has_ended)
        .filter(|sale| matches!(sale.action, Action::Paid | Action::PaidUnrecorded));
    let cells = [
        orders.len(),
        closed.len(),
        count(Action::Paid),
        count(Action::PaidUnrecorded),
        count(Action::Cancelled),
        late.count(),
        stage.gateway.ledger().refunds().len(),
        stage
            .world
            .number("select count(*) from refunds where state = 'needs_person'")
            .await as usize,
        kills.overdue,
        kills.database,
        kills.broker,
        closed.into_iter().max().unwrap_or_default().saturating_sub(TIMEOUT_S) as usize,
    ];
    row(S::NAME, &cells)
}

fn row(name: &str, cells: &[impl std::fmt::Display]) -> String {
    let cells = cells
        .iter()
        .zip(COLUMNS)
        .map(|(cell, column)| format!("  {cell:>width$}", width = column.len()));
    format!("{name:9}{}", cells.collect::<String>())
}
