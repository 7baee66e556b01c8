//! A payment of a group, with its rows in the table `refunds`.

use serde::Deserialize;
use shop_types::GatewayName;

use crate::money::OperatorReason;

/// Payment that a gateway has reported. It has one state and one remaining amount for all its orders.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Deserialize)]
pub struct GroupPayment {
    /// Name of the gateway, with the suffix of a replaced account.
    pub gateway: String,
    /// Number of the trade at the gateway.
    pub trade_no: String,
    /// Transaction, if the gateway has reported it.
    pub transaction_id: Option<String>,
    /// IDs that a shop may store instead of the transaction.
    pub other_ids: Vec<String>,
    /// Paid amount in the smallest unit of the currency, if the gateway has reported it.
    pub amount_minor: Option<i64>,
    /// Currency of the amount.
    pub currency: Option<String>,
    /// IDs of its orders.
    pub orders: Vec<String>,
    /// IDs of those orders that cannot close because of it.
    pub blocked_orders: Vec<String>,
    /// False while the decision table has yet to decide about it.
    pub is_decided: bool,
    /// True from the time when an operator resolves its entry or refund until the next review.
    pub is_newly_resolved: bool,
    /// True if any process can query its gateway.
    pub is_queryable: bool,
    /// Refunded part according to notifications.
    pub refunded_minor: i64,
    /// State of its money.
    pub funds: Funds,
    /// Its open entry, or else the last one.
    pub entry: Option<Entry>,
    /// Overdue's refund.
    pub refund: Option<Refund>,
}

/// State of a payment's money at its gateway.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Funds {
    /// Nothing was refunded.
    #[default]
    Intact,
    /// All of it was refunded.
    Returned,
    /// Some of it was refunded, and this is the rest. Without a reported amount, nothing may be left.
    Reduced(Option<i64>),
    /// The gateway reports this problem, such as a dispute.
    Contested(String),
    /// No process queries the gateway, so the money counts as intact.
    Unqueried,
    /// The gateway has responded without this payment, as described. Another query would not change that.
    Unreported(String),
    /// The gateway has not responded, for this reason.
    Unknown(String),
}

/// Part that all rows of `refunds` have.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Deserialize)]
pub struct Row {
    /// Number of the row.
    pub number: String,
    /// Order under which it is stored.
    pub order_id: String,
    /// Time of its last change, by which a concurrent change is detected.
    pub revision: String,
    /// State of the row.
    pub state: RowState,
    /// Reason why it needs an operator, or why it last did.
    #[serde(deserialize_with = "super::stored::reason")]
    pub reason: Option<OperatorReason>,
    /// Stored description of the problem.
    pub problem: Option<String>,
}

/// State of a row, or the way in which it has ended.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RowState {
    /// An operator must decide.
    #[default]
    #[serde(rename = "needs_person")]
    Open,
    /// The gateway has not accepted the refund yet.
    Requested,
    /// The gateway has accepted the refund.
    #[serde(rename = "processing", alias = "succeeded")]
    Sent,
    /// The payment is its order's.
    Accepted,
    /// The entry has become a refund.
    Returned,
    /// A later decision has replaced it, or its reason has ended.
    Matched,
    /// It was settled outside Overdue.
    #[serde(other)]
    Resolved,
}

/// Entry of a payment.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Deserialize)]
pub struct Entry {
    /// Common part.
    pub row: Row,
    /// Reason for which it was created.
    #[serde(deserialize_with = "super::stored::reason")]
    pub first_reason: Option<OperatorReason>,
    /// State of the money as operators see it.
    pub known_funds: Funds,
    /// True if it is accepted, and stays open until the shop records the payment.
    pub awaits_shop: bool,
    /// True if it is accepted, and a worker is about to pass the payment to the shop.
    pub is_passing: bool,
    /// True if Overdue has accepted it without an operator, because the order had no other payment.
    pub is_kept_by_overdue: bool,
    /// True if it had ended before the upgrade that introduced groups.
    pub predates_groups: bool,
}

/// Refund of a payment by Overdue.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Deserialize)]
pub struct Refund {
    /// Common part.
    pub row: Row,
    /// Decision that has created it.
    pub origin: RefundOrigin,
    /// Hold in spite of which an operator has requested it.
    #[serde(deserialize_with = "super::stored::reason")]
    pub overridden_hold: Option<OperatorReason>,
    /// True if it came to an operator by failing, and not by a hold.
    pub has_failed: bool,
    /// True if the payment was waiting for an operator when the decision table decided about it again.
    pub replaces_entry: bool,
}

/// Decision that has created a refund.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RefundOrigin {
    /// The order had ended.
    #[default]
    Late,
    /// The order had another payment.
    SecondPayment,
    /// An operator returned the payment of an order that was marked as paid.
    Operator,
    /// An operator returned the payment of an unpaid order.
    OperatorWhileUnpaid,
}

/// Entry about an order.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Deserialize)]
pub struct Notice {
    /// Common part.
    pub row: Row,
    /// Reason for which it was created.
    #[serde(deserialize_with = "super::stored::reason")]
    pub first_reason: Option<OperatorReason>,
    /// Payment that has caused it, if any.
    pub transaction_id: Option<String>,
}

/// State of a payment in Overdue's records.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Standing {
    Deciding,
    /// It has paid its orders, or is left to the shop, without an operator.
    Ordinary,
    Listed,
    Accepted,
    Resolved,
    /// Its refund has yet to pass the gate.
    Refunding,
    /// Its refund has reached the gateway, or staff have paid the customer back after that had failed.
    Refunded,
}

impl GroupPayment {
    /// Returns its row that needs an operator, if any.
    #[must_use]
    pub fn open_row(&self) -> Option<&Row> {
        self.rows().find(|row| row.state == RowState::Open)
    }

    /// Returns true if the gateway has Overdue's refund, so that a query would show nothing new.
    #[must_use]
    pub fn is_refunded(&self) -> bool {
        self.standing() == Standing::Refunded
    }

    /// Returns its refund, and then its entry.
    pub(super) fn rows(&self) -> impl Iterator<Item = &Row> {
        let refund = self.refund.iter().map(|refund| &refund.row);
        refund.chain(self.entry.iter().map(|entry| &entry.row))
    }

    pub(super) fn standing(&self) -> Standing {
        let Some(row) = self.open_row().or(self.rows().next()) else {
            return if self.is_decided {
                Standing::Ordinary
            } else {
                Standing::Deciding
            };
        };

        match (row.state, row.reason) {
            (RowState::Open, _) => Standing::Listed,
            (RowState::Requested, _) => Standing::Refunding,
            (RowState::Accepted, _) => Standing::Accepted,
            (RowState::Matched, _) => Standing::Ordinary,
            (RowState::Sent | RowState::Returned, _)
            | (RowState::Resolved, Some(OperatorReason::RefundFailed | OperatorReason::RefundReversed)) => {
                Standing::Refunded
            }
            (RowState::Resolved, _) => Standing::Resolved,
        }
    }

    /// Returns true if it may belong to another order or system, and no operator has accepted it.
    pub(super) fn is_foreign(&self) -> bool {
        use OperatorReason::{OlderThanOrder, SharedTransaction, UnknownOrder};

        self.entry.as_ref().is_some_and(|entry| {
            matches!(
                entry.first_reason,
                Some(OlderThanOrder | SharedTransaction | UnknownOrder)
            ) && entry.row.state != RowState::Accepted
        })
    }

    /// Returns true if two accounts have reported one transaction.
    pub(super) fn is_copy_of(&self, other: &Self) -> bool {
        self.transaction_id.is_some()
            && self.transaction_id == other.transaction_id
            && GatewayName(&self.gateway).is_sibling(&other.gateway)
    }

    pub(super) fn has_number(&self, number: &str) -> bool {
        let mut numbers = self.other_ids.iter().chain(&self.transaction_id);
        self.trade_no == number || numbers.any(|own| own == number)
    }
}

impl Funds {
    /// Returns true if more was refunded than `known` shows.
    pub(super) fn is_less_than(&self, known: &Self) -> bool {
        match (self.rest(), known.rest()) {
            (Some(rest), Some(known)) => rest.is_some_and(|rest| known.is_none_or(|known| rest < known)),
            (rest, _) => rest.is_some(),
        }
    }

    /// Returns the amount that is left, as far as it is known, if anything was refunded.
    pub(super) fn rest(&self) -> Option<Option<i64>> {
        match self {
            Self::Returned => Some(Some(0)),
            Self::Reduced(rest) => Some(*rest),
            _ => None,
        }
    }
}
