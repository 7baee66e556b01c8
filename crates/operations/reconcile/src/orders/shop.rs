//! Orders that a shop file describes.

use std::collections::HashMap;
use std::sync::Arc;

use async_trait::async_trait;
use connector::Connector;
use database::Client;
use gateway_statements::Period;
use order::Deadline;
use shop_types::{Listing, ShopOrder, ShopStatus};
use store::orders::history::{OrderHistory, OrderRecord};
use store::orders::remote::KnownOrder;
use support::bilingual::Bilingual;

use super::conversion::{add_remembered_trades, of_shop, order_ids};
use super::stored::pruning_omissions;
use crate::error::ReconcileError;
use crate::inputs::{CreationRange, ListedOrder, OrderPage, OrderSource};

const WITHOUT_TRADES: Bilingual = Bilingual::new(
    "the shop file has no `trades`, so payments cannot be matched with its orders: add that key under [orders] \
     (docs/reference/shop-file.md)",
    "配置文件中没有 `trades`，无法将付款与订单匹配：请在 [orders] 下添加该项（docs/reference/shop-file.md）",
);

const PRUNED: Bilingual = Bilingual::new("the overwritten trade numbers", "被覆盖的交易号");

/// Orders in the shop's own database. The default gateway does not apply to them.
pub struct ShopOrders {
    connector: Arc<dyn Connector>,
    history: Option<OrderHistory>,
}

impl ShopOrders {
    /// Returns the orders with the trades that the shop names.
    #[must_use]
    pub fn new(connector: Arc<dyn Connector>) -> Self {
        Self {
            connector,
            history: None,
        }
    }

    /// Adds the records of a deployment, which include trade numbers that the shop has overwritten.
    #[must_use]
    pub fn with_records(self, client: &Client) -> Self {
        Self {
            history: Some(OrderHistory::new(client)),
            ..self
        }
    }

    async fn complete(&self, mut listing: Listing) -> Result<OrderPage, ReconcileError> {
        let mut records = HashMap::new();
        if let Some(history) = &self.history {
            let ids: Vec<String> = listing.orders.iter().map(|order| order.id.to_string()).collect();
            let found = history.read(&ids).await?;
            records.extend(found.into_iter().map(|record| (record.id.clone(), record)));
        }

        let mut orders = Vec::with_capacity(listing.orders.len());
        for mut order in listing.orders {
            if let Some(record) = records.get(order.id.as_str()) {
                self.apply(record, &mut order);
            }

            orders.push(ListedOrder {
                paid_with: listing.paid_with.remove(&order.id),
                ..of_shop(order, &self.connector.profile().unqueried_gateways)
            });
        }

        Ok(OrderPage {
            orders,
            unreadable: listing.unreadable,
            next: listing.next,
        })
    }

    /// Adds the facts that the order's row does not show: earlier trades, a later deadline, and a close by Overdue.
    fn apply(&self, record: &OrderRecord, order: &mut ShopOrder) {
        let is_same_order = add_remembered_trades(order, record);
        if !is_same_order {
            return;
        }

        if let Some(deadline) = record.deadline {
            order.deadline = order.deadline.max(Deadline::at(deadline));
        }

        let known = KnownOrder {
            is_closed: record.status == Some(ShopStatus::Closed),
            ..KnownOrder::default()
        };
        if order.status == ShopStatus::Unclassified
            && shop_orders::is_own_close(order, &known, self.connector.profile())
        {
            order.status = ShopStatus::Closed;
        }
    }
}

#[async_trait]
impl OrderSource for ShopOrders {
    async fn page(&self, range: CreationRange, position: Option<&str>) -> Result<OrderPage, ReconcileError> {
        let listing = self.connector.list(range, position).await?;
        self.complete(listing).await
    }

    async fn current(&self, ids: &[String]) -> Result<Vec<ListedOrder>, ReconcileError> {
        let ids = match &self.history {
            Some(history) => order_ids(&history.linked(ids).await?),
            None => order_ids(ids),
        };

        let listing = self.connector.list_linked(&ids).await?;
        Ok(self.complete(listing).await?.orders)
    }

    async fn omissions(&self, period: Period) -> Result<Vec<Bilingual>, ReconcileError> {
        if !self.connector.profile().has_trades {
            return Ok(vec![WITHOUT_TRADES]);
        }

        match &self.history {
            Some(history) => pruning_omissions(history, period, PRUNED).await,
            None => Ok(Vec::new()),
        }
    }
}
