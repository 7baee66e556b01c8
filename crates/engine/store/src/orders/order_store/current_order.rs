//! The state of an order, as it is read before a refund and for the review of an entry.

use shop_types::ShopStatus;

use super::{ItemReply, LoadedOrder};

/// State of an order at its own location.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum CurrentOrder {
    /// The order waits for its payment.
    Pending,
    /// The order is paid.
    Paid(PaidWith),
    /// The order is closed or cancelled.
    Ended,
    /// The order meets no condition of the shop file.
    Unclassified,
    /// There is no such order.
    Missing,
    /// The order cannot be read, for this reason.
    Unreadable(String),
}

/// Payment that a paid order names.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum PaidWith {
    /// The order is not in a shop file's table, so `orders` has its transaction ID, if any.
    Stored,
    /// The shop's table names this trade number or transaction.
    Number(String),
    /// The shop's table names a trade at a gateway that Overdue does not query.
    Unqueried,
    /// The shop's table names no payment.
    Unnamed,
}

impl From<Option<ItemReply<LoadedOrder>>> for CurrentOrder {
    fn from(reply: Option<ItemReply<LoadedOrder>>) -> Self {
        match reply {
            Some(ItemReply::Done(order)) => match order.shop_status() {
                ShopStatus::Pending => Self::Pending,
                ShopStatus::Paid => Self::Paid(PaidWith::Stored),
                ShopStatus::Cancelled | ShopStatus::Closed => Self::Ended,
                ShopStatus::Unclassified => Self::Unclassified,
            },
            Some(ItemReply::Unknown) => Self::Missing,
            Some(ItemReply::Locked(problem) | ItemReply::Rejected(problem)) => Self::Unreadable(problem),
            Some(ItemReply::Changed | ItemReply::Later(_)) | None => Self::Unreadable("it is in use".to_owned()),
        }
    }
}
