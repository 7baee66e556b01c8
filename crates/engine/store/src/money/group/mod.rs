//! A *group* is the orders and payments that are connected through trades. Its rules do no I/O:
//!
//! - `balance` states what must hold for the money of a group.
//! - `gate` checks a refund or an operator's decision before it takes effect.
//! - `review` derives the entries for an operator.
//!
//! [`Groups`] loads a group from Overdue's records. Workers then replace the states of its orders and the funds of its
//! payments with those that the shop and the gateways report.
//!
//! `worker/src/money/gate.rs` does that before each request for a refund, and before an operator's decision, which
//! waits in `payment_decisions` until a process can query the gateway. The transaction of each change adds a row to
//! `group_reviews`, from which `worker/src/money/entry_review.rs` derives the entries. The audit and an order's page
//! check the balance from Overdue's records alone.
//!
//! Marking an order as paid needs no further query, so it is guarded under the lock instead: by the decision table, and
//! for a remote order also by `withheld_payments.sql`, before the shop is told.

mod balance;
mod gate;
mod groups;
mod payment;
mod review;
mod stored;

pub use self::balance::Difference;
pub use self::gate::{Clearance, Decision, Shown};
pub(crate) use self::groups::unbalanced_orders;
pub use self::groups::{DueReview, Groups};
pub use self::payment::{Entry, Funds, GroupPayment, Notice, Refund, RefundOrigin, Row, RowState};
pub use self::review::GroupChange;
use crate::orders::{CurrentOrder, PaidWith};

/// Orders and payments that are connected through trades.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct Group {
    /// Orders, including those that an entry names and that do not exist.
    pub orders: Vec<GroupOrder>,
    /// Payments, the oldest first.
    pub payments: Vec<GroupPayment>,
    /// Entries that concern an order, and hold no money.
    pub notices: Vec<Notice>,
}

/// Order of a group.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct GroupOrder {
    /// ID of the order.
    pub id: String,
    /// Amount in the smallest unit of the currency.
    pub amount_minor: i64,
    /// Currency code.
    pub currency: String,
    /// State at the order's own location.
    pub state: CurrentOrder,
    /// Transaction in `orders`, unless Overdue has only inferred it for a shop's table.
    pub stored_name: Option<String>,
    /// True if the order was closed at some time, or was paid after a cancellation. Its stock has then been released.
    pub has_ended_before: bool,
    /// True if the order has a trade whose query is still to come.
    pub has_unqueried_trade: bool,
}

impl Group {
    /// Returns the payment that has the refund or entry with this number.
    #[must_use]
    pub fn payment_with(&self, number: &str) -> Option<&GroupPayment> {
        let has_row = |payment: &&GroupPayment| payment.rows().any(|row| row.number == number);
        self.payments.iter().find(has_row)
    }

    fn order(&self, id: &str) -> Option<&GroupOrder> {
        self.orders.iter().find(|order| order.id == id)
    }

    fn orders_of<'a>(&'a self, payment: &'a GroupPayment) -> impl Iterator<Item = &'a GroupOrder> {
        self.orders.iter().filter(|order| payment.orders.contains(&order.id))
    }

    /// Returns the payments of an order, without those that probably belong to another order or system.
    fn payments_of<'a>(&'a self, order: &'a GroupOrder) -> impl Iterator<Item = &'a GroupPayment> {
        let is_own = |payment: &&GroupPayment| payment.orders.contains(&order.id) && !payment.is_foreign();
        self.payments.iter().filter(is_own)
    }

    /// Returns true if the order names a payment that no gateway has reported, such as cash.
    fn is_paid_outside(&self, order: &GroupOrder) -> bool {
        order.state == CurrentOrder::Paid(PaidWith::Unqueried)
            || (order.name().is_some() && !self.payments.iter().any(|payment| order.names(payment)))
    }
}

impl GroupOrder {
    fn is_paid(&self) -> bool {
        matches!(self.state, CurrentOrder::Paid(_))
    }

    fn is_open(&self) -> bool {
        matches!(self.state, CurrentOrder::Pending | CurrentOrder::Unclassified)
    }

    /// Returns the number of the payment that the order names as its own.
    fn name(&self) -> Option<&str> {
        match &self.state {
            CurrentOrder::Paid(PaidWith::Number(number)) => Some(number),
            CurrentOrder::Paid(PaidWith::Stored | PaidWith::Unnamed) => self.stored_name.as_deref(),
            _ => None,
        }
    }

    fn names(&self, payment: &GroupPayment) -> bool {
        self.name().is_some_and(|name| payment.has_number(name))
    }
}

#[cfg(test)]
mod tests;
