//! The oracle for payments. It starts from the gateway's trades, so it also finds those of which Overdue has no record.

use std::collections::{HashMap, HashSet};

use gateway_sim::State;
use serde_json::Value;
use sqlx::Row as _;
use tests::shop_file_text;

use crate::ledger::{OrderState, load_orders};
use crate::sale::{Action, Payment, Sale};
use crate::shop_code::ShopCode;
use crate::stage::{SHOP, Stage};

/// Overdue's records about a trade.
#[derive(Debug, Clone, Copy, Default)]
struct Records {
    /// Every received payment has an outcome.
    is_decided: bool,
    /// The payment counts as the one that paid the order.
    is_applied: bool,
    /// The table `refunds` has a row for the trade, in any state.
    has_refund_entry: bool,
    needs_operator: bool,
    /// A refund is requested or processing.
    is_refunding: bool,
}

/// Returns the ID of each order that still has to close, or whose trade lacks the right outcome, with the problem.
pub(crate) async fn unsettled<S: ShopCode>(stage: &Stage, sales: &[Sale]) -> Vec<(u64, String)> {
    let orders = load_orders::<S>(&mut stage.connect(SHOP).await.unwrap()).await;
    let trades = stage.gateway.ledger().trades();
    let records_by_trade = load_records(stage).await;

    let mut problems = Vec::new();
    let mut sales_by_trade = HashMap::new();
    for sale in sales {
        sales_by_trade.insert(S::trade_no(&sale.order), sale);
        sales_by_trade.insert(sale.order.second_trade_no(), sale);

        let Some(order) = orders.get(&sale.order.number) else {
            continue;
        };
        if let Some(problem) = order_problem(sale, *order) {
            problems.push((order.id, format!("order {} {problem}: {order:?}, {sale:?}", order.id)));
        }
    }

    let has_paid_with = shop_file_text(S::NAME).contains("\npaid_with = ");
    let paid: HashSet<String> = trades
        .iter()
        .filter(|(_, trade)| trade.state == State::Paid)
        .map(|(trade_no, _)| trade_no.clone())
        .collect();

    for (trade_no, trade) in trades {
        let sale = sales_by_trade[&trade_no];
        // The module `interventions` checks these trades.
        if sale.intervention.is_some() {
            continue;
        }

        let order = orders[&sale.order.number];
        let records = records_by_trade.get(&trade_no).copied().unwrap_or_default();

        // Without `paid_with`, only an operator can tell which of two payments the shop has recorded.
        let is_paid_twice = paid.contains(&S::trade_no(&sale.order)) && paid.contains(&sale.order.second_trade_no());
        if !has_paid_with && is_paid_twice && order.end.is_none() && records.needs_operator {
            continue;
        }

        if let Some(problem) = trade_problem::<S>(sale, order, &trade_no, trade.state, records) {
            let report = format!("trade {trade_no} {problem}: {records:?}, {order:?}, {sale:?}");
            problems.push((order.id, report));
        }
    }
    problems
}

/// Checks that an unpaid order has ended, and that an order paid on time has not.
fn order_problem(sale: &Sale, order: OrderState) -> Option<&'static str> {
    let is_paid = matches!(sale.action, Action::Paid | Action::PaidUnrecorded);
    let is_paid_on_time = is_paid && sale.payment == Payment::Early && !sale.has_cancelled_first;

    match order.end {
        None if !is_paid => Some("is still pending"),
        Some(_) if is_paid_on_time => Some("was paid, but has ended"),
        _ => None,
    }
}

/// Checks that a trade is closed, has paid its order, was refunded or waits for an operator, as its sale requires.
fn trade_problem<S: ShopCode>(
    sale: &Sale,
    order: OrderState,
    trade_no: &str,
    state: State,
    records: Records,
) -> Option<&'static str> {
    let is_first = trade_no == S::trade_no(&sale.order);
    let is_on_time = order.end.is_none() && sale.action == Action::Paid;
    let is_accepted_late = order.end.is_some() && sale.action == Action::Paid && S::ACCEPTS_CLOSED;
    // Only a joint payment, or one that the shop has taken, may wait for an operator after a close.
    let must_be_refunded = order.end.is_some() && !sale.has_cancelled_first && !S::ACCEPTS_CLOSED;

    match state {
        State::NotPaid => Some("is open"),
        State::Paid | State::Refunded if !records.is_decided => Some("has no recorded outcome"),
        State::Paid if is_on_time && is_first => records.has_refund_entry.then_some("was on time, but raised an alarm"),
        State::Paid if is_on_time || must_be_refunded => Some("is surplus, but was not refunded"),
        // If the order is cancelled and then paid between two polls, Overdue never sees the cancellation.
        State::Paid if is_accepted_late && sale.has_cancelled_first && records.is_applied => None,
        State::Paid if !records.needs_operator => Some("pays no order, and is not listed for an operator"),
        State::Refunded if order.end.is_none() && (is_first || !is_on_time) => Some("was refunded, but is not surplus"),
        State::Refunded if is_accepted_late && !records.needs_operator => Some("was refunded, but its order ships"),
        _ if records.is_refunding => Some("has an unfinished refund"),
        _ => None,
    }
}

async fn load_records(stage: &Stage) -> HashMap<String, Records> {
    let query = "
        select trade_no,
               bool_and(m.outcome is not null) as is_decided,
               bool_and((m.outcome = 'applied') is true) as is_applied,
               count(r.state) > 0 as has_refund_entry,
               count(*) filter (where r.state = 'needs_person') > 0 as needs_operator,
               count(*) filter (where r.state in ('requested', 'processing')) > 0 as is_refunding
        from received_payments m left join refunds r using (trade_no)
        group by trade_no";

    let mut records_by_trade = HashMap::new();
    for row in sqlx::query(query).fetch_all(&stage.world.pool).await.unwrap() {
        let records = Records {
            is_decided: row.get("is_decided"),
            is_applied: row.get("is_applied"),
            has_refund_entry: row.get("has_refund_entry"),
            needs_operator: row.get("needs_operator"),
            is_refunding: row.get("is_refunding"),
        };
        records_by_trade.insert(row.get("trade_no"), records);
    }
    records_by_trade
}

/// Returns the difference between the audit's balance and the money at the gateway, if there is one.
pub(crate) async fn imbalance(stage: &Stage) -> Option<String> {
    let trades = stage.gateway.ledger().trades().into_values();
    let paid = trades.filter(|trade| matches!(trade.state, State::Paid | State::Refunded));
    let at_gateway: i64 = paid.map(|trade| trade.amount_minor).sum();

    let balances = stage.world.audit_report().await.balances;
    let received: i64 = balances.iter().map(|balance| balance.received_minor).sum();
    let is_explained = balances
        .iter()
        .all(|balance| balance.unexplained == 0 && balance.deciding_minor == 0);

    if received == at_gateway && is_explained {
        return None;
    }
    Some(format!("the gateway has {at_gateway}, the audit {balances:?}"))
}

/// Returns the difference between the refunds that are listed as succeeded and those that Overdue has made at the
/// gateway, if there is one.
pub(crate) async fn misreported_refunds(stage: &Stage) -> Option<String> {
    let list = [
        "refunds",
        "list",
        "--state",
        "succeeded",
        "--json",
        "--limit",
        "1000000",
    ];
    let listed: Vec<Value> = serde_json::from_slice(&stage.run_cli(&list).await).unwrap();
    let listed_minor: i64 = listed.iter().filter_map(|refund| refund["amount_minor"].as_i64()).sum();

    let made = stage.gateway.ledger().refunds();
    let made_minor: i64 = made.values().map(|refund| refund.amount_minor).sum();

    if (listed.len(), listed_minor) == (made.len(), made_minor) {
        return None;
    }
    Some(format!(
        "the gateway has {} refunds of {made_minor}, the list {} of {listed_minor}",
        made.len(),
        listed.len()
    ))
}
