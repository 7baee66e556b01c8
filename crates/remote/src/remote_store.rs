//! The order store for a shop's orders. Orders are loaded here; `closes` and `payments` change them.
//! `reported` are orders as the shop has them, and `copies` as Overdue's table has them.

mod closes;
mod payments;

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use connector::{OrderError, ShopOrder};
use order::OrderId;
use store::{
    Actor, CloseRequest, ClosedOrder, CurrentOrder, EarlyTimeout, ItemReply, LoadedOrder, Mismatch, OrderStore,
    OverduePage, PageRequest, Payment, PaymentOutcome, ReceivedPayment, RemoteOrderTable, Reply, ServerTime,
    ShopStatus, StoreError, StoreResult, TradeCloseLog, TradeNote, UnmatchedPayment,
};
use trace::TraceParent;

use crate::backend::{OrderBackend, ShopReply};
use crate::capabilities::Capabilities;
use crate::identity::separate_new_orders;
use crate::missed_orders::MissedOrders;
use crate::reconcile::Reconciler;
use crate::replies::{close_request, reply_to, take_result};
use crate::unclear_orders::UnclearOrders;

/// Order store for orders that a shop owns. The shop reports the state of an order, and closes it together with its
/// stock. Overdue keeps everything about payments itself, in a row per order in the [`RemoteOrderTable`].
pub struct RemoteStore {
    shop: Arc<dyn OrderBackend>,
    table: RemoteOrderTable,
    capabilities: Capabilities,
    unclear: UnclearOrders,
    missed: MissedOrders,
}

impl RemoteStore {
    /// Creates the order store from the shop and Overdue's table for its orders.
    #[must_use]
    pub fn new(shop: Arc<dyn OrderBackend>, table: RemoteOrderTable) -> Self {
        Self {
            capabilities: shop.capabilities(),
            shop,
            table,
            unclear: UnclearOrders::default(),
            missed: MissedOrders::default(),
        }
    }

    /// Writes the reported orders into Overdue's table, and returns its rows for them, with their payments. `time` is
    /// the shop's time. The `not_found_at` of payments is converted to the shop's clock, because the worker compares it
    /// with that time.
    async fn update_copies(
        &self,
        reported: &HashMap<OrderId, ShopOrder>,
        time: ServerTime,
        gateway: Option<&str>,
    ) -> Result<HashMap<OrderId, LoadedOrder>, StoreError> {
        if reported.is_empty() {
            return Ok(HashMap::new());
        }

        let orders: Vec<ShopOrder> = reported.values().cloned().collect();
        self.table.upsert(&orders).await?;

        let ids: Vec<OrderId> = reported.keys().cloned().collect();
        let copies = self.table.store().load(&ids, gateway).await?;
        let shop_clock_ahead = time.now() - copies.time.now();

        let mut loaded = HashMap::with_capacity(ids.len());
        for (id, item) in copies.items {
            let ItemReply::Done(mut order) = item else { continue };
            for payment in &mut order.facts.payments {
                payment.not_found_at = payment.not_found_at.map(|at| at + shop_clock_ahead);
            }
            loaded.insert(id, order);
        }

        Ok(loaded)
    }

    /// Returns the copy in place of an order that was deleted from the shop's tables, as long as it has trades to
    /// close. A service may report an order as unknown by mistake, so its trades stay open.
    async fn load_deleted(&self, items: &mut HashMap<OrderId, ItemReply<LoadedOrder>>) -> Result<(), StoreError> {
        let unknown: Vec<OrderId> = items
            .iter()
            .filter(|(_, reply)| **reply == ItemReply::Unknown)
            .map(|(id, _)| id.clone())
            .collect();
        if unknown.is_empty() || !self.capabilities.proves_deletion {
            return Ok(());
        }

        for (id, reply) in self.table.store().load(&unknown, None).await?.items {
            let ItemReply::Done(mut order) = reply else { continue };
            if order.shop_status() != ShopStatus::Pending && order.facts.payable().next().is_some() {
                // Without a currency, a payment counts as that of a deleted order.
                for trade in &mut order.facts.payments {
                    trade.amount.currency.clear();
                }
                items.insert(id, ItemReply::Done(order));
            }
        }
        Ok(())
    }

    /// Keeps those orders open whose close would also close an order that needs an operator.
    fn block_groups_of_rejected(
        &self,
        reported: &HashMap<OrderId, ShopOrder>,
        items: &mut HashMap<OrderId, ItemReply<LoadedOrder>>,
    ) {
        let rejected: HashSet<OrderId> = items
            .iter()
            .filter(|(_, reply)| matches!(reply, ItemReply::Rejected(_)))
            .map(|(id, _)| id.clone())
            .collect();
        if rejected.is_empty() {
            return;
        }

        for (id, order) in reported {
            if order.status != ShopStatus::Pending || rejected.contains(id) {
                continue;
            }

            let group = self.shop.with_groups(&[close_request(order)]);
            if let Some(other) = group.iter().find(|other| rejected.contains(&other.id)) {
                let reason = format!("it shares a trade with order {}, which needs an operator", other.id);
                items.insert(id.clone(), ItemReply::Locked(reason));
            }
        }
    }

    /// Remembers the orders whose result is unknown after an attempt to settle them.
    fn note_unclear<T>(&self, ids: &[OrderId], reply: &Result<ShopReply<Result<T, OrderError>>, StoreError>) {
        match reply {
            Ok(ShopReply { results, .. }) => {
                let is_unclear = |id: &&OrderId| match results.get(id) {
                    Some(Ok(_)) => false,
                    Some(Err(error)) => error.is_uncertain(),
                    None => true,
                };
                self.unclear.add(ids.iter().filter(is_unclear));
            }
            // A call that fails because of the settings has changed no order.
            Err(StoreError::Misconfigured(_)) => {}
            Err(_) => self.unclear.add(ids.iter()),
        }
    }

    /// Returns `None` if the shop reports no usable state of the order.
    async fn status_at_shop(&self, id: &OrderId) -> Result<Option<ShopStatus>, StoreError> {
        let (_, mut lookups) = self.shop.observe(std::slice::from_ref(id)).await?;
        Ok(take_result(&mut lookups, id).ok().map(|order| order.status))
    }
}

#[async_trait]
impl OrderStore for RemoteStore {
    async fn load(&self, ids: &[OrderId], gateway: Option<&str>) -> StoreResult<LoadedOrder> {
        let (now, mut lookups) = self.shop.observe(ids).await?;
        let time = ServerTime::from(now);

        let mut items = HashMap::with_capacity(ids.len());
        let mut reported = HashMap::with_capacity(ids.len());
        let mut deleted = Vec::new();
        for id in ids {
            match take_result(&mut lookups, id) {
                Ok(order) => {
                    reported.insert(id.clone(), order);
                }
                Err(error) => {
                    if error == OrderError::NotFound {
                        deleted.push(id);
                    }
                    items.insert(id.clone(), reply_to(error));
                }
            }
        }

        // The remaining lookups are about orders that were not requested, but close together with a requested one.
        // They are written into Overdue's table, but not returned.
        let mut group_members = Vec::new();
        for (id, lookup) in lookups {
            if let Ok(order) = lookup {
                group_members.push(id.clone());
                reported.insert(id, order);
            }
        }

        // If the shop has reused an ID, the earlier order's copy gets another ID, which is unknown to the shop.
        let reused_ids = self.table.reused_ids();
        items.extend(separate_new_orders(&*self.shop, &reused_ids, &mut reported).await?);
        items.extend(reused_ids.load_replaced(deleted.iter().copied()).await?);

        let mut copies = self.update_copies(&reported, time, gateway).await?;
        for (id, _) in copies.extract_if(|id, copy| reported[id].is_outdated(copy.facts.deadline)) {
            items.insert(id, ItemReply::Changed);
        }

        let reconciler = Reconciler {
            shop: &*self.shop,
            table: &self.table,
            capabilities: self.capabilities,
        };
        let unresolved = reconciler.reconcile(&mut reported, &copies).await?;

        reconciler.cancel_deleted(&deleted).await?;
        self.load_deleted(&mut items).await?;

        // The shop is authoritative for status and deadline; the copy contributes the payments.
        for (id, copy) in copies {
            let loaded = LoadedOrder {
                hold: copy.hold,
                trades: copy.trades,
                ..LoadedOrder::of_shop(&reported[&id], copy.facts.payments)
            };
            items.insert(id, ItemReply::Done(loaded));
        }

        items.extend(unresolved);
        self.block_groups_of_rejected(&reported, &mut items);
        for id in group_members {
            items.remove(&id);
        }

        Ok(Reply { time, items })
    }

    async fn settle(
        &self,
        requests: &[CloseRequest],
        by: &Actor,
        trace: Option<&TraceParent>,
    ) -> StoreResult<ClosedOrder> {
        self.close_in_parts(requests, by, trace).await
    }

    async fn pay(&self, payments: &[Payment], by: &Actor, trace: Option<&TraceParent>) -> StoreResult<PaymentOutcome> {
        self.report_and_record(payments, by, trace).await
    }

    async fn record_trade_notes(&self, notes: &[TradeNote]) -> Result<(), StoreError> {
        self.table.store().record_trade_notes(notes).await?;
        Arc::clone(&self.shop).forward_trade_notes(notes);
        Ok(())
    }

    async fn receive_payments(&self, payments: &[ReceivedPayment], wait: Duration) -> Result<(), StoreError> {
        self.table.store().receive_payments(payments, wait).await
    }

    async fn record_unmatched(&self, unmatched: &UnmatchedPayment) -> Result<bool, StoreError> {
        // After any other error, an operator decides.
        if matches!(unmatched.mismatch, Mismatch::Refunded | Mismatch::Invalid)
            && let Err(error @ (StoreError::Unavailable(_) | StoreError::Misconfigured(_))) =
                self.record_if_shop_has(&unmatched.payment).await
        {
            return Err(error);
        }

        self.table.store().record_unmatched(unmatched).await
    }

    fn trade_close_log(&self) -> Option<&dyn TradeCloseLog> {
        self.shop.trade_close_log()
    }

    async fn current_order(&self, id: &OrderId) -> Result<CurrentOrder, StoreError> {
        match self.load(std::slice::from_ref(id), None).await?.items.remove(id).into() {
            CurrentOrder::Paid(_) => Ok(CurrentOrder::Paid(self.shop.paid_with(id).await?)),
            order => Ok(order),
        }
    }

    async fn ready(&self) -> Result<ServerTime, StoreError> {
        self.table.ready().await?;
        if !self.capabilities.remembers_closes {
            self.table.begun_closes().ready().await?;
        }
        self.shop.ready().await.map(ServerTime::from)
    }

    async fn backdated(&self, ids: &[OrderId]) -> Result<HashSet<OrderId>, StoreError> {
        self.table.store().backdated(ids).await
    }

    async fn request_parking(&self, ids: &[OrderId]) -> Result<(), StoreError> {
        self.table.store().request_parking(ids).await
    }

    async fn return_to_outbox(&self, timeouts: &[EarlyTimeout]) -> Result<Option<ServerTime>, StoreError> {
        self.table.store().return_to_outbox(timeouts).await
    }

    async fn ended_with_open_payments(&self, orders_max: usize) -> Result<Vec<OrderId>, StoreError> {
        let mut found = self.table.store().ended_with_open_payments(orders_max).await?;
        // The sweep loads every order that is returned here, so missed orders are added to get them loaded too.
        found.extend(self.missed.next(&self.table, orders_max / 4).await?);
        Ok(found)
    }

    async fn overdue(&self, page: &PageRequest) -> Result<Option<OverduePage>, StoreError> {
        if !self.capabilities.remembers_closes && page.after.is_none() {
            self.table.begun_closes().finish_ended().await?;
        }

        let Some(OverduePage { ids, next }) = self.shop.overdue(page).await? else {
            return Ok(None);
        };

        // A service lists orders that stay open by design in every round, and each would be loaded again.
        Ok(Some(OverduePage {
            ids: self.table.without_waiting(ids).await?,
            next,
        }))
    }
}
