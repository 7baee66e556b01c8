//! Four shops sell while Overdue, the shop's database and the broker are killed again and again. Then a ledger of all
//! sales is compared with every row of the shop's tables, and with the payments at the gateway. Finally, the
//! gateway's statements are reconciled.
//!
//! - `OVERDUE_LEDGER_MINUTES`: how long each shop sells.
//! - `OVERDUE_LEDGER_ONLY`: the shops to run, separated by commas. `overdue` stands for the orders in Overdue's tables,
//!   `hook` for the shop of `faulty_hook.rs`, and `accounts` for that of `accounts.rs`.
//! - `OVERDUE_TEST_SEED`: the seed for customers and outages.

mod accounts;
mod customers;
mod detours;
mod faulty_hook;
mod interventions;
mod ledger;
mod money;
mod outages;
mod reconciliation;
mod sale;
mod shop_code;
mod shops;
mod staff;
mod stage;
mod totals;
mod transaction;

use std::pin::pin;
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use tests::{eventually, option, restore_servers_on_panic, selected_scenarios};
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use crate::customers::sell;
use crate::ledger::{differences, history, load_orders};
use crate::money::unsettled;
use crate::outages::{Kills, assert_running, cause_outages};
use crate::reconciliation::{misreported_after_sale, misreported_in_own_tables};
use crate::sale::{Action, Sale};
use crate::shop_code::{End, ShopCode};
use crate::shops::{Litemall, Mall, Mall4j, Yudao};
use crate::stage::{ENTRY_AGE_S, RETRY_AGE_S, SHOP, Stage, TIMEOUT_S};
use crate::totals::{imbalance, misreported_refunds};

/// Time without progress after which unsettled orders count as lost.
const STALL_TIMEOUT: Duration = Duration::from_mins(3);

/// Longest time for which outages continue after the last order. The staff wait for Overdue, which on a slow machine
/// may get nothing done between two kills, and hands a payment to an operator after two minutes without a decision.
const OUTAGES_AFTER_SALES_MAX: Duration = Duration::from_secs(30);

/// Maximum number of problems that are printed.
const PRINTED_MAX: usize = 40;

/// Headings of the summary table, in the order of the cells in [`summary`].
const COLUMNS: [&str; 15] = [
    "orders",
    "detours",
    "interventions",
    "closed",
    "paid",
    "callback lost",
    "cancelled",
    "paid after the close",
    "refunded",
    "entries",
    "still open",
    "kills of Overdue",
    "database",
    "broker",
    "latest close (s)",
];

fn is_selected(shop: &str) -> bool {
    let shops = [
        "overdue",
        "hook",
        "accounts",
        Mall::NAME,
        Yudao::NAME,
        Litemall::NAME,
        Mall4j::NAME,
    ];
    selected_scenarios("OVERDUE_LEDGER_ONLY", &shops).is_none_or(|selected| selected.contains(&shop))
}

#[tokio::test(flavor = "multi_thread")]
async fn every_row_of_a_busy_shop_is_exact_after_crashes() {
    let seed = tests::seed();
    println!("{}", format_table_row("shop", &COLUMNS));

    let mut problems = Vec::new();
    // A test of its own would run while the broker is killed.
    if is_selected("overdue") {
        problems.extend(misreported_in_own_tables().await);
    }
    if is_selected("hook") {
        problems.extend(faulty_hook::unlisted_damage(seed).await);
    }
    if is_selected("accounts") {
        problems.extend(accounts::imbalances(seed).await);
    }
    problems.extend(restore_servers_on_panic(run_shop::<Mall>(seed)).await);
    problems.extend(restore_servers_on_panic(run_shop::<Yudao>(seed)).await);
    problems.extend(restore_servers_on_panic(run_shop::<Litemall>(seed)).await);
    problems.extend(restore_servers_on_panic(run_shop::<Mall4j>(seed)).await);

    for line in problems.iter().take(PRINTED_MAX) {
        println!("{line}");
    }
    assert!(problems.is_empty(), "{} differences", problems.len());
}

/// Runs a shop under outages, and returns all problems that remain at the end.
async fn run_shop<S: ShopCode>(seed: u64) -> Vec<String> {
    if !is_selected(S::NAME) {
        return Vec::new();
    }

    let duration = Duration::from_secs_f64(option("OVERDUE_LEDGER_MINUTES").unwrap_or(0.5) * 60.0);
    let (stage, mut server) = Stage::open::<S>().await;
    let overdue = stage.start_overdue();
    // Orders that are overdue before the first search would wait for a decision of the operator.
    eventually("Overdue searches for orders", async || {
        stage.world.query_i64("select count(searched_to) from order_book").await == 1
    })
    .await;

    let end = CancellationToken::new();
    let selling = async {
        let mut sales = pin!(sell::<S>(&stage, seed, duration));
        let in_time = timeout(duration + OUTAGES_AFTER_SALES_MAX, &mut sales).await;
        end.cancel();

        match in_time {
            Ok(sales) => sales,
            Err(_) => sales.await,
        }
    };
    let (sales, (kills, mut overdue)) = tokio::join!(selling, cause_outages(&stage, overdue, &mut server, seed, &end));

    stage.world.expire_refund_claims().await;
    let mut problems = wait_until_settled::<S>(&stage, &sales).await;
    problems.extend(imbalance(&stage).await);
    problems.extend(misreported_refunds(&stage).await);
    problems.extend(interventions::missing(&sales));
    problems.extend(differences::<S>(&stage, &sales).await);
    println!("{}", summary::<S>(&stage, &sales, kills).await);

    assert_running(&mut overdue);
    overdue.stop().await;
    problems.extend(misreported_after_sale::<S>(&stage, &sales).await);

    drop(server);
    stage.close().await;

    problems
        .into_iter()
        .map(|line| format!("{}: {line}", S::NAME))
        .collect()
}

/// Waits until everything is settled. Returns the remaining problems after `STALL_TIMEOUT` without progress.
async fn wait_until_settled<S: ShopCode>(stage: &Stage, sales: &[Sale]) -> Vec<String> {
    let unrecorded_trades: Vec<String> = sales
        .iter()
        .filter(|sale| sale.action == Action::PaidUnrecorded)
        .flat_map(|sale| [S::trade_no(&sale.order), sale.order.second_trade_no()])
        .collect();
    let age_s = if stage.records_payments {
        RETRY_AGE_S
    } else {
        ENTRY_AGE_S
    };

    let mut fewest_remaining = usize::MAX;
    let mut last_progress = Instant::now();
    loop {
        // All callbacks have arrived.
        stage.skip_wait_for_callbacks(&unrecorded_trades, age_s).await;

        let mut remaining = interventions::unsettled::<S>(stage, sales).await;
        let outdated_trades: Vec<String> = sales
            .iter()
            .filter(|sale| remaining.iter().any(|(id, _)| sale.order.id == Some(*id)))
            .map(|sale| S::trade_no(&sale.order))
            .collect();
        stage.review_next(&outdated_trades).await;

        remaining.extend(unsettled::<S>(stage, sales).await);
        if remaining.len() < fewest_remaining {
            fewest_remaining = remaining.len();
            last_progress = Instant::now();
        }

        if remaining.is_empty() || last_progress.elapsed() > STALL_TIMEOUT {
            let report = async |(id, problem)| format!("{problem}\n    {}", history(stage, id).await);
            return join_all(remaining.into_iter().map(report)).await;
        }
        tokio::time::sleep(Duration::from_millis(500)).await;
    }
}

/// Returns the shop's row of the summary table.
async fn summary<S: ShopCode>(stage: &Stage, sales: &[Sale], kills: Kills) -> String {
    let count = |action: Action| sales.iter().filter(|sale| sale.action == action).count();
    let orders = load_orders::<S>(&mut stage.connect(SHOP).await.unwrap()).await;
    let ages_at_close_s: Vec<u64> = orders
        .values()
        .filter(|order| order.end == Some(End::Closed))
        .map(|order| order.age_s)
        .collect();

    let has_ended = |sale: &&Sale| orders.get(&sale.order.number).is_some_and(|order| order.end.is_some());
    let paid_late = sales
        .iter()
        .filter(has_ended)
        .filter(|sale| matches!(sale.action, Action::Paid | Action::PaidUnrecorded));
    let query =
        "select count(*) from refunds where kind <> 'refund' or state = 'needs_person' or resolution is not null";
    let entries = stage.world.query_i64(query).await;
    let query = "select count(*) from refunds where state = 'needs_person'";
    let needing_operator = stage.world.query_i64(query).await;
    let age_max_s = ages_at_close_s.iter().copied().max().unwrap_or_default();

    let cells = [
        orders.len(),
        sales.iter().filter(|sale| sale.detour.is_some()).count(),
        sales.iter().filter(|sale| sale.intervention.is_some()).count(),
        ages_at_close_s.len(),
        count(Action::Paid),
        count(Action::PaidUnrecorded),
        count(Action::Cancelled),
        paid_late.count(),
        stage.gateway.ledger().refunds().len(),
        entries as usize,
        needing_operator as usize,
        kills.overdue,
        kills.database,
        kills.broker,
        age_max_s.saturating_sub(TIMEOUT_S) as usize,
    ];
    format_table_row(S::NAME, &cells)
}

fn format_table_row(name: &str, cells: &[impl std::fmt::Display]) -> String {
    let cells = cells
        .iter()
        .zip(COLUMNS)
        .map(|(cell, column)| format!("  {cell:>width$}", width = column.len()));
    format!("{name:9}{}", cells.collect::<String>())
}
