//! Selection of a day's payments and refunds from the ledger.

use time::macros::offset;
use time::{Date, OffsetDateTime};

use crate::{Gateway, InjectedFault, Ledger, RefundEntry, TradeEntry};

/// Payment or refund in a statement.
pub(super) struct Row {
    pub(super) at: OffsetDateTime,
    pub(super) trade_no: String,
    pub(super) trade: TradeEntry,
    /// Refund with its number. `None` makes the row that of the payment.
    pub(super) refund: Option<(String, RefundEntry)>,
}

impl Row {
    /// Returns the amount of the payment, or 0 in the row of a refund.
    pub(super) fn paid_minor(&self) -> i64 {
        if self.refund.is_none() {
            self.trade.amount_minor
        } else {
            0
        }
    }

    /// Returns the amount of the refund, or 0 in the row of a payment.
    pub(super) fn refunded_minor(&self) -> i64 {
        self.refund.as_ref().map_or(0, |(_, refund)| refund.amount_minor)
    }

    /// Returns the gateway's fee of 0.6%, which is negative for a refund.
    pub(super) fn fee_minor(&self) -> i64 {
        (settled(self.paid_minor()) - settled(self.refunded_minor())) * 6 / 1000
    }
}

/// Returns the day whose statements include this time. Days end at midnight in Beijing.
#[must_use]
pub fn statement_day(at: OffsetDateTime) -> Date {
    at.to_offset(offset!(+8)).date()
}

/// Returns the rows of one gateway and day, sorted by time.
pub(super) fn of_day(ledger: &Ledger, gateway: Gateway, day: Date) -> Vec<Row> {
    let entries = ledger.entries();
    let mut rows = Vec::new();

    let mut add = |trade_no: &str, refund: Option<(&str, &RefundEntry)>| {
        let trade = &entries.trades[trade_no];
        let (number, at) = refund.map_or((trade_no, trade.paid_at), |(no, refund)| (no, Some(refund.accepted_at)));
        let is_listed = trade.gateway == gateway && trade.was_paid() && !entries.omitted.contains(number);

        if let Some(at) = at.filter(|at| is_listed && statement_day(*at) == day) {
            rows.push(Row {
                at,
                trade_no: own_number(trade_no).to_owned(),
                trade: trade.clone(),
                refund: refund.map(|(no, refund)| (no.to_owned(), refund.clone())),
            });
        }
    };

    for (trade_no, trade) in &entries.trades {
        add(trade_no, None);

        for (index, refund) in trade.manual_refunds.iter().enumerate() {
            let refund_no = format!("{}M{index}", trade.transaction_id.as_deref().unwrap_or_default());
            add(trade_no, Some((&refund_no, refund)));
        }
    }
    for (refund_no, refund) in &entries.refunds {
        add(&refund.trade_no, Some((refund_no, refund)));
    }

    rows.sort_by_key(|row| row.at);
    rows
}

/// Returns a trade's number without the prefix of its combined payment.
fn own_number(trade_no: &str) -> &str {
    let parts = trade_no.strip_prefix("combined:").and_then(|rest| rest.split_once(':'));
    parts.map_or(trade_no, |(_, number)| number)
}

/// Returns the part of an amount that a voucher of the merchant covers, so that clients fail if they compare the
/// settled amount.
pub(super) fn voucher(amount_minor: i64) -> i64 {
    amount_minor / 10
}

/// Returns an amount without its voucher.
pub(super) fn settled(amount_minor: i64) -> i64 {
    amount_minor - voucher(amount_minor)
}

/// Joins the parts of a file, with the planned defects.
pub(super) fn join(head: String, mut lines: Vec<String>, summary: String, faults: &[InjectedFault]) -> String {
    let is_truncated = faults.contains(&InjectedFault::Truncated);
    if is_truncated || faults.contains(&InjectedFault::WrongSummary) {
        lines.pop();
    }

    lines.insert(0, head);
    if !is_truncated {
        lines.push(summary);
    }

    (lines.join("\n") + "\n").replace('\n', "\r\n")
}
