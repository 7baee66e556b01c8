//! Values that several formats derive from the report.

use order::Money;

use crate::{Item, Subject};

/// Returns the name of an enum's variant.
pub(super) fn code(variant: impl Into<&'static str>) -> &'static str {
    variant.into()
}

pub(super) fn money(minor: i64, currency: &str) -> Money {
    Money {
        minor,
        currency: currency.to_owned(),
    }
}

pub(super) fn transaction_id(item: &Item) -> Option<&str> {
    match &item.subject {
        Subject::Payment { transaction_id, .. } => Some(transaction_id),
        Subject::Order(_) | Subject::Refund(_) => None,
    }
}

pub(super) fn refund_no(item: &Item) -> Option<&str> {
    match &item.subject {
        Subject::Refund(refund_no) => Some(refund_no),
        Subject::Payment { .. } | Subject::Order(_) => None,
    }
}
