//! The parts that only some order stores have.

use std::collections::HashMap;

use async_trait::async_trait;
use order::OrderId;
use trace::TraceParent;

use super::blocker::BlockerLog;
use super::closing::{Actor, ClosedOrder, LoadedOrder};
use super::reply::{Reply, StoreResult};
use super::trade_close::TradeCloseLog;
use crate::StoreError;
use crate::pause::PauseGate;

/// Optional parts of an order store. The default has none.
#[derive(Clone, Copy, Default)]
pub struct StoreCapabilities<'a> {
    /// Close without a sync, if the orders are in Overdue's database.
    pub direct_close: Option<&'a dyn DirectClose>,
    /// Overdue's copies of remote orders, if they get their trades before the deadline.
    pub copies: Option<&'a dyn OrderCopies>,
    /// Lookup of order numbers, if the shop's messages may carry them.
    pub numbers: Option<&'a dyn OrderNumbers>,
    /// Log of attempts to close trades, if the shop may lose stock by ending an order during one.
    pub trade_close_log: Option<&'a dyn TradeCloseLog>,
    /// Log of the orders that could not be settled, during a dry run.
    pub blocker_log: Option<&'a dyn BlockerLog>,
    /// Last check before a trade is closed, unless the store closes nothing.
    pub pause_gate: Option<&'a PauseGate>,
    /// True if a close searches its batch for the failing orders, so that the caller need not bisect it.
    pub isolates_failed_closes: bool,
    /// True if the shop's hook records payments, which needs their payers.
    pub pays_by_hook: bool,
}

/// Close that decides in the database whether an order is due.
#[async_trait]
pub trait DirectClose: Send + Sync {
    /// Closes the given orders that are pending past their deadline and have no payment. The others have no result.
    /// `ids` has each ID once.
    async fn close_due(&self, ids: &[OrderId], by: &Actor, trace: Option<&TraceParent>) -> StoreResult<ClosedOrder>;
}

/// Numbers by which a shop may name its orders in messages, instead of their IDs.
#[async_trait]
pub trait OrderNumbers: Send + Sync {
    /// Returns those of these names that are numbers, each with the orders that have it, or with the reason why these
    /// cannot be found. The other names are IDs. An error means that the shop is unavailable.
    async fn orders_numbered(
        &self,
        names: &[OrderId],
    ) -> Result<HashMap<OrderId, Result<Vec<OrderId>, String>>, StoreError>;
}

/// Overdue's copies of remote orders. They may be outdated, so no change may depend on them alone.
#[async_trait]
pub trait OrderCopies: Send + Sync {
    /// Loads copies without contacting the shop. The reply has the shop's time, and is `None` until that is known.
    async fn load_copies(&self, ids: &[OrderId]) -> Result<Option<Reply<LoadedOrder>>, StoreError>;
}
