use std::fmt;

use crate::{BadOrderId, BadTimerId, OrderId, TimeoutKind, TimerId};

/// ID of the order or timer that a timeout belongs to.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum TimeoutId {
    /// An order.
    Order(OrderId),
    /// A timer.
    Timer(TimerId),
}

/// Reason why a string is not a valid ID for its kind of timeout.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum BadTimeoutId {
    /// The string is not an order ID.
    #[error(transparent)]
    Order(#[from] BadOrderId),
    /// The string is not a timer's name.
    #[error(transparent)]
    Timer(#[from] BadTimerId),
}

impl TimeoutId {
    /// Parses the ID in a timeout of this kind.
    ///
    /// # Errors
    /// [`BadTimeoutId`] names the rule that `text` breaks.
    pub fn parse(kind: TimeoutKind, text: &str) -> Result<Self, BadTimeoutId> {
        Ok(match kind {
            TimeoutKind::Payment | TimeoutKind::Gateway => Self::Order(OrderId::new(text)?),
            TimeoutKind::Timer => Self::Timer(text.parse()?),
        })
    }

    /// Returns the ID as text.
    #[must_use]
    pub fn as_str(&self) -> &str {
        match self {
            Self::Order(id) => id.as_str(),
            Self::Timer(id) => id.as_str(),
        }
    }

    /// Returns the kind of timeout that fires at the deadline: `payment` for an order, `timer` for a timer.
    #[must_use]
    pub fn due_kind(&self) -> TimeoutKind {
        match self {
            Self::Order(_) => TimeoutKind::Payment,
            Self::Timer(_) => TimeoutKind::Timer,
        }
    }

    /// Returns the order ID, or `None` for a timer.
    #[must_use]
    pub fn order(&self) -> Option<&OrderId> {
        match self {
            Self::Order(id) => Some(id),
            Self::Timer(_) => None,
        }
    }

    /// Returns the timer's name, or `None` for an order.
    #[must_use]
    pub fn timer(&self) -> Option<&TimerId> {
        match self {
            Self::Order(_) => None,
            Self::Timer(id) => Some(id),
        }
    }
}

impl From<OrderId> for TimeoutId {
    fn from(id: OrderId) -> Self {
        Self::Order(id)
    }
}

impl From<TimerId> for TimeoutId {
    fn from(id: TimerId) -> Self {
        Self::Timer(id)
    }
}

impl fmt::Display for TimeoutId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl fmt::Debug for TimeoutId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}
