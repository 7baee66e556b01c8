//! The oracle for payments. It starts from the gateway's trades, so it also finds those of which Overdue has no record.

use std::collections::{HashMap, HashSet};

use gateway_sim::State;
use sqlx::Row as _;
use tests::shop_file_text;

use crate::ledger::{OrderState, load_orders};
use crate::sale::{Action, Payment, Sale};
use crate::shop_code::ShopCode;
use crate::stage::{SHOP, Stage};

/// Outcome that a payment must have.
#[derive(Debug, Clone, Copy)]
enum Expectation {
    /// The shop has recorded the payment on time.
    PaysOrder,
    /// The shop has missed the payment, and Overdue has recorded it without an operator.
    Recovered,
    /// The payment is certainly surplus: it is a second one, or came after the close.
    Refund,
    /// The shop has missed the payment, and its order still waits.
    Operator,
    /// The order has ended, but Overdue may be unable to prove that the payment is surplus.
    RefundOrOperator,
    /// The shop has accepted the payment after the order had ended, and will ship it.
    OperatorEvenIfRefunded {
        /// If the customer cancels and then pays between two polls, Overdue never sees the cancellation.
        may_look_on_time: bool,
    },
}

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

        let expectation = expectation::<S>(stage, sale, order, &trade_no);
        if let Some(problem) = trade_problem(trade.state, expectation, records) {
            let report = format!("trade {trade_no} {problem}: {expectation:?}, {records:?}, {order:?}, {sale:?}");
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

/// Derives the required outcome of a trade's payment from the shop's and the customer's view alone.
fn expectation<S: ShopCode>(stage: &Stage, sale: &Sale, order: OrderState, trade_no: &str) -> Expectation {
    let was_shop_notified = sale.action == Action::Paid;

    if order.end.is_none() {
        return if !was_shop_notified && stage.records_payments {
            Expectation::Recovered
        } else if !was_shop_notified {
            Expectation::Operator
        } else if trade_no == S::trade_no(&sale.order) {
            Expectation::PaysOrder
        } else {
            Expectation::Refund
        };
    }

    if S::ACCEPTS_CLOSED && was_shop_notified {
        Expectation::OperatorEvenIfRefunded {
            may_look_on_time: sale.has_cancelled_first,
        }
    } else if S::ACCEPTS_CLOSED || sale.has_cancelled_first {
        Expectation::RefundOrOperator
    } else {
        Expectation::Refund
    }
}

/// Checks that a trade is closed, or that its payment has the expected outcome.
fn trade_problem(state: State, expectation: Expectation, records: Records) -> Option<&'static str> {
    let problem = match state {
        State::NotPaid => Some("is open"),
        State::Closed => None,
        State::Paid | State::Refunded if !records.is_decided => Some("has no recorded outcome"),
        State::Paid => kept_payment_problem(expectation, records),
        State::Refunded => refunded_payment_problem(expectation, records),
    };

    problem.or(records.is_refunding.then_some("has an unfinished refund"))
}

/// Checks a payment whose money the shop still has.
fn kept_payment_problem(expectation: Expectation, records: Records) -> Option<&'static str> {
    match expectation {
        Expectation::PaysOrder => records.has_refund_entry.then_some("was on time, but raised an alarm"),
        Expectation::Recovered if records.has_refund_entry => Some("was missed, and listed for an operator"),
        Expectation::Recovered => (!records.is_applied).then_some("was missed, and is not recorded"),
        Expectation::Refund => Some("is surplus, but was not refunded"),
        Expectation::OperatorEvenIfRefunded { may_look_on_time: true } if records.is_applied => None,
        Expectation::Operator | Expectation::RefundOrOperator | Expectation::OperatorEvenIfRefunded { .. } => {
            (!records.needs_operator).then_some("pays no order, and is not listed for an operator")
        }
    }
}

/// Checks a payment whose money the customer has back.
fn refunded_payment_problem(expectation: Expectation, records: Records) -> Option<&'static str> {
    match expectation {
        Expectation::Refund | Expectation::RefundOrOperator => None,
        Expectation::PaysOrder | Expectation::Recovered | Expectation::Operator => {
            Some("was refunded, but is not surplus")
        }
        Expectation::OperatorEvenIfRefunded { .. } => {
            (!records.needs_operator).then_some("was refunded, but its order ships")
        }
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
