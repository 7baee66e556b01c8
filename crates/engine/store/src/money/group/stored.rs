//! Reads a group from the JSON of `load_groups.sql`.

use serde::{Deserialize, Deserializer};

use super::{Group, GroupOrder, GroupPayment, Notice};
use crate::StoreError;
use crate::money::OperatorReason;
use crate::orders::{CurrentOrder, PaidWith};

#[derive(Deserialize)]
struct StoredGroup {
    is_in_shop_table: bool,
    orders: Vec<StoredOrder>,
    payments: Vec<GroupPayment>,
    notices: Vec<Notice>,
}

#[derive(Deserialize)]
struct StoredOrder {
    id: String,
    amount_minor: Option<i64>,
    currency: Option<String>,
    status: Option<String>,
    stored_name: Option<String>,
    shop_paid_with: Option<String>,
    has_ended_before: bool,
    has_unqueried_trade: bool,
}

pub(super) fn parse_group(json: &str) -> Result<Group, StoreError> {
    let stored: StoredGroup =
        serde_json::from_str(json).map_err(|error| StoreError::Rejected(format!("a group cannot be read: {error}")))?;

    let order = |order: StoredOrder| GroupOrder {
        state: match (order.status.as_deref(), order.shop_paid_with) {
            (None, _) => CurrentOrder::Missing,
            (Some("pending"), _) => CurrentOrder::Pending,
            (Some("closed" | "cancelled"), _) => CurrentOrder::Ended,
            (Some("paid"), Some(number)) => CurrentOrder::Paid(PaidWith::Number(number)),
            (Some("paid"), None) if stored.is_in_shop_table => CurrentOrder::Paid(PaidWith::Unnamed),
            (Some("paid"), None) => CurrentOrder::Paid(PaidWith::Stored),
            (Some(_), _) => CurrentOrder::Unclassified,
        },
        id: order.id,
        amount_minor: order.amount_minor.unwrap_or_default(),
        currency: order.currency.unwrap_or_default(),
        stored_name: order.stored_name,
        has_ended_before: order.has_ended_before,
        has_unqueried_trade: order.has_unqueried_trade,
    };

    Ok(Group {
        orders: stored.orders.into_iter().map(order).collect(),
        payments: stored.payments,
        notices: stored.notices,
    })
}

/// Reads the code of a reason. Refunds and newer versions store other codes too.
pub(super) fn reason<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<OperatorReason>, D::Error> {
    let code = Option::<String>::deserialize(deserializer)?;
    Ok(code.and_then(|code| code.parse().ok()))
}
