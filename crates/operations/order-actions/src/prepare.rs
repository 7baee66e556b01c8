//! Checks before a change, and the sync of a shop file's order.

use std::time::Duration;

use helpdesk::{ActionError, Delay, ShopAccess, Situation};
use order::{Deadline, OrderId};
use shop::OrderError;
use shop_types::ShopStatus;
use store::mode::Mode;
use support::boxed;
use worker::CheckError;

use crate::deadlines::Deadlines;
use crate::error::ChangeError;

/// Number of comparisons of a copy that a worker is to sync, and the pause between them.
const COMPARISONS_MAX: u32 = 10;
const COMPARISON_PAUSE: Duration = Duration::from_millis(300);

impl Deadlines {
    /// Fails if no order can be changed, because an order service has them or a dry run is in progress.
    pub fn check_deployment(&self) -> Result<(), ChangeError> {
        match (&self.helpdesk.shop, self.mode) {
            (ShopAccess::Service(_), _) => Err(ActionError::OrdersInShop.into()),
            (_, Mode::Watching) => Err(ActionError::DryRun.into()),
            (_, Mode::Closing) => Ok(()),
        }
    }

    /// Checks the deployment, and syncs an order of a shop file. Fails if such an order is on hold or not pending.
    #[boxed]
    pub async fn prepare(&self, id: &OrderId) -> Result<(), ChangeError> {
        self.check_deployment()?;
        if !self.has_shop_file() {
            return Ok(());
        }
        let Some(checker) = &self.checker else {
            return self.sync_through_worker(id).await;
        };

        match checker.sync(id).await? {
            Some(ShopStatus::Pending) => Ok(()),
            Some(status) => Err(ActionError::NotPending(status.as_str().to_owned()).into()),
            None => Err(ActionError::OnHold.into()),
        }
    }

    /// Passes an outdated copy to a worker, because the console's database role cannot write copies.
    async fn sync_through_worker(&self, id: &OrderId) -> Result<(), ChangeError> {
        if self.has_current_copy(id).await? {
            return Ok(());
        }

        let now = database::read_clock(&mut *self.pool.get().await?).await?;
        outbox::arm(&mut *self.pool.get().await?, id, Deadline::at(now)).await?;

        for _ in 0..COMPARISONS_MAX {
            tokio::time::sleep(COMPARISON_PAUSE).await;
            if self.has_current_copy(id).await? {
                return Ok(());
            }
        }
        Err(ActionError::NotSynced.into())
    }

    /// Compares the copy with the shop's row. Fails if that row does not allow a change.
    async fn has_current_copy(&self, id: &OrderId) -> Result<bool, ChangeError> {
        let state = self.helpdesk.order_state(id).await?;
        if let Some(stale) = state.stale {
            return Err(CheckError::Busy(id.clone(), stale.error).into());
        }
        if !state.order.exists() {
            return Err(CheckError::UnknownOrder(id.clone()).into());
        }
        if !state.order.is_pending() {
            return Err(ActionError::NotPending(<&str>::from(state.order.standing).to_owned()).into());
        }
        if matches!(state.situation, Situation::Overdue(Delay::Held)) {
            return Err(ActionError::OnHold.into());
        }

        let copy = match shop::show(&mut *self.pool.get().await?, id).await {
            Err(OrderError::Unknown(_)) => return Ok(false),
            copy => copy?,
        };
        let deadline = Some(copy.payment_deadline).filter(|at| !Deadline::at(*at).is_never());
        Ok(copy.status == "pending" && deadline == state.order.deadline)
    }
}
