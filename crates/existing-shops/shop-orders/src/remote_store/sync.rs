//! Reads orders at the shop, and updates Overdue's copies. `reported` are orders as the shop has them, and `copies` as
//! Overdue's table has them.

use std::collections::{HashMap, HashSet};

use connector::OrderError;
use database::ServerTime;
use order::OrderId;
use shop_types::{ShopOrder, ShopStatus};
use store::StoreError;
use store::orders::{ItemReply, LoadedOrder, Reply, StoreResult};
use store::pause::Pauses;

use super::RemoteStore;
use crate::copy_update::CopyUpdate;
use crate::identity::separate_new_orders;
use crate::replies::{close_request, reply_to, take_result};

impl RemoteStore {
    /// Updates the copies of these orders, and returns the orders with their recorded payments. The shop is read once,
    /// and again only to confirm a report that contradicts a copy.
    pub(super) async fn sync_copies(&self, ids: &[OrderId], gateway: Option<&str>) -> StoreResult<LoadedOrder> {
        let (now, mut lookups) = self.shop.observe(ids).await?;
        let time = ServerTime::from(now);
        *self.shop_time.lock() = Some(time);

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

        if !self.capabilities.applies_pauses {
            let pauses = Pauses::read(self.table.client()).await?;
            reported.values_mut().for_each(|order| pauses.apply(order));
        }

        let mut copies = self.update_copies(&reported, time, gateway).await?;
        for (id, _) in copies.extract_if(|id, copy| reported[id].is_outdated(copy.facts.deadline)) {
            items.insert(id, ItemReply::Changed);
        }

        let copy_update = CopyUpdate {
            shop: &*self.shop,
            table: &self.table,
        };
        let unresolved = copy_update.apply(&mut reported, &copies).await?;

        copy_update.cancel_deleted(&deleted).await?;
        self.load_deleted(&mut items).await?;

        // The shop is authoritative for status and deadline; the copy contributes the payments.
        for (id, copy) in copies {
            let order = &reported[&id];
            let loaded = LoadedOrder {
                hold: copy.hold,
                is_paused: order.safeguards.is_paused || (copy.is_paused && order.status == ShopStatus::Pending),
                trades: copy.trades,
                ..LoadedOrder::of_shop(order, copy.facts.payments)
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
                let reason = format!("it shares a trade with order {}, which needs attention", other.id);
                items.insert(id.clone(), ItemReply::Locked(reason));
            }
        }
    }
}
