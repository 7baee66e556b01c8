//! Simulation of WeChat Pay. This file has the rules for trades and refunds that both versions of the API share.

mod attempt;
pub(crate) mod v2;
pub(crate) mod v3;

use crate::message::{Recipient, Subject};
use crate::shared::Shared;
use crate::{InjectedFault, RefundEntry, State, TradeEntry};

/// ID of the customer who pays all trades.
const OPENID: &str = "oSimulatedCustomer";

/// Merchant's request for a refund.
struct RefundRequest<'a> {
    refund_no: &'a str,
    trade_no: &'a str,
    amount_minor: i64,
    reason: &'a str,
    recipient: Option<Recipient>,
}

/// Returns a trade for a query, with these faults applied.
fn queried_trade(state: &Shared, trade_no: &str, faults: &[InjectedFault]) -> Option<TradeEntry> {
    if faults.contains(&InjectedFault::NotExist) {
        return None;
    }

    let trade = state.ledger.trade(trade_no)?;
    if faults.contains(&InjectedFault::StaleRead) {
        return Some(TradeEntry {
            state: State::NotPaid,
            transaction_id: None,
            paid_at: None,
            ..trade
        });
    }
    Some(trade)
}

/// Records a refund, and queues its notification unless the request is repeated. Returns `None` if it is rejected.
fn start_refund(state: &Shared, request: &RefundRequest<'_>, faults: &[InjectedFault]) -> Option<RefundEntry> {
    let RefundRequest {
        refund_no,
        trade_no,
        amount_minor,
        reason,
        ..
    } = *request;
    let status = if faults.contains(&InjectedFault::Abnormal) {
        "ABNORMAL"
    } else {
        "PROCESSING"
    };
    let refund = state
        .ledger
        .refund(refund_no, trade_no, amount_minor, status, reason)
        .ok()?;

    if refund.requests == 1 {
        state
            .ledger
            .notify(Subject::Refund(refund_no.to_owned()), request.recipient.clone());
    }
    Some(refund)
}

fn state_name(trade: &TradeEntry) -> &'static str {
    match trade.state {
        State::NotPaid => "NOTPAY",
        // The gateway does not report how much was refunded.
        State::Paid if trade.returned_minor > 0 => "REFUND",
        State::Paid => "SUCCESS",
        State::Closed => "CLOSED",
        State::Refunded => "REFUND",
    }
}
