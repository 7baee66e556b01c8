//! Compares the gateways' ledgers with the shop's books (its orders, payments and refunds in the database).

use std::collections::BTreeSet;

use gateway_sim::{State, TradeEntry};
use serde_json::Value;
use sqlx::AssertSqlSafe;
use tests::{Stock, World};

use super::manual_refunds;
use super::schedule::{Schedule, ShopAction};
use super::setup::INITIAL_STOCK;
use super::simulators::Simulators;
use crate::schedules::{OrderRecords, WITHOUT_INTERIM_ENTRIES, load_order_records};

/// A run with this many schedules must contain both revived and refunded late orders.
const SCHEDULES_FOR_BOTH_OUTCOMES: usize = 2_000;

/// Checks the stock of cups, and that late payments have revived their orders unless a cup was missing.
pub(super) async fn assert_revivals(world: &World, schedules: &[Schedule], cups_sold: i64) {
    let books = load_order_records(world).await;
    let is_paid = |schedule: &&Schedule| books[&schedule.id].status.as_deref() == Some("paid");
    let (revived, refunded): (Vec<&Schedule>, Vec<&Schedule>) = schedules
        .iter()
        .filter(|schedule| schedule.late.is_some())
        .partition(is_paid);

    let revived_total = shop::revived(&mut *world.connection().await, "").await.unwrap();
    println!(
        "{revived_total} orders were revived; {} late ones were not, because their cup was sold",
        refunded.len()
    );

    assert!(refunded.iter().all(|schedule| schedule.has_cup()));
    let cups_left = i64::try_from(refunded.len()).unwrap() - cups_sold;
    assert_eq!(world.stock_levels("cup").await, Stock::available(cups_left));

    if schedules.len() >= SCHEDULES_FOR_BOTH_OUTCOMES {
        assert!(!revived.is_empty());
        assert!(!refunded.is_empty());
    }
}

/// Describes each mismatch: an order that is still pending or keeps two payments, a trade that the books do not
/// account for, or a refund without a trade.
pub(super) async fn find_mismatches(world: &World, simulators: &Simulators, schedules: &[Schedule]) -> Vec<String> {
    let orders = load_order_records(world).await;
    let no_records = OrderRecords::default();

    without_manual_refund(schedules)
        .flat_map(|schedule| {
            let order = orders.get(&schedule.id).unwrap_or(&no_records);
            order_mismatches(simulators, schedule, order)
        })
        .collect()
}

/// Returns the schedules whose payments [`super::staff`] does not check.
fn without_manual_refund(schedules: &[Schedule]) -> impl Iterator<Item = &Schedule> {
    schedules.iter().filter(|schedule| schedule.manual_refund.is_none())
}

fn order_mismatches(simulators: &Simulators, schedule: &Schedule, order: &OrderRecords) -> Vec<String> {
    let id = &schedule.id;
    let status = order.status.as_deref();
    let has_ended = match schedule.shop_action {
        ShopAction::Deleted => status.is_none(),
        _ => status.is_some_and(|status| status != "pending"),
    };

    let mut mismatches = Vec::new();
    let mut unmatched_refunds = order.refunds.len();
    for attempt in &schedule.attempts {
        let Some(trade) = simulators.trade(attempt) else {
            if !has_ended {
                mismatches.push(format!("{id} is {status:?}, and its code was never scanned"));
            }
            continue;
        };

        let transaction = trade.transaction_id.clone().unwrap_or_default();
        let refund = order.refunds.get(&transaction).map(String::as_str);
        if refund.is_some() {
            unmatched_refunds -= 1;
        }

        let is_consistent = has_ended && order.kept.len() <= 1 && is_accounted_for(&trade, order, refund);
        if !is_consistent {
            mismatches.push(format!(
                "{id} is {status:?} here (refund {refund:?}, kept {:?}) and {:?} at {}, plan {:?}",
                order.kept, trade.state, attempt.gateway, trade.plan
            ));
        }
    }

    if unmatched_refunds > 0 {
        mismatches.push(format!("{id} has a refund without a trade: {:?}", order.refunds));
    }
    mismatches
}

/// Returns true if the trade is closed, pays the order, is refunded, or waits for an operator, and the books agree.
fn is_accounted_for(trade: &TradeEntry, order: &OrderRecords, refund_state: Option<&str>) -> bool {
    let transaction = trade.transaction_id.clone().unwrap_or_default();
    let is_named_by_order = order.transaction_id.as_ref() == Some(&transaction);
    // An order that the shop has only marked as paid names no transaction.
    let pays_order = (is_named_by_order || order.transaction_id.is_none()) && order.kept.contains(&transaction);

    match (&trade.state, refund_state) {
        (State::Closed, None) | (State::Paid, Some("needs_person")) => true,
        (State::Paid, None | Some("accepted")) => pays_order && order.status.as_deref() == Some("paid"),
        (State::Refunded, Some("succeeded")) => !is_named_by_order,
        _ => false,
    }
}

/// Asserts that gateways and books have the same sums, and that only paid orders have taken stock.
pub(super) async fn assert_totals_and_stock(world: &World, simulators: &Simulators, schedules: &[Schedule], seed: u64) {
    let paid_orders = "select count(*) from orders where status = 'paid'";
    let paid = world.query_i64(paid_orders).await;
    let at_gateways = totals_at_gateways(simulators, schedules);
    let in_books = totals_in_books(world, schedules).await;

    let attempts: usize = schedules.iter().map(|schedule| schedule.attempts.len()).sum();
    println!(
        "{} schedules, {attempts} attempts to pay: {paid} paid; cents: {in_books:?}",
        schedules.len(),
    );

    assert_eq!(at_gateways, in_books, "OVERDUE_TEST_SEED={seed}");
    assert_eq!(
        world.stock_levels("tea").await,
        Stock::available(INITIAL_STOCK - paid),
        "OVERDUE_TEST_SEED={seed}"
    );
}

/// All that customers have paid, in minor units, by outcome.
#[derive(Debug, Default, PartialEq)]
struct Totals {
    kept: i64,
    refunded: i64,
}

fn totals_at_gateways(simulators: &Simulators, schedules: &[Schedule]) -> Totals {
    let mut totals = Totals::default();

    for attempt in without_manual_refund(schedules).flat_map(|schedule| &schedule.attempts) {
        let Some(trade) = simulators.trade(attempt) else {
            continue;
        };

        // WeChat Pay does not report how much was returned.
        let returned = if matches!(attempt.gateway, "http" | "stripe") {
            trade.returned_minor
        } else {
            0
        };
        match trade.state {
            State::Paid => totals.kept += trade.amount_minor - returned,
            State::Refunded => totals.refunded += trade.amount_minor,
            State::NotPaid | State::Closed => {}
        }
    }

    totals
}

async fn totals_in_books(world: &World, schedules: &[Schedule]) -> Totals {
    let is_accepted = "coalesce(problem, '') like '%accepted by hand%'";
    let is_returned_manually = "coalesce(problem, '') like '%returned by hand%'";
    let needs_operator = "state = 'needs_person' and cause is distinct from 'authorization_cancelled'";

    // A payment with a row in `refunds` counts with the amount in that row, which can differ from the order's.
    let is_paid_normally = "
        status = 'paid' and exists (
            select from payments p
            where p.order_id = orders.id and p.state = 'paid' and not exists (
                select from refunds r where r.order_id = p.order_id and r.transaction_id = p.transaction_id))";
    let is_kept = format!("{needs_operator} or {is_accepted}");
    let is_refunded = format!("state = 'succeeded' and not {is_accepted} and not {is_returned_manually}");

    let skipped = manual_refunds::order_ids(schedules);
    let sum = async |table: &str, id_column: &str, condition: &str| -> i64 {
        let query = format!(
            "{WITHOUT_INTERIM_ENTRIES}
             select coalesce(sum(amount_minor), 0)::bigint from {table} where ({condition}) and {id_column} <> all($1)"
        );
        sqlx::query_scalar(AssertSqlSafe(query))
            .bind(&skipped)
            .fetch_one(&world.pool)
            .await
            .unwrap()
    };

    Totals {
        kept: sum("orders", "id", is_paid_normally).await + sum("refunds", "order_id", &is_kept).await,
        refunded: sum("refunds", "order_id", &is_refunded).await,
    }
}

/// Asserts that Overdue has not refunded a second payment by itself if the order's own payment was partly refunded
/// before the start.
pub(super) async fn assert_only_surplus_is_refunded(world: &World, simulators: &Simulators, schedules: &[Schedule]) {
    let books = load_order_records(world).await;
    let query = "select trade_no from refunds where kind = 'refund' and cause = 'second_payment'";
    let second_payments: Vec<String> = sqlx::query_scalar(query).fetch_all(&world.pool).await.unwrap();

    for schedule in without_manual_refund(schedules) {
        let Some(order) = books.get(&schedule.id) else { continue };
        let keeps_remainder = schedule
            .attempts
            .iter()
            .filter(|attempt| attempt.returned_minor > 0)
            .filter_map(|attempt| simulators.trade(attempt)?.transaction_id)
            .any(|transaction| order.kept.contains(&transaction));

        for attempt in &schedule.attempts {
            if keeps_remainder && second_payments.contains(&attempt.trade_no) {
                let trade = simulators.trade(attempt).unwrap();
                assert_eq!(trade.state, State::Paid, "{} was not surplus", attempt.trade_no);
            }
        }
    }
}

/// Asserts that `overdue refunds list` shows as succeeded exactly the refunds that Overdue has made at the gateways.
pub(super) async fn assert_listed_refunds(world: &World, simulators: &Simulators) {
    let rows = world.succeeded_refunds().await;
    let amount = |row: &Value| row["amount_minor"].as_i64().unwrap_or_default();
    let listed: BTreeSet<(String, i64)> = rows
        .iter()
        .map(|row| (row["refund_no"].as_str().unwrap().to_owned(), amount(row)))
        .collect();
    let made: BTreeSet<(String, i64)> = [&simulators.wechat, &simulators.http]
        .iter()
        .flat_map(|simulator| simulator.ledger().refunds())
        .map(|(refund_no, refund)| (refund_no, refund.amount_minor))
        .collect();

    let listed_minor: i64 = rows.iter().map(amount).sum();
    let made_minor: i64 = made.iter().map(|(_, amount_minor)| amount_minor).sum();
    println!("{} refunds are listed, with {listed_minor} cents", rows.len());
    assert!(
        listed_minor == made_minor && listed == made,
        "the gateways have refunded {made_minor} cents. Only listed: {:?}; only made: {:?}",
        Vec::from_iter(listed.difference(&made)),
        Vec::from_iter(made.difference(&listed))
    );
}

pub(super) async fn assert_audit_passes(world: &World) {
    // `refunds_arrive` may fail: orders that were paid both in cash and online wait for an operator.
    let audit = world.audit_report().await;
    let failed_checks = audit
        .checks
        .iter()
        .filter(|check| check.violations > 0 && check.name != "refunds_arrive");
    assert_eq!(failed_checks.count(), 0, "{audit:#?}");
}
