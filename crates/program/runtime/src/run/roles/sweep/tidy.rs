//! Work of the leader of the sweep: corrects the stock of orders that the shop's own SQL has deleted or reopened, and
//! deletes old rows.

use std::time::Duration;

use database::Client;
use periodic::{LoopName, Next, Periodic, Progress, Schedule, Warning};
use reconcile::StatementDays;
use store::StoreError;
use store::monitoring::{OperatorActions, Processes};
use store::orders::order_checks::OrderChecks;

/// Interval between searches for orders that the shop's own SQL has deleted or reopened, and whose stock is to be
/// settled.
const SETTLE_INTERVAL: Duration = Duration::from_secs(1);

/// The pause after a search is at least this many times its duration, because adding up the stock of a million pending
/// orders is slow, and must not keep the database busy.
const REST_FACTOR: u32 = 20;

/// Interval between deletions of old rows.
const TIDY_INTERVAL: Duration = Duration::from_mins(1);

/// Pause between two deletions, for other users of the database.
const PAUSE: Duration = Duration::from_millis(50);

/// Loop that corrects the stock.
pub(super) struct StockRepairs(pub(super) Client);

impl Periodic for StockRepairs {
    type Error = StoreError;

    fn schedule(&self) -> Schedule {
        Schedule::new(LoopName::StockRepairs, SETTLE_INTERVAL)
            .on_leader()
            .pause_first()
            .rest_factor(REST_FACTOR)
    }

    async fn round(&mut self, _: &Progress) -> Result<Next, StoreError> {
        store::orders::stock_repairs::settle_reopened_stock(&self.0).await?;
        store::orders::stock_repairs::return_freed_stock(&self.0).await?;
        Ok(Next::Scheduled)
    }

    fn warn(error: &StoreError, warning: Warning) {
        tracing::warn!(%error, more = warning.more, "cannot settle the stock of orders that were changed by SQL");
    }
}

/// Loop that deletes old heartbeats, operators' actions, notes about orders without reserved stock, entries of the step
/// log, checks of orders, and results of reconciliations.
pub(super) struct Tidy(pub(super) Client);

impl Periodic for Tidy {
    type Error = StoreError;

    fn schedule(&self) -> Schedule {
        Schedule::new(LoopName::Tidy, TIDY_INTERVAL).on_leader().pause_first()
    }

    async fn round(&mut self, progress: &Progress) -> Result<Next, StoreError> {
        let client = &self.0;

        // If the clocks of process and database differ, recent rows could seem old. The sweep then gives up the lead.
        if store::check::clock_difference(client).await?.is_some() {
            return Ok(Next::Standby);
        }

        Processes::new(client.clone()).tidy().await?;
        OperatorActions::new(client.clone()).tidy().await?;
        store::orders::stock_repairs::tidy_unreserved_orders(client).await?;

        while store::monitoring::delete_old_steps(client).await? {
            progress.rest(PAUSE).await;
        }
        while StatementDays::new(client.clone()).delete_old().await? {
            progress.rest(PAUSE).await;
        }
        while OrderChecks::new(client.clone()).delete_old().await? {
            progress.rest(PAUSE).await;
        }
        Ok(Next::Scheduled)
    }

    fn warn(error: &StoreError, warning: Warning) {
        tracing::warn!(%error, more = warning.more, "cannot delete old rows");
    }
}
