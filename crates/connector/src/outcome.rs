//! Results of closing an order or reporting its payment. Order services return the same types.

use std::collections::HashMap;

use order::OrderId;
use time::OffsetDateTime;

use crate::shop_view::ShopView;

/// Result per requested order. Orders that the shop leaves out are missing.
pub type Verdicts<T> = HashMap<OrderId, Result<T, NoVerdict>>;

/// Result of settling an order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Outcome {
    /// The order was closed or paid, by this request or by an earlier one with the same idempotency key. The value is
    /// the time of the change, if the shop reports it.
    Done(Option<OffsetDateTime>),
    /// The order has changed, so nothing was done.
    Changed,
    /// A payment came too late: the order has already been closed or cancelled.
    Late,
    /// A payment came too late: another one has already paid the order.
    AlreadyPaid,
    /// State of the order in the shop's tables after a payment was reported.
    Observed(ShopView),
    /// Nothing was done, because a row is locked. The string has the details.
    Locked(String),
    /// The shop rejects the close or payment permanently, for the given reason.
    Rejected(String),
    /// The order does not exist.
    Unknown,
    /// Nothing was done, for the given reason. A later request may succeed.
    RetryLater(String),
}

/// Reason why there is no result for an order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum NoVerdict {
    /// The shop has described the order in an invalid way.
    Malformed(String),
    /// The call with this order failed while others succeeded. It may or may not have taken effect.
    NoResponse,
}
