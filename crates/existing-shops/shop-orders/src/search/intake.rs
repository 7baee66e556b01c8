//! Stores the orders that any part of the search has found.

use std::collections::HashMap;
use std::sync::Arc;

use connector::{Connector, FoundOrder, FoundOrders};
use order::{Deadline, Money, OrderId, OrderStatus, Prepay};
use shop_types::{PaymentAttempt, ShopOrder};
use store::StoreError;
use store::orders::remote::{ShopRechecks, ShopSearch};
use store::orders::{ItemReply, TimeoutRecords as _, sync_apart};
use store::watch::WatchLog;
use time::OffsetDateTime;
use tokio::sync::Notify;

use super::trade_numbers::TradeNumbers;
use crate::RemoteStore;
use crate::tables::{Deadlines, Source, pending_orders};

/// `Intake` copies the orders that the search has found in the shop's tables into Overdue's table, and arms them.
/// During a dry run it writes them into its record instead.
pub(super) struct Intake {
    pub(super) connector: Arc<dyn Connector>,
    pub(super) deadlines: Deadlines,
    pub(super) trades: TradeNumbers,
    pub(super) store: RemoteStore,
    /// Stored state of the search in Overdue's database, through which new orders are also inserted.
    pub(super) search: ShopSearch,
    pub(super) rechecks: ShopRechecks,
    /// Wakes the loop of `rechecks.rs`.
    pub(super) has_rechecks: Arc<Notify>,
    /// During a dry run: its log, and the time from which deadlines get a timeout; orders that were due earlier get
    /// none. `None` means that the deployment closes orders.
    pub(super) watch: Option<(WatchLog, OffsetDateTime)>,
}

/// Maximum number of orders that one transaction records.
const PART_ORDERS_MAX: usize = 2048;

impl Intake {
    /// Copies new pending orders into Overdue's table with their timeouts, reloads known ones that have changed, and
    /// stores `position`, at which the search continues.
    ///
    /// Unknown orders that were due before `old_before` are *old*: they wait for an operator's decision, and are not
    /// copied. Returns the deadlines of these old orders.
    pub(super) async fn ingest(
        &self,
        found: &FoundOrders,
        source: Source,
        old_before: Option<OffsetDateTime>,
        position: Option<&str>,
    ) -> Result<Vec<Deadline>, StoreError> {
        let FoundOrders {
            waiting, not_waiting, ..
        } = found;
        let checked = self.deadlines.of_found(found, source).await?;

        if let Some((log, arm_from)) = &self.watch {
            let new = log
                .record_found(&pending_orders(found, &checked), not_waiting, Some(*arm_from))
                .await?;
            if position.is_some() {
                self.search.record(&[], position).await?;
            }

            self.trades.remember_new(&new).await;
            return Ok(Vec::new());
        }

        let ids: Vec<&OrderId> = waiting.iter().map(|order| &order.id).chain(not_waiting).collect();
        let known = if ids.is_empty() {
            HashMap::new()
        } else {
            self.search.known(&ids).await?
        };

        // Orders that do not wait may have open trades or surplus payments, and no later query would find them again.
        // Their loads are therefore scheduled before the position moves. A poll by ID returns a known ID if the shop
        // has reused it.
        let is_new = |id: &&OrderId| matches!(source, Source::NewIds(_)) || !known.contains_key(id);
        let to_load: Vec<&OrderId> = not_waiting.iter().filter(is_new).collect();
        if !to_load.is_empty() {
            self.rechecks.add(&to_load).await?;
            self.has_rechecks.notify_one();
        }

        let mut changed = Vec::new();
        let mut new = Vec::new();
        let mut old_deadlines = Vec::new();
        let mut unpaid_again = Vec::new();

        for order @ FoundOrder { id, terms } in waiting {
            // `claimed` is the deadline in the shop's row, and `deadline` is corrected for a possibly wrong time zone.
            let deadline = checked.get(id).map(|checked| checked.deadline);
            let claimed = terms.as_ref().map(|terms| terms.times.deadline);
            let is_never_due = deadline.is_some_and(Deadline::is_never);
            let is_old = !is_never_due && claimed.zip(old_before).is_some_and(|(claimed, at)| claimed.is_past(at));

            match known.get(id) {
                // An old order waits for an operator, unless it only looks old because its row is backdated.
                None if is_old && !checked[id].is_backdated => old_deadlines.extend(claimed),
                None => new.push(first_copy(order, deadline)),
                // The copy is up to date.
                Some((OrderStatus::Pending, stored)) if deadline.is_none_or(|deadline| deadline == *stored) => {}
                Some((OrderStatus::Paid, _)) => unpaid_again.push(id.clone()),
                Some(_) => changed.push(id.clone()),
            }
        }

        // The position is stored with the last part, so that no order is skipped if the process dies before. The orders
        // of one poll usually fit into that part, and need one transaction.
        let (earlier, last) = new.split_at(new.len().saturating_sub(PART_ORDERS_MAX));
        for part in earlier.chunks(PART_ORDERS_MAX) {
            self.search.record(part, None).await?;
        }
        if !last.is_empty() || position.is_some() {
            self.search.record(last, position).await?;
        }

        let not_due: Vec<OrderId> = new
            .into_iter()
            .filter(|order| !order.deadline.is_past(found.now))
            .map(|order| order.id)
            .collect();
        self.trades.remember_new(&not_due).await;

        self.sync(&changed).await?;
        self.sync_or_park(&unpaid_again).await?;
        Ok(old_deadlines)
    }

    /// Syncs orders that have no timeout, and requests parking for those that need an operator.
    async fn sync_or_park(&self, ids: &[OrderId]) -> Result<(), StoreError> {
        let mut loaded = sync_apart(&self.store, ids).await?;
        loaded.retain(|_, reply| matches!(reply, ItemReply::Rejected(_)));

        let rejected: Vec<OrderId> = loaded.into_keys().collect();
        self.store.request_parking(&rejected).await
    }

    /// Syncs orders that have changed at the shop, which updates Overdue's copy and arms their timeouts. An order whose
    /// sync fails is skipped. It still differs from its copy, so the search finds it again.
    pub(super) async fn sync(&self, ids: &[OrderId]) -> Result<(), StoreError> {
        sync_apart(&self.store, ids).await.map(drop)
    }
}

/// Returns Overdue's copy of a newly found order. `TradeNumbers` adds its trades.
fn first_copy(FoundOrder { id, terms }: &FoundOrder, deadline: Option<Deadline>) -> ShopOrder {
    // `terms` is `None` if the shop's row is invalid. The order then gets placeholder values and is due immediately, so
    // that the worker loads it and reports the mistake to an operator.
    let created_at = terms
        .as_ref()
        .map_or_else(OffsetDateTime::now_utc, |terms| terms.times.created_at);
    let amount = terms.as_ref().map_or_else(Money::unknown, |terms| terms.amount.clone());

    let attempt = PaymentAttempt {
        prepay: Prepay::None,
        ..PaymentAttempt::without_gateway(id)
    };

    ShopOrder {
        created_at: Some(created_at),
        attempts: vec![attempt],
        ..ShopOrder::pending(id.clone(), deadline.unwrap_or(Deadline::at(created_at)), amount)
    }
}
