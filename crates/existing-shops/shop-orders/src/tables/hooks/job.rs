//! The work for one order, or for orders that share their trades.

use std::time::{Duration, Instant};

use connector::{HookAction, OrderError};
use order::{Deadline, OrderId};
use shop_types::{Revision, ShopOrder, ShopStatus};
use store::orders::remote::{HookClaim, LastCall};
use time::OffsetDateTime;

use crate::tables::reading::Orders;

/// Orders that get the same action. They are claimed together and called one after another, because the shop's function
/// for one of them may change the others too.
pub(super) struct Job {
    /// Waiting orders. The first one is called next.
    pub(super) ids: Vec<OrderId>,
    pub(super) action: HookAction,
    /// Revision that the orders of a close must still have.
    pub(super) revision: Option<Revision>,
    /// Start of the last call, if that has failed.
    pub(super) failed_at: Option<Instant>,
    /// Last call for the first order, if it has not succeeded.
    pub(super) last: Option<LastCall>,
    /// True if an operator has requested the job, so that it does not wait for the pause after a failure.
    pub(super) is_urgent: bool,
}

/// Job whose orders are claimed, and were then found waiting.
pub(super) struct ClaimedJob {
    pub(super) job: Job,
    /// Claims in the sequence of `job.ids`.
    pub(super) claims: Vec<HookClaim>,
    /// Orders as they were before the call.
    pub(super) before: Vec<ShopOrder>,
}

/// Result for one order. An order has none if the batch has ended before its turn.
#[derive(Debug, Clone)]
pub(super) enum HookOutcome {
    /// The order had the requested status at this time of the shop's database.
    Done(OffsetDateTime),
    /// The order has changed in another way.
    Changed,
    /// A call may still change the order.
    Unfinished,
    /// Like `Unfinished`, for a call so old that its order is read less often.
    Stalled,
    /// The hook has requested another call after this time.
    Postponed(Duration),
    /// The hook has postponed the order for too long. The string describes that.
    PostponedTooLong(String),
    /// The next call is due after this time, because the last one has failed for this reason.
    Paused(Duration, String),
    /// The hook fails for this reason, possibly for all orders.
    HookFailed(String),
    /// The call has failed again for this reason, although other orders have succeeded in between.
    OrderFailed(String),
}

impl Job {
    pub(super) fn new(mut ids: Vec<OrderId>, action: HookAction, revision: Option<Revision>) -> Self {
        ids.sort_unstable();
        Self {
            ids,
            action,
            revision,
            failed_at: None,
            last: None,
            is_urgent: false,
        }
    }

    /// Returns the deadline of a close.
    pub(super) fn deadline(&self) -> Option<Deadline> {
        match self.action {
            HookAction::Close(deadline, _) => Some(deadline),
            HookAction::Pay(..) => None,
        }
    }

    /// Returns the last call if this job repeats it. The counts start over with another action or deadline.
    pub(super) fn previous(&self) -> Option<&LastCall> {
        self.last.as_ref().filter(|last| last.deadline == self.deadline())
    }

    /// Returns the status that the hook must produce.
    pub(super) fn target(&self) -> ShopStatus {
        match self.action {
            HookAction::Close(..) => ShopStatus::Closed,
            HookAction::Pay(..) => ShopStatus::Paid,
        }
    }

    /// Returns true if all orders still wait, with the revision of a close.
    pub(super) fn is_current(&self, orders: &Orders) -> bool {
        self.ids.iter().all(|id| {
            let current = valid(orders, id).map(|order| &order.revision);
            status_of(orders, id) == Some(ShopStatus::Pending)
                && self.revision.as_ref().is_none_or(|revision| current == Some(revision))
        })
    }
}

impl ClaimedJob {
    /// Returns true if the order of a close still waits, but has another revision than before the call.
    pub(super) fn has_changed(&self, orders: &Orders) -> bool {
        let order = valid(orders, &self.job.ids[0]).filter(|order| order.status == ShopStatus::Pending);
        let revisions = order.map(|order| &order.revision).zip(self.job.revision.as_ref());

        revisions.is_some_and(|(after, before)| after != before)
    }

    /// Returns the job for the orders that still wait after a successful call, or `None` if a close must start over
    /// because they have changed.
    pub(super) fn continuation(&self, waiting: &[OrderId], orders: &Orders) -> Option<Job> {
        let job = Job::new(waiting.to_vec(), self.job.action.clone(), None);
        if self.job.revision.is_none() {
            return Some(job);
        }

        let is_as_expected = |before: &ShopOrder| {
            valid(orders, &before.id).is_some_and(|after| match after.status {
                ShopStatus::Pending => {
                    after.deadline <= before.deadline
                        && after.amount == before.amount
                        && after.attempts == before.attempts
                }
                status => status == ShopStatus::Closed,
            })
        };

        // A revision lists the waiting orders, so the call itself has changed it.
        let revision = Some(valid(orders, waiting.first()?)?.revision.clone());
        self.before
            .iter()
            .all(is_as_expected)
            .then_some(Job { revision, ..job })
    }
}

pub(super) fn valid<'a>(orders: &'a Orders, id: &OrderId) -> Option<&'a ShopOrder> {
    orders.get(id)?.as_ref().ok()
}

/// Returns `None` if the row is missing or invalid. Only a waiting order can be blocked by another one.
pub(super) fn status_of(orders: &Orders, id: &OrderId) -> Option<ShopStatus> {
    match orders.get(id)? {
        Ok(order) => Some(order.status),
        Err(OrderError::Blocked(_)) => Some(ShopStatus::Pending),
        Err(_) => None,
    }
}
