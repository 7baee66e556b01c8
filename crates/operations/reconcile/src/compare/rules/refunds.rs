//! Finds refunds of Overdue's that the gateway lacks.

use gateway_statements::Row;
use support::both;

use crate::compare::coverage::{Coverage, Rows};
use crate::compare::group::{Group, OwnRefund, RefundEvidence, refund_no};
use crate::inputs::{RecordedRefund, Subject};
use crate::report::{Certainty, Item, ItemKind};

pub(super) fn judge(group: &Group, coverage: &Coverage) -> impl Iterator<Item = Item> {
    group
        .own_refunds
        .iter()
        .filter(|refund| is_unlisted(&refund.record, &group.refunds, coverage))
        .filter_map(|refund| item(refund, coverage))
}

/// Returns true if a refund may have been requested in the covered time, but has no row. Refunds of the whole amount
/// under other numbers count too, because staff may complete a failed refund by hand.
pub(crate) fn is_unlisted(refund: &RecordedRefund, rows: &[Row], coverage: &Coverage) -> bool {
    let is_covered = |time| coverage.includes(&refund.gateway, Rows::Refunds, time);
    let of_payment = rows.iter().filter(|row| row.transaction_id == refund.transaction_id);
    let listed_minor = of_payment.map(|row| row.amount.minor).fold(0, i64::saturating_add);

    (is_covered(refund.requested.since) || is_covered(refund.requested.until))
        && listed_minor < refund.amount.minor
        && !rows.iter().any(|row| refund_no(row) == Some(&refund.refund_no))
}

fn item(refund: &OwnRefund, coverage: &Coverage) -> Option<Item> {
    let RecordedRefund {
        refund_no,
        gateway,
        trade_no,
        amount,
        requested,
        ..
    } = &refund.record;
    let must_be_listed = coverage.must_list(gateway, Rows::Refunds, *requested);

    let (certainty, remark) = match refund.evidence {
        Some(RefundEvidence::Missing) => (Certainty::Confirmed, None),
        Some(RefundEvidence::Found) if must_be_listed => (
            Certainty::NotVerified,
            Some(both!(
                "a query finds the refund, but the statement lacks it",
                "查询到了这笔退款，但账单中没有"
            )),
        ),
        Some(RefundEvidence::Found | RefundEvidence::Replaced) => return None,
        Some(RefundEvidence::Unclear) => (
            Certainty::NotVerified,
            Some(both!(
                "a query does not show whether all the money has gone back",
                "查询结果未显示是否已全额退回"
            )),
        ),
        None if must_be_listed => (Certainty::Statement, None),
        None => (
            Certainty::NotVerified,
            Some(both!(
                "it may be in the statement of another day",
                "可能在另一天的账单中"
            )),
        ),
    };

    let subject = Subject::Refund(refund_no.clone());
    Some(Item {
        certainty,
        remark,
        orders: refund.order.iter().cloned().collect(),
        ..Item::new(
            ItemKind::RefundMissing,
            subject,
            (gateway, trade_no),
            requested.since,
            amount,
        )
    })
}
