//! Reviews a group after each change, and from time to time while it has an open entry, because staff often act in the
//! shop or at the gateway without resolving the entry.

use std::time::Duration;

use futures_util::future::join_all;
use periodic::{LoopName, Next, Periodic, Progress, Schedule, Warning};
use store::StoreError;
use store::money::group::{DueReview, Groups};

use super::gate::MoneyGate;
use crate::gateway::gateways::Gateways;

/// `EntryReview` keeps the entries for an operator current.
pub(super) struct EntryReview<'a> {
    pub(super) groups: Groups,
    pub(super) gate: &'a MoneyGate,
    pub(super) gateways: &'a Gateways,
}

const POLL_EVERY: Duration = Duration::from_secs(2);

/// Open entries per round. The number is small, so that their queries leave most of the rate limit to closes.
const OPEN_MAX: i64 = 8;

/// Changes per round. Further ones follow without a pause.
const CHANGES_MAX: usize = 64;

/// Groups that are reviewed at the same time.
const CONCURRENCY: usize = 4;

impl Periodic for EntryReview<'_> {
    type Error = StoreError;

    fn schedule(&self) -> Schedule {
        Schedule::new(LoopName::EntryReview, POLL_EVERY).jittered()
    }

    async fn round(&mut self, progress: &Progress) -> Result<Next, StoreError> {
        let gateways = self.gateways.names();
        let due = self.groups.claim_reviews(&gateways, OPEN_MAX, CHANGES_MAX).await?;
        if due.is_empty() {
            return Ok(Next::Idle);
        }

        // One failing group must not block the others.
        let mut result = Ok(());
        for reviews in due.chunks(CONCURRENCY) {
            for outcome in join_all(reviews.iter().map(|review| self.review(review))).await {
                result = result.and(outcome.inspect(|()| progress.step()));
            }
        }

        result.map(|()| match due.iter().map(|review| review.changes.len()).sum() {
            CHANGES_MAX => Next::After(Duration::ZERO),
            _ => Next::Scheduled,
        })
    }

    fn warn(error: &StoreError, warning: Warning) {
        tracing::warn!(%error, more = warning.more, "entries for an operator cannot be reviewed");
    }
}

impl EntryReview<'_> {
    async fn review(&self, review: &DueReview) -> Result<(), StoreError> {
        if self.gate.review(&review.order_id).await? {
            self.groups.finish_review(review).await?;
        }
        Ok(())
    }
}
