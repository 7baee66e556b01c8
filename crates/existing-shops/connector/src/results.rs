//! Results of looking up, closing and paying one order. A shop's tables and its service return the same types.

use std::time::Duration;

use shop_types::{ShopOrder, ShopView};
use time::OffsetDateTime;

/// Result of looking up an order.
pub type Lookup = Result<ShopOrder, OrderError>;

/// Result of closing an order.
pub type CloseResult = Result<Closed, OrderError>;

/// Result of reporting a payment to the shop.
pub type PayResult = Result<ShopView, OrderError>;

/// Close that this request has made, or an earlier one with the same idempotency key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Closed {
    /// Time of the close, if the shop reports it.
    pub at: Option<OffsetDateTime>,
}

/// Failure for one order of a call. Nothing was changed, unless the error [is uncertain](Self::is_uncertain).
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum OrderError {
    /// The shop has no such order.
    #[error("the order does not exist")]
    NotFound,
    /// The order has changed since it was looked up.
    #[error("the order has changed")]
    Changed,
    /// A lock or another order is in the way. The order is parked if that lasts.
    #[error("{0}")]
    Blocked(String),
    /// The shop cannot handle the order now. It is retried without a limit.
    #[error("{0}")]
    Later(String),
    /// The shop's hook must not be called for the order before this time has passed.
    #[error("the next call of the shop's hook is not due yet")]
    Postponed(Duration),
    /// The shop's record of the order has a mistake, which an operator must correct.
    #[error("{0}")]
    Invalid(String),
    /// The shop rejects the close or payment permanently.
    #[error("{0}")]
    Rejected(String),
    /// The response omits the order, or violates the contract.
    #[error("{0}")]
    Malformed(String),
    /// The request with this order got no response.
    #[error("the shop has not responded")]
    NoResponse,
    /// A call of the shop's hook may still change the order.
    #[error("a call of the shop's hook may still be running")]
    Unfinished,
    /// The batch has ended before the order's turn.
    #[error("the orders before it took too long")]
    Skipped,
}

impl OrderError {
    /// Returns true if the request may have taken effect.
    #[must_use]
    pub fn is_uncertain(&self) -> bool {
        matches!(self, Self::Malformed(_) | Self::NoResponse | Self::Unfinished)
    }
}
