//! Queries for IDs that a shop gives to a new order after it has deleted the old one. `shop-orders/src/identity.rs`
//! decides whether that has happened.

use std::collections::HashMap;

use order::{Deadline, Money, OrderId, PaymentState};
use shop_types::ShopStatus;
use time::OffsetDateTime;

use crate::StoreError;
use crate::orders::postgres::PostgresStore;
use crate::orders::{ItemReply, LoadedOrder};
use crate::sql::order_ids;

/// Access to the copies whose order may have been replaced, and to the table `replaced_orders`.
pub struct ReusedIds {
    store: PostgresStore,
}

/// Facts of Overdue's copy that identify an order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CopiedOrder {
    /// Status of the copy.
    pub status: ShopStatus,
    /// Time of creation, as the shop has reported it.
    pub created_at: OffsetDateTime,
    /// Payment deadline.
    pub deadline: Deadline,
    /// Numbers of its trades at gateways.
    pub trade_nos: Vec<String>,
}

impl ReusedIds {
    pub(super) fn new(store: PostgresStore) -> Self {
        Self { store }
    }

    /// Returns the copies whose creation time differs from the given one.
    pub async fn created_at_other_times(
        &self,
        orders: &[(&OrderId, OffsetDateTime)],
    ) -> Result<HashMap<OrderId, CopiedOrder>, StoreError> {
        let mut copies = HashMap::new();
        if orders.is_empty() {
            return Ok(copies);
        }

        let (ids, times): (Vec<&str>, Vec<OffsetDateTime>) = orders.iter().map(|(id, at)| (id.as_str(), *at)).unzip();
        let find = "select o.id, overdue_shop_status(o.id, o.status::text) as status, o.created_at, o.payment_deadline,
                           array(select trade_no from payments where order_id = o.id and gateway <> 'none') as trade_nos
                    from unnest($1::text[], $2::timestamptz[]) as reported (id, created_at)
                    join orders o on o.id = reported.id
                    where o.created_at <> reported.created_at";

        for row in self.store.client.query(find, &[&ids, &times]).await? {
            let Ok(id) = OrderId::new(row.try_get("id")?) else {
                continue;
            };
            let Ok(status) = row.try_get::<_, &str>("status")?.parse() else {
                continue;
            };

            let copy = CopiedOrder {
                status,
                created_at: row.try_get("created_at")?,
                deadline: Deadline::at(row.try_get("payment_deadline")?),
                trade_nos: row.try_get("trade_nos")?,
            };
            copies.insert(id, copy);
        }

        Ok(copies)
    }

    /// Stores the changed times of creation of orders that are still the same ones.
    pub async fn set_created(&self, orders: &[(OrderId, OffsetDateTime)]) -> Result<(), StoreError> {
        let (ids, times): (Vec<&str>, Vec<OffsetDateTime>) = orders.iter().map(|(id, at)| (id.as_str(), *at)).unzip();
        let set = "with locked as materialized (
                       select o.id, reported.created_at
                       from unnest($1::text[], $2::timestamptz[]) as reported (id, created_at)
                       join orders o on o.id = reported.id
                       order by o.id for no key update of o)
                   update orders o set created_at = locked.created_at from locked where o.id = locked.id";

        self.store.client.execute(set, &[&ids, &times]).await?;
        Ok(())
    }

    /// Renames a copy and its records, which frees the ID for a new order with this deadline. Returns the copy's new
    /// ID, or `None` if another process has replaced it already.
    pub async fn replace(
        &self,
        id: &OrderId,
        copy: &CopiedOrder,
        deadline: Deadline,
    ) -> Result<Option<String>, StoreError> {
        let replace = "select overdue_replace_order($1, $2, $3)";
        Ok(self
            .store
            .client
            .query_value(replace, &[&id.as_str(), &copy.created_at, &deadline.instant()])
            .await?)
    }

    /// Returns the given IDs under which a replaced order is kept.
    pub async fn replaced_among(&self, ids: impl Iterator<Item = &OrderId>) -> Result<Vec<OrderId>, StoreError> {
        let ids: Vec<&str> = ids.map(OrderId::as_str).collect();
        if ids.is_empty() {
            return Ok(Vec::new());
        }

        let find = "select order_id from replaced_orders where order_id = any($1)";
        order_ids(&self.store.client.query(find, &[&ids]).await?, "order_id")
    }

    /// Loads the replaced orders among these. Their unpaid trades expect no amount, like those of any deleted order,
    /// so that an operator decides about money that still arrives.
    pub async fn load_replaced(
        &self,
        ids: impl Iterator<Item = &OrderId>,
    ) -> Result<HashMap<OrderId, ItemReply<LoadedOrder>>, StoreError> {
        let replaced = self.replaced_among(ids).await?;
        if replaced.is_empty() {
            return Ok(HashMap::new());
        }

        let mut items = self.store.load(&replaced, None).await?.items;
        for item in items.values_mut() {
            let ItemReply::Done(order) = item else { continue };
            let payments = order.facts.payments.iter_mut();
            for payment in payments.filter(|payment| payment.state != PaymentState::Paid) {
                payment.amount = Money {
                    minor: 0,
                    currency: String::new(),
                };
            }
        }

        Ok(items)
    }
}
