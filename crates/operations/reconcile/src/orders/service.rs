//! Orders in a service of the shop.

use std::sync::Arc;

use async_trait::async_trait;
use connector::OrderError;
use database::Client;
use gateway_statements::Period;
use order::OrderId;
use shop_orders::{OrderBackend, take_result};
use shop_types::{PaymentAttempt, ShopOrder, ShopStatus};
use store::StoreError;
use store::orders::history::{OrderHistory, OrderRecord};
use support::bilingual::Bilingual;
use support::both;

use super::conversion::{add_remembered_trades, default_trade, of_records, of_shop, order_ids};
use super::stored::pruning_omissions;
use crate::error::ReconcileError;
use crate::inputs::{CreationRange, ListedOrder, OrderPage, OrderSource};

/// Start of the positions among the orders of a dry run, which follow the copies. No ID contains a line break.
const WATCHED: &str = "watched\n";

const ONLY_SEEN_ORDERS: Bilingual = Bilingual::new(
    "the shop's service cannot list all orders, so only those that Overdue has seen are covered, and a later change, \
     such as the cancellation of a paid order, may be missed",
    "商城的服务无法列出全部订单，因此只核对 Overdue 见过的订单；之后的变化（例如已付款的订单被取消）可能被遗漏",
);

/// Orders of a service, as far as Overdue has seen them. Pages come from the copies, whose state may be outdated.
pub struct ServiceOrders {
    service: Arc<dyn OrderBackend>,
    history: OrderHistory,
}

impl ServiceOrders {
    /// Returns the orders of this service that the deployment with this database has seen.
    #[must_use]
    pub fn new(service: Arc<dyn OrderBackend>, client: &Client) -> Self {
        Self {
            service,
            history: OrderHistory::new(client),
        }
    }

    /// Loads orders from the service, without updating their copies.
    async fn load(&self, ids: &[String]) -> Result<OrderPage, StoreError> {
        let mut page = OrderPage::default();
        if ids.is_empty() {
            return Ok(page);
        }

        let (_, mut lookups) = self.service.observe(&order_ids(ids)).await?;
        for record in self.history.read(ids).await? {
            let Ok(id) = OrderId::new(&record.id) else { continue };

            match take_result(&mut lookups, &id) {
                Ok(order) => page.orders.push(with_record(order, record)),
                Err(OrderError::NotFound) => {}
                Err(OrderError::Invalid(reason) | OrderError::Malformed(reason) | OrderError::Rejected(reason)) => {
                    page.unreadable.push((record.id, reason));
                }
                Err(error) => return Err(StoreError::Unavailable(format!("cannot load order {id}: {error}"))),
            }
        }

        Ok(page)
    }
}

#[async_trait]
impl OrderSource for ServiceOrders {
    async fn page(&self, range: CreationRange, position: Option<&str>) -> Result<OrderPage, ReconcileError> {
        let position = position.unwrap_or_default();

        // A dry run stores no amounts, so its orders come from the service.
        if let Some(after) = position.strip_prefix(WATCHED) {
            let page = self.history.watched_page(range, after).await?;
            return Ok(OrderPage {
                next: page.next.map(|id| format!("{WATCHED}{id}")),
                ..self.load(&page.ids).await?
            });
        }

        let page = self.history.page(range, position).await?;
        Ok(OrderPage {
            next: Some(page.next.unwrap_or_else(|| WATCHED.to_owned())),
            ..of_records(self.history.read(&page.ids).await?)
        })
    }

    async fn current(&self, ids: &[String]) -> Result<Vec<ListedOrder>, ReconcileError> {
        let ids = self.history.linked(ids).await?;
        Ok(self.load(&ids).await?.orders)
    }

    async fn omissions(&self, period: Period) -> Result<Vec<Bilingual>, ReconcileError> {
        let mut omissions = pruning_omissions(&self.history, period, both!("its copies", "副本")).await?;
        omissions.push(ONLY_SEEN_ORDERS);
        Ok(omissions)
    }
}

fn with_record(mut order: ShopOrder, record: OrderRecord) -> ListedOrder {
    if order.attempts.is_empty() {
        order.attempts.extend(default_trade(&record).map(PaymentAttempt::of));
    }

    let is_same_order = add_remembered_trades(&mut order, &record);
    let is_paid = order.status == ShopStatus::Paid;

    ListedOrder {
        paid_with: record.transaction_id.filter(|_| is_same_order && is_paid),
        ..of_shop(order, &[])
    }
}
