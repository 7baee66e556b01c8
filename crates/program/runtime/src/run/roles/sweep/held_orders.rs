//! Logs a shop's long-overdue orders that are on hold. They are only known once the sweep has listed them.

use std::time::Duration;

use database::Client;
use periodic::{LoopName, Next, Periodic, Progress, Schedule, Warning};
use store::StoreError;
use support::finding::Finding;

/// The pause between two counts grows by `PAUSE_MIN` each time, up to `PAUSE_MAX`.
const PAUSE_MIN: Duration = Duration::from_secs(1);
const PAUSE_MAX: Duration = Duration::from_secs(30);

/// Logs the number of orders on hold whenever it or the advice changes, while this process leads the sweep.
pub(super) struct HeldOrders {
    client: Client,
    reported: Option<Finding>,
    pause: Duration,
}

impl HeldOrders {
    pub(super) fn new(client: Client) -> Self {
        Self {
            client,
            reported: None,
            pause: PAUSE_MIN,
        }
    }
}

impl Periodic for HeldOrders {
    type Error = StoreError;

    fn schedule(&self) -> Schedule {
        Schedule::new(LoopName::HeldOrders, PAUSE_MIN)
            .on_leader()
            .pause_first()
            .retry_after(PAUSE_MAX)
    }

    async fn round(&mut self, _: &Progress) -> Result<Next, StoreError> {
        if let Some(finding) = store::check::held_orders_finding(&self.client).await?
            && self.reported.as_ref() != Some(&finding)
        {
            tracing::warn!(advice = finding.advice, "{}: {}", finding.object, finding.problem);
            self.reported = Some(finding);
        }

        self.pause = PAUSE_MAX.min(self.pause + PAUSE_MIN);
        Ok(Next::After(self.pause))
    }

    /// Logs nothing, because other loops report a database that does not respond.
    fn warn(_: &StoreError, _: Warning) {}
}
