//! Translates what the shop has reported about an order into the replies of an order store. An invalid response is
//! `Locked`, so that the order is retried and finally parked. `Changed` makes the worker load the order again.

use std::time::Duration;

use connector::{NoVerdict, Outcome};
use order::OrderId;
use store::{CloseRequest, ItemReply, RemoteOrder};

use crate::backend::{LoadResult, ReportedOrder};

/// Delay before an order is handled again if the service has responded for others, but not for this one.
pub(crate) const NO_RESPONSE_DELAY: Duration = Duration::from_secs(1);

/// Delay before an order is handled again if the service cannot report or settle it now. There is no limit to the
/// number of attempts.
pub(crate) const RETRY_LATER_DELAY: Duration = Duration::from_secs(15);

/// Returns Overdue's copy of an order.
pub(crate) fn remote_order(id: &OrderId, order: &ReportedOrder) -> RemoteOrder {
    RemoteOrder {
        id: id.clone(),
        status: order.status.order_status(),
        deadline: order.deadline,
        previous_deadline: order.previous_deadline,
        amount: order.amount.clone(),
        created_at: order.created_at,
        payments: order.payments.clone(),
    }
}

/// Returns the request that records the close of an order as the shop has reported it.
pub(crate) fn close_request(id: &OrderId, order: &ReportedOrder) -> CloseRequest {
    CloseRequest {
        id: id.clone(),
        deadline: order.deadline,
        revision: Some(order.revision.clone()),
        payments: Vec::new(),
        recheck: None,
    }
}

/// Returns the reply for an order that was loaded without a usable state.
#[must_use]
pub fn reply_to_load<T>(verdict: Option<Result<LoadResult, NoVerdict>>) -> ItemReply<T> {
    match verdict {
        Some(Ok(LoadResult::Unknown)) => ItemReply::Unknown,
        Some(Ok(LoadResult::Later(_))) => ItemReply::Later(RETRY_LATER_DELAY),
        Some(Ok(LoadResult::Locked(reason))) => ItemReply::Locked(reason),
        Some(Ok(LoadResult::Unusable(reason))) => ItemReply::Rejected(reason),
        Some(Ok(LoadResult::Order(_))) => ItemReply::Changed,
        Some(Err(reason)) => no_verdict(&reason),
        None => missing_reply(),
    }
}

/// Returns the reply for a result of a close or a payment. Callers handle the successes that they expect beforehand;
/// any other success becomes `Changed`, so that the order is loaded again.
pub(crate) fn reply_to<T>(verdict: &Result<Outcome, NoVerdict>) -> ItemReply<T> {
    match verdict {
        Err(reason) => no_verdict(reason),
        Ok(Outcome::Unknown) => ItemReply::Unknown,
        Ok(Outcome::Locked(reason)) if reason.is_empty() => {
            ItemReply::Locked("the shop has locked the order".to_owned())
        }
        Ok(Outcome::Locked(reason)) => ItemReply::Locked(reason.clone()),
        Ok(Outcome::Rejected(reason)) => ItemReply::Rejected(format!("the shop rejected the request: {reason}")),
        Ok(Outcome::RetryLater(_)) => ItemReply::Later(RETRY_LATER_DELAY),
        Ok(Outcome::Changed | Outcome::Done(_) | Outcome::Late | Outcome::AlreadyPaid | Outcome::Observed(_)) => {
            ItemReply::Changed
        }
    }
}

/// Returns the reply for the result of a close.
pub(crate) fn reply_to_close<T>(verdict: Option<&Result<Outcome, NoVerdict>>) -> ItemReply<T> {
    match verdict {
        Some(Ok(Outcome::Late | Outcome::AlreadyPaid)) => {
            ItemReply::Locked("the shop returned the result of a payment for a close".to_owned())
        }
        Some(verdict) => reply_to(verdict),
        None => missing_reply(),
    }
}

fn no_verdict<T>(reason: &NoVerdict) -> ItemReply<T> {
    match reason {
        NoVerdict::Malformed(reason) => ItemReply::Locked(reason.clone()),
        NoVerdict::NoResponse => ItemReply::Later(NO_RESPONSE_DELAY),
    }
}

/// Returns the reply for an order that is missing from a response.
pub(crate) fn missing_reply<T>() -> ItemReply<T> {
    ItemReply::Locked("the order is missing from the response of the shop's service".to_owned())
}
