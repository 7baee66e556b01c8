//! An order as the shop's tables or service report it.

use order::{Deadline, Money, OrderId};
use time::OffsetDateTime;

use crate::payments::{PaymentAttempt, Trade};
use crate::shop_status::ShopStatus;

/// Order that a shop owns.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ShopOrder {
    /// ID of the order.
    pub id: OrderId,
    /// Status of the order.
    pub status: ShopStatus,
    /// Payment deadline as the shop states it for this order alone.
    pub stated_deadline: Deadline,
    /// Payment deadline in effect. It is later than the stated one if the order shares a trade with a later order, or
    /// if Overdue protects the customer's time to pay.
    pub deadline: Deadline,
    /// Time of creation, if the shop reports it.
    pub created_at: Option<OffsetDateTime>,
    /// Amount to be paid.
    pub amount: Money,
    /// Payments that have started.
    pub attempts: Vec<PaymentAttempt>,
    /// Version that a close must repeat. Orders that close together share it.
    pub revision: Revision,
    /// Facts that only a table has. A service leaves the defaults.
    pub row: RowFacts,
    /// Conclusions from Overdue's own records. Connectors and services leave the defaults.
    pub safeguards: Safeguards,
}

impl ShopOrder {
    /// Returns a pending order about which nothing else is known.
    #[must_use]
    pub fn pending(id: OrderId, deadline: Deadline, amount: Money) -> Self {
        Self {
            id,
            status: ShopStatus::Pending,
            stated_deadline: deadline,
            deadline,
            created_at: None,
            amount,
            attempts: Vec::new(),
            revision: Revision::default(),
            row: RowFacts::default(),
            safeguards: Safeguards::default(),
        }
    }

    /// Returns the trades of the attempts.
    pub fn trades(&self) -> impl Iterator<Item = &Trade> {
        self.attempts.iter().map(|attempt| &attempt.trade)
    }

    /// Returns the times that the order's row states.
    #[must_use]
    pub fn times(&self) -> OrderTimes {
        OrderTimes {
            created_at: self.created_at.unwrap_or(OrderTimes::undated().created_at),
            repeated_at: self.row.repeated_at,
            deadline: self.stated_deadline,
        }
    }

    /// Returns true if another task has extended the deadline of Overdue's copy to `stored` since this order was read.
    #[must_use]
    pub fn is_outdated(&self, stored: Deadline) -> bool {
        self.safeguards
            .previous_deadline
            .is_some_and(|previous| stored > previous.max(self.deadline))
    }
}

/// Opaque version of an order, by which a close detects a change since the lookup. The default matches no order.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Revision(pub String);

/// Facts from which Overdue interprets a row of the shop's table.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct RowFacts {
    /// True if the file's close may have produced this row. For a paid row and a close by hook, it means that the
    /// order is also cancelled.
    pub may_be_closed: bool,
    /// True if the row meets `paid`, but also has the status of a cancelled order.
    pub is_paid_and_cancelled: bool,
    /// True if a trade of the order also belongs to an unclassified order.
    pub is_linked_to_unclassified: bool,
    /// See [`OrderTimes::repeated_at`].
    pub repeated_at: Option<OffsetDateTime>,
}

/// Limits that protect the customer's time to pay.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Safeguards {
    /// Deadline of Overdue's copy when the order was read. A copy that has been extended since keeps its deadline.
    pub previous_deadline: Option<Deadline>,
    /// Time before which the trades of an order that does not wait must not be closed, because it or another order of
    /// these trades is unclassified.
    pub trades_open_until: Option<Deadline>,
    /// True if the order waits, and a pause keeps it open.
    pub is_paused: bool,
}

/// Times of an order according to its row.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct OrderTimes {
    /// Time of creation.
    pub created_at: OffsetDateTime,
    /// Second occurrence of the same local time, if clocks were put back after `created_at`.
    pub repeated_at: Option<OffsetDateTime>,
    /// Payment deadline: counted from `created_at`, or the value of a column.
    pub deadline: Deadline,
}

impl OrderTimes {
    /// Returns the times of a row that does not wait and has no deadline, such as a cart.
    #[must_use]
    pub fn undated() -> Self {
        Self {
            created_at: OffsetDateTime::UNIX_EPOCH,
            repeated_at: None,
            deadline: Deadline::NEVER,
        }
    }

    /// Returns true if the deadline is not after the creation, which only a column for deadlines can claim.
    #[must_use]
    pub fn is_due_at_creation(self) -> bool {
        self.deadline.is_past(self.created_at)
    }

    /// Returns the time of creation, unless the row is undated.
    #[must_use]
    pub fn creation(self) -> Option<OffsetDateTime> {
        (self != Self::undated()).then_some(self.created_at)
    }
}
