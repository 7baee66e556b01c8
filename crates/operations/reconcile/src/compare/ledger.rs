//! Alipay's ledger repeats the refunds of its trade bill, but without their numbers.

use std::collections::{HashMap, HashSet};

use gateway_statements::{Row, RowKind};
use time::Duration;

use super::copies::AccountRow;

/// Time by which the two files may differ about a refund.
const BOOKING_DELAY: Duration = Duration::MINUTE;

/// Assigns a ledger's refunds to the payments of their trades, and drops those of days on which a trade bill lists the
/// trade's refunds.
pub(super) fn merge_refunds(rows: &mut Vec<AccountRow>) {
    let is_refund = |row: &Row| matches!(row.kind, RowKind::Refund { .. });
    if !rows.iter().any(|(row, _)| row.is_from_ledger && is_refund(row)) {
        return;
    }

    let trade = |row: &Row| (row.gateway.clone(), row.trade_no.clone());
    let mut transactions = HashMap::new();
    let mut billed_days = HashSet::new();
    for (row, _) in &*rows {
        if let RowKind::Payment { .. } = row.kind {
            transactions.insert(trade(row), row.transaction_id.clone());
        } else if is_refund(row) && !row.is_from_ledger {
            billed_days.extend([row.at - BOOKING_DELAY, row.at + BOOKING_DELAY].map(|at| (trade(row), at.date())));
        }
    }

    rows.retain_mut(|(row, _)| {
        if !row.is_from_ledger || !is_refund(row) {
            return true;
        }

        // That such an entry has the payment's number at Alipay is not verified, but a trade has only one payment.
        if let Some(id) = transactions.get(&trade(row)) {
            row.transaction_id.clone_from(id);
        }
        !billed_days.contains(&(trade(row), row.at.date()))
    });
}
