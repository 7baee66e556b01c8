//! Translates what the shop has reported about an order into the replies of an order store. An invalid response is
//! `Locked`, so that the order is retried and finally parked. `Changed` makes the worker load the order again.

use std::collections::HashMap;
use std::time::Duration;

use connector::OrderError;
use order::OrderId;
use shop_types::ShopOrder;
use store::orders::{CloseRequest, ItemReply};

/// Delay before an order is handled again if the service has responded for others, but not for this one.
pub(crate) const NO_RESPONSE_DELAY: Duration = Duration::from_secs(1);

/// Delay before an order is handled again if the service cannot report or settle it now. There is no limit to the
/// number of attempts.
const RETRY_LATER_DELAY: Duration = Duration::from_secs(15);

/// Delay before an order is read again while a call of the shop's hook may still change it.
pub(crate) const UNFINISHED_DELAY: Duration = Duration::from_secs(2);

/// Returns the request that records the close of an order as the shop has reported it.
pub(crate) fn close_request(order: &ShopOrder) -> CloseRequest {
    CloseRequest {
        id: order.id.clone(),
        deadline: order.deadline,
        revision: Some(order.revision.clone()),
        payments: Vec::new(),
        recheck: None,
    }
}

/// Takes the result of one order out of a response. An order that is missing counts neither as closed nor as unpaid.
///
/// # Errors
/// The order's own error, or [`OrderError::Malformed`] if it is missing.
pub fn take_result<T>(results: &mut HashMap<OrderId, Result<T, OrderError>>, id: &OrderId) -> Result<T, OrderError> {
    results.remove(id).unwrap_or_else(|| {
        let problem = "the order is missing from the response of the shop's service";
        Err(OrderError::Malformed(problem.to_owned()))
    })
}

/// Returns the reply for an order whose lookup, close or payment has failed.
#[must_use]
pub fn reply_to<T>(error: OrderError) -> ItemReply<T> {
    match error {
        OrderError::NotFound => ItemReply::Unknown,
        OrderError::Changed => ItemReply::Changed,
        OrderError::Blocked(reason) if reason.is_empty() => {
            ItemReply::Locked("the shop has locked the order".to_owned())
        }
        OrderError::Blocked(reason) | OrderError::Malformed(reason) => ItemReply::Locked(reason),
        OrderError::Later(_) => ItemReply::Later(RETRY_LATER_DELAY),
        // The order is read during a long pause too, because the pause may end early.
        OrderError::Postponed(pause) => ItemReply::Later(pause.min(RETRY_LATER_DELAY)),
        OrderError::NoResponse => ItemReply::Later(NO_RESPONSE_DELAY),
        OrderError::Unfinished => ItemReply::Later(UNFINISHED_DELAY),
        OrderError::Skipped => ItemReply::Later(Duration::ZERO),
        OrderError::Invalid(mistake) => ItemReply::Rejected(mistake),
        OrderError::Rejected(reason) => ItemReply::Rejected(format!("the shop rejected the request: {reason}")),
    }
}
