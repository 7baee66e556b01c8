//! Steps after a committed change, which return warnings about the order's trades.

use std::slice::from_ref;
use std::time::Duration;

use helpdesk::TradeWarning;
use order::OrderId;
use store::orders::{Actor, ItemReply, PostgresStore};
use support::boxed;

use crate::deadlines::Deadlines;
use crate::error::ChangeError;

/// Time for which an extension waits for gateways to report its trades.
const QUERY_WAIT: Duration = Duration::from_secs(2);

impl Deadlines {
    /// Returns the warnings for an extended order.
    #[boxed]
    pub async fn finish_extension(&self, id: &OrderId) -> Result<Vec<TradeWarning>, ChangeError> {
        let mut warnings = Vec::new();

        let store = PostgresStore::new(self.helpdesk.client.clone());
        if let Some(ItemReply::Done(mut order)) = store.load(from_ref(id), None).await?.items.remove(id) {
            if let Some(checker) = &self.checker {
                checker.refresh_trades(id, &mut order, QUERY_WAIT).await;
            }
            warnings = TradeWarning::for_extension(&order.facts.payments, order.facts.deadline);
        }

        let joint = self.joint_warning(id, TradeWarning::ExtendedTogether).await?;
        if let (Some(TradeWarning::ExtendedTogether(_)), Some(checker)) = (&joint, &self.checker) {
            // The sync moves the other copies' deadlines. If it fails, the next one does.
            let _ = checker.sync(id).await;
        }

        warnings.extend(joint);
        Ok(warnings)
    }

    /// Settles an order that was made due, and returns the warnings. After `wait`, the close continues in the
    /// background. The caller must load the order to see the result.
    #[boxed]
    pub async fn finish_close(
        &self,
        id: &OrderId,
        by: Actor,
        wait: Duration,
    ) -> Result<Vec<TradeWarning>, ChangeError> {
        let warning = self.close_warning(id).await?;

        if let Some(checker) = &self.checker {
            checker.passive().settle_if_due(id, Some(by), wait).await;
        }
        Ok(Vec::from_iter(warning))
    }

    /// Returns a warning if closing the order concerns other orders.
    pub async fn close_warning(&self, id: &OrderId) -> Result<Option<TradeWarning>, ChangeError> {
        self.joint_warning(id, TradeWarning::ClosesTogether).await
    }

    /// Returns a warning if other pending orders share a trade with this one. Only a shop file's orders also share
    /// their deadline.
    async fn joint_warning(
        &self,
        id: &OrderId,
        for_shop_file: fn(Vec<String>) -> TradeWarning,
    ) -> Result<Option<TradeWarning>, ChangeError> {
        let others: Vec<String> = sqlx::query_scalar(include_str!("joint_orders.sql"))
            .bind(id.as_str())
            .fetch_all(&mut *self.pool.get().await?)
            .await?;

        let warning = if self.has_shop_file() {
            for_shop_file
        } else {
            TradeWarning::SharedTrade
        };
        Ok((!others.is_empty()).then(|| warning(others)))
    }
}
