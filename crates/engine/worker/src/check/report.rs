//! The result of a check.

use order::{Deadline, OrderId};
use shop_types::ShopStatus;
use store::StoreError;
use store::orders::order_checks::CheckedPayment;

/// State of an order after a check.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CheckReport {
    /// ID of the order.
    pub id: OrderId,
    /// Status at the order's location.
    pub status: ShopStatus,
    /// Payment deadline.
    pub deadline: Deadline,
    /// True if the order is pending past its deadline, and has no time left.
    pub is_overdue: bool,
    /// State of the payment.
    pub payment: CheckedPayment,
    /// True if the check made no query, because another has just made one.
    pub is_throttled: bool,
    pub(super) is_paused: bool,
    pub(super) problem: Option<String>,
    pub(super) read_only: Option<ReadOnly>,
}

/// Reason why a check only reports.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ReadOnly {
    DryRun,
    /// The order was due before Overdue began to close orders.
    OldOrder,
}

/// Reason why a check has no report.
#[derive(Debug, thiserror::Error)]
pub enum CheckError {
    /// The order's location has no such order.
    #[error("order {0} does not exist")]
    UnknownOrder(OrderId),
    /// The order cannot be read now, for this reason.
    #[error("order {0} cannot be read now: {1}")]
    Busy(OrderId, String),
    /// The order is invalid, for this reason.
    #[error("order {0} needs attention: {1}")]
    Invalid(OrderId, String),
    /// Overdue's database or the shop has failed.
    #[error(transparent)]
    Store(#[from] StoreError),
}

impl CheckReport {
    /// Returns false if the payment is unknown, or if the order is still to be closed.
    #[must_use]
    pub fn is_finished(&self) -> bool {
        match self.payment {
            CheckedPayment::Unknown => false,
            CheckedPayment::Unpaid | CheckedPayment::NoTrade => {
                !self.is_overdue || self.is_paused || self.read_only.is_some()
            }
            CheckedPayment::InProgress | CheckedPayment::NotCredited | CheckedPayment::Paid => true,
        }
    }

    /// Returns the result as a sentence for operators.
    #[must_use]
    pub fn detail(&self) -> String {
        let payment = match self.payment {
            CheckedPayment::Paid if self.status == ShopStatus::Paid => "the order is paid",
            CheckedPayment::Paid => "the gateway has received the payment, but the order is not marked as paid yet",
            CheckedPayment::NotCredited => "the gateway has received a payment that does not pay the order",
            CheckedPayment::InProgress => "the payment has started, but is not complete",
            CheckedPayment::Unknown => "the state of the payment is unknown",
            CheckedPayment::Unpaid => "no trade of the order is paid",
            CheckedPayment::NoTrade => "the order has no trade to query",
        };
        let problem = self.problem.as_ref().map(|problem| format!(": {problem}"));

        let outlook = match self.read_only {
            Some(ReadOnly::DryRun) => "; a dry run changes nothing",
            Some(ReadOnly::OldOrder) if self.status == ShopStatus::Pending => {
                "; the order waits for `overdue order close-old`"
            }
            Some(ReadOnly::OldOrder) => "; Overdue leaves orders from before its start to the shop",
            None if self.is_paused => "; closing is paused",
            None if self.is_overdue && !self.is_finished() => "; the order is due, but not closed yet",
            None => "",
        };
        format!("{payment}{}{outlook}", problem.unwrap_or_default())
    }
}
