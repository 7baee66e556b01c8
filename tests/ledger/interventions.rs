//! The oracle for the payments of sales in which [`crate::staff`] have intervened.

use std::collections::HashMap;

use sqlx::Row as _;

use crate::sale::{Extent, Intervention, Sale};
use crate::shop_code::ShopCode;
use crate::staff::INTERVENTIONS;
use crate::stage::Stage;

/// Current outcome of a payment.
#[derive(Debug)]
struct Record {
    gateway: String,
    outcome: String,
    reason: String,
}

/// Returns the ID of each order with a payment that Overdue has refunded or that lacks the right outcome, with the
/// problem.
pub(crate) async fn unsettled<S: ShopCode>(stage: &Stage, sales: &[Sale]) -> Vec<(u64, String)> {
    let mut trades = HashMap::new();
    for sale in sales {
        let Some(intervention) = sale.intervention else {
            continue;
        };
        trades.insert(S::trade_no(&sale.order), (sale, intervention));
        if S::HAS_SECOND_PAYMENTS && matches!(intervention, Intervention::RefundKept(_)) {
            trades.insert(sale.order.second_trade_no(), (sale, intervention));
        }
    }

    let records = load_records(stage, trades.keys().cloned().collect()).await;
    let refunds = stage.gateway.ledger().refunds();

    let mut problems = Vec::new();
    for (trade_no, (sale, intervention)) in trades {
        let record = records.get(&trade_no);
        let is_second = trade_no == sale.order.second_trade_no();

        let problem = if refunds.values().any(|refund| refund.trade_no == trade_no) {
            "was refunded, but is not surplus"
        } else if !record.is_some_and(|record| is_expected(intervention, is_second, record)) {
            "has the wrong outcome"
        } else {
            continue;
        };
        problems.push((
            sale.order.id.unwrap(),
            format!("trade {trade_no} {problem}: {record:?}, {sale:?}"),
        ));
    }
    problems
}

async fn load_records(stage: &Stage, trades: Vec<String>) -> HashMap<String, Record> {
    let query = "
        select m.trade_no, m.gateway, current.outcome, coalesce(current.reason, '') as reason
        from received_payments m, overdue_payment_outcome(m.trade_no, m.gateway, m.transaction_id, '1 hour') current
        where m.trade_no = any($1)";
    let rows = sqlx::query(query).bind(trades).fetch_all(&stage.world.pool).await;

    let mut records = HashMap::new();
    for row in rows.unwrap() {
        let record = Record {
            gateway: row.get("gateway"),
            outcome: row.get("outcome"),
            reason: row.get("reason"),
        };
        records.insert(row.get("trade_no"), record);
    }
    records
}

fn is_expected(intervention: Intervention, is_second: bool, record: &Record) -> bool {
    let outcome = record.outcome.as_str();
    let with_reason = (outcome, record.reason.as_str());

    match intervention {
        Intervention::RefundKept(_) if is_second => with_reason == ("operator", "kept_payment_changed"),
        Intervention::RefundKept(_) => outcome == "applied",
        // WeChat Pay does not report how much was refunded.
        Intervention::RefundMissed(_) if record.gateway == "wechat" => {
            with_reason == ("operator", "refunded_at_gateway")
        }
        Intervention::RefundMissed(Extent::Whole) => with_reason == ("left_to_shop", "returned_by_shop"),
        // Alipay's responses do not show a partial refund, so only the cancellation changes the advice.
        Intervention::RefundMissed(Extent::Part) => outcome == "operator" && record.reason != "missed_by_shop",
        Intervention::AcceptMissed => matches!(outcome, "applied" | "left_to_shop"),
        Intervention::ResolveMissed => outcome == "left_to_shop",
    }
}

/// Describes each kind of intervention that has not occurred.
pub(crate) fn missing(sales: &[Sale]) -> Vec<String> {
    INTERVENTIONS
        .into_iter()
        .filter(|kind| sales.iter().all(|sale| sale.intervention != Some(*kind)))
        .map(|kind| format!("no sale has the intervention {kind:?}"))
        .collect()
}
