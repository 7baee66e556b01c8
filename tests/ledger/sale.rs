//! The record of an order from its customer's view.

use crate::shop_code::Order;

/// Start of the numbers of orders with an [`Intervention`]. The shop file leaves their missed payments to the staff.
pub(crate) const STAFF_PREFIX: &str = "9999";

/// An order and its history, as the customer saw it.
#[derive(Debug)]
pub(crate) struct Sale {
    pub(crate) order: Order,
    /// False if the shop has not confirmed an edit.
    pub(crate) has_certain_lines: bool,
    pub(crate) payment: Payment,
    pub(crate) action: Action,
    /// True if the customer has cancelled the order before paying it.
    pub(crate) has_cancelled_first: bool,
    pub(crate) detour: Option<Detour>,
    pub(crate) intervention: Option<Intervention>,
}

/// Whether and when the payment was started.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Payment {
    None,
    /// Started with the order, so the trade exists at the gateway before the deadline.
    Early,
    /// Started at any time, possibly while the order closes.
    Late,
    /// The shop's commit was not confirmed, so no trade was opened.
    Unconfirmed,
}

/// Last action of a customer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Action {
    Nothing,
    Cancelled,
    /// The shop has not confirmed the cancellation.
    CancelUnconfirmed,
    /// Paid, and the gateway notified the shop.
    Paid,
    /// Paid, but the gateway's notification was lost.
    PaidUnrecorded,
}

/// Status that an order has for longer than its time to pay, before it waits again or is paid.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Detour {
    /// The order begins in an unknown status.
    Draft,
    /// The waiting order gets an unknown status.
    Hold,
    /// As `Hold`, and the customer pays meanwhile.
    Voucher,
    /// The order closes, and staff reopen it.
    Reopened,
    /// The customer chooses a bank transfer with a week to pay, and then a card.
    ChangedMethod,
}

/// Action of the shop's staff on a payment. A missed payment is one whose notification the shop has not received.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Intervention {
    /// Staff refund the payment of a paid order. If the shop allows a second payment, the customer then makes it.
    RefundKept(Extent),
    /// Staff refund a missed payment that waits for an operator, and cancel the order.
    RefundMissed(Extent),
    /// Staff accept a missed payment, and record it in the shop.
    AcceptMissed,
    /// Staff resolve the entry of a missed payment, cancel the order, and keep the money.
    ResolveMissed,
}

/// Share of a payment that staff refund.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Extent {
    Whole,
    Part,
}

impl Sale {
    pub(crate) fn new(order: Order) -> Self {
        Self {
            order,
            has_certain_lines: true,
            payment: Payment::None,
            action: Action::Nothing,
            has_cancelled_first: false,
            detour: None,
            intervention: None,
        }
    }
}
