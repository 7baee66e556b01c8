//! Part of the search that reads orders which do not wait. No timeout covers them, so `shop_rechecks` has their
//! schedule.
//!
//! - A new order is synced until that succeeds.
//! - An unclassified order is synced until the shop classifies it.
//! - A closed order is tested for a payment that the shop has written over the close.
//! - An order that has ended is tested for a new trade, because a page that was still open may begin a payment.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use connector::ErrorKind;
use order::OrderId;
use periodic::{LoopName, Next, Periodic, Progress, Schedule, Warning};
use shop_types::ShopStatus;
use store::StoreError;
use store::orders::remote::ShopRecheck;
use store::orders::{ItemReply, sync_apart};

use super::hook_review::review_hook_calls;
use super::{OrderSearch, RETRY_EVERY, warn_of_interruption};
use crate::tables::store_error;

/// Number of orders that are checked at a time.
const ORDERS_MAX: usize = 512;

/// Time between two queries for due orders.
const POLL_EVERY: Duration = Duration::from_secs(5);

/// Time after the end of an order during which its trades are read again.
const TRADES_FOR: Duration = Duration::from_hours(1);

/// Pause after a full page, as a multiple of its duration. It limits the load on both databases.
const PAUSE_FACTOR: u32 = 4;

/// Loop that rechecks the orders that are due.
pub(super) struct Rechecks<'a>(pub(super) &'a OrderSearch);

impl Periodic for Rechecks<'_> {
    type Error = StoreError;

    fn schedule(&self) -> Schedule {
        Schedule::new(LoopName::Rechecks, POLL_EVERY)
            .on_leader()
            .retry_after(RETRY_EVERY)
    }

    async fn round(&mut self, _: &Progress) -> Result<Next, StoreError> {
        // A failure of the reports must not block the rechecks.
        let reported = self.0.report_overtaken_closes().await;
        let reviewed = review_hook_calls(&*self.0.intake.connector, &self.0.hook_calls).await;

        let started = Instant::now();
        let next = match self.0.recheck_page().await? {
            ORDERS_MAX => Next::After(POLL_EVERY.min(started.elapsed() * PAUSE_FACTOR)),
            _ => Next::ScheduledOr(Arc::clone(&self.0.intake.has_rechecks)),
        };
        reported.and(reviewed).map(|()| next)
    }

    fn warn(error: &StoreError, warning: Warning) {
        warn_of_interruption(error, warning);
    }
}

impl OrderSearch {
    async fn report_overtaken_closes(&self) -> Result<(), StoreError> {
        if self.intake.connector.profile().shop_returns_stock {
            return self.trade_closes.clear().await;
        }

        for order in self.trade_closes.find_overtaken().await? {
            tracing::warn!(%order, "the shop ended an order while Overdue was closing its trade; check its stock");
        }
        Ok(())
    }

    /// Rechecks the orders that have been due for the longest time, and returns their number.
    async fn recheck_page(&self) -> Result<usize, StoreError> {
        let rechecks = &self.intake.rechecks;
        let has_trades = self.intake.connector.profile().has_trades;
        let trades_for = if has_trades { TRADES_FOR } else { Duration::ZERO };
        rechecks.add_closes(has_trades, ORDERS_MAX).await?;

        let mut due = rechecks.due(ORDERS_MAX, trades_for).await?;
        if due.is_empty() {
            return Ok(0);
        }

        self.mark_paid_for_load(&mut due).await?;
        self.mark_new_trades_for_load(&mut due).await?;
        self.sync_marked(&mut due).await?;
        rechecks.reschedule(&due, trades_for).await?;
        Ok(due.len())
    }

    /// Tests the closed orders with one query, so that only the paid ones among them need a load.
    async fn mark_paid_for_load(&self, due: &mut [ShopRecheck]) -> Result<(), StoreError> {
        let closed: Vec<OrderId> = due
            .iter()
            .filter(|recheck| recheck.is_closed && !recheck.needs_load)
            .map(|recheck| recheck.id.clone())
            .collect();
        if closed.is_empty() {
            return Ok(());
        }

        let paid: HashSet<OrderId> = match self.intake.connector.paid_among(&closed).await {
            Ok(paid) => paid.into_iter().collect(),
            // A single row may cause this, and the sync isolates it.
            Err(error) if error.kind == ErrorKind::Rejected => closed.into_iter().collect(),
            Err(error) => return Err(store_error(error)),
        };

        for recheck in due {
            recheck.needs_load |= paid.contains(&recheck.id);
        }
        Ok(())
    }

    /// Reads the trades of orders that have ended lately with one query, and marks the orders that have a new one.
    async fn mark_new_trades_for_load(&self, due: &mut [ShopRecheck]) -> Result<(), StoreError> {
        let mut recent: HashMap<OrderId, &mut ShopRecheck> = due
            .iter_mut()
            .filter(|recheck| recheck.trade_nos.is_some() && !recheck.needs_load)
            .map(|recheck| (recheck.id.clone(), recheck))
            .collect();
        if recent.is_empty() {
            return Ok(());
        }

        let connector = &self.intake.connector;
        let trades = match connector.trades(&Vec::from_iter(recent.keys().cloned())).await {
            Ok(trades) => trades,
            // A single row may cause this, and the sync isolates it.
            Err(error) if error.kind == ErrorKind::Rejected => {
                recent.values_mut().for_each(|recheck| recheck.needs_load = true);
                return Ok(());
            }
            Err(error) => return Err(store_error(error)),
        };

        for (id, trade) in trades.iter().filter(|(_, trade)| connector.profile().queries(trade)) {
            if let Some(recheck) = recent.get_mut(id) {
                recheck.needs_load |= !recheck.trade_nos.iter().flatten().any(|known| *known == trade.trade_no);
            }
        }
        Ok(())
    }

    /// Syncs the orders that need it, which updates their copies. Those that need another load keep their mark.
    async fn sync_marked(&self, due: &mut [ShopRecheck]) -> Result<(), StoreError> {
        let marked: Vec<&mut ShopRecheck> = due.iter_mut().filter(|recheck| recheck.needs_load).collect();
        let ids: Vec<OrderId> = marked.iter().map(|recheck| recheck.id.clone()).collect();
        let loaded = sync_apart(&self.intake.store, &ids).await?;

        let mut paid = Vec::new();
        for ShopRecheck { id, needs_load, .. } in marked {
            match loaded.get(id) {
                Some(ItemReply::Done(order)) => {
                    *needs_load = order.is_unclassified;
                    if order.shop_status() == ShopStatus::Paid {
                        paid.push(&*id);
                    }
                }
                Some(ItemReply::Unknown) => *needs_load = false,
                // An invalid row is usually a cart without an amount.
                Some(_) => {}
                None => {
                    if let Some(more) = self.warnings.lets_through("recheck") {
                        tracing::warn!(order = %id, more, "an order of the shop cannot be read now; it is retried");
                    }
                }
            }
        }

        for order in self.intake.rechecks.report_paid_after_close(&paid).await? {
            tracing::error!(%order, "an order is marked as paid, but its close has returned its stock");
        }
        Ok(())
    }
}
