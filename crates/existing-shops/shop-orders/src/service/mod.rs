//! Shop whose orders are in an HTTP service, which implements the contract `orders/1`. This file implements the trait
//! `OrderBackend` for the client `ShopService`.
//!
//! `requests` builds the items of a call, `shop_service` divides them into requests, `signed_client` sends each
//! request, and `responses` reads the responses. `order_list` lists pending orders for the console, and `verify` tests
//! a service for `overdue shop verify`.

mod contract;
mod error;
mod order_list;
mod pause;
mod requests;
mod responses;
mod shop_service;
mod signed_client;
mod verify;

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use connector::{CloseResult, Lookup, PayResult};
use order::OrderId;
use serde::Deserialize as _;
use serde_json::{Value, json};
use store::StoreError;
use store::orders::remote::PendingOrder;
use store::orders::{
    Actor, CloseRequest, OverduePage, PageCursor, PageRequest, PaidWith, Payment, TradeCloseLog, TradeNote,
};
use time::OffsetDateTime;

pub use self::contract::Feature;
use self::contract::{Description, ITEMS_MAX, OverdueItem};
pub use self::error::ServiceError;
use self::requests::{Item, close_item, pay_item, rfc3339};
use self::responses::id_of;
pub use self::shop_service::{ShopService, ShopServiceSettings};
pub use self::verify::verify;
use crate::backend::{OrderBackend, ShopReply};
use crate::capabilities::Capabilities;

/// Time within which all pending orders of a shop are due in practice.
const ALL_DUE_WITHIN: Duration = Duration::from_hours(24 * 366);

impl ShopService {
    /// Returns all pending orders that are due within this time, or `None` if the service cannot list them.
    pub(crate) async fn due_within(&self, time: Duration) -> Result<Option<Vec<PendingOrder>>, StoreError> {
        let before = self.description().await?.clock + time;
        let mut orders = Vec::new();
        let mut after = None;

        loop {
            let Some((items, next)) = self.page(before, after.as_ref(), ITEMS_MAX).await? else {
                return Ok(None);
            };
            orders.extend(items.iter().filter_map(|item| {
                Some(PendingOrder {
                    id: id_of(item)?,
                    deadline: item["payment_deadline"].as_str()?.parse().ok()?,
                })
            }));

            after = next;
            if after.is_none() {
                return Ok(Some(orders));
            }
        }
    }

    /// Returns a page of pending orders that are due before this time, and the start of the next page. `None` means
    /// that the service offers no such pages.
    async fn page(
        &self,
        before: OffsetDateTime,
        after: Option<&PageCursor>,
        orders_max: usize,
    ) -> Result<Option<(Vec<Value>, Option<PageCursor>)>, StoreError> {
        let description: Description = self.description().await?;
        if !description.offers(Feature::Overdue) {
            return Ok(None);
        }

        let limit = orders_max.min(description.items_max.clamp(1, ITEMS_MAX));
        let mut request = json!({ "before": rfc3339(before), "limit": limit });
        if let Some(after) = after {
            request["after"] = json!({ "payment_deadline": after.deadline, "id": after.id });
        }
        let response = self.overdue_orders(&request).await?;

        // A service may return fewer orders than requested, so a short page is not the last one. The list ends with a
        // page that has no valid item.
        let last = response
            .items
            .iter()
            .rev()
            .find_map(|item| OverdueItem::deserialize(item).ok());
        let next = last.map(|last| PageCursor {
            deadline: last.payment_deadline,
            id: last.id,
        });

        // A page that ends where it started would cause an endless loop.
        Ok(Some((response.items, next.filter(|next| Some(next) != after))))
    }
}

#[async_trait]
impl OrderBackend for ShopService {
    fn capabilities(&self) -> Capabilities {
        Capabilities {
            remembers_closes: true,
            closes_by_hook: false,
            pays_by_hook: false,
            isolates_failed_closes: false,
            remembers_payments: true,
            guards_closed_orders: true,
            // A service may report an order as unknown by mistake.
            proves_deletion: false,
            has_searched_trades: false,
            reports_unclassified: false,
            blocks_only_waiting_orders: false,
            extends_reopened_orders: false,
            applies_pauses: false,
        }
    }

    async fn observe(&self, ids: &[OrderId]) -> Result<(OffsetDateTime, HashMap<OrderId, Lookup>), StoreError> {
        let items = ids
            .iter()
            .map(|id| Item {
                id: id.clone(),
                json: Value::from(id.as_str()),
            })
            .collect();
        let batch = self
            .send_batch("/orders/load", "ids", items, responses::parse_loaded)
            .await?;

        // If one of several requests has failed, perhaps because of an order in it, the whole load fails, so that the
        // caller loads fewer orders at a time.
        match batch.partial_failure {
            Some(error) => Err(error),
            None => Ok((batch.now, batch.results)),
        }
    }

    async fn close(&self, requests: &[CloseRequest], by: &Actor) -> Result<ShopReply<CloseResult>, StoreError> {
        let items = requests.iter().map(|request| close_item(request, by)).collect();
        self.send_batch("/orders/settle", "items", items, responses::parse_closed)
            .await
    }

    async fn records_payment_of(&self, _: &OrderId) -> Result<bool, StoreError> {
        Ok(true)
    }

    async fn pay(
        &self,
        payments: &[Payment],
        revivable: &HashSet<OrderId>,
        by: &Actor,
    ) -> Result<ShopReply<PayResult>, StoreError> {
        let can_revive = !revivable.is_empty() && self.description().await?.offers(Feature::Revive);
        let item = |payment: &Payment| {
            let mut item = pay_item(payment, by);
            if can_revive && revivable.contains(&payment.id) {
                item.json["revive"] = Value::Bool(true);
            }
            item
        };

        let items = payments.iter().map(item).collect();
        self.send_batch("/orders/settle", "items", items, responses::parse_paid)
            .await
    }

    /// The contract does not report an order's payment, so Overdue's copy decides.
    async fn paid_with(&self, _: &OrderId) -> Result<PaidWith, StoreError> {
        Ok(PaidWith::Stored)
    }

    fn trade_close_log(&self) -> Option<&dyn TradeCloseLog> {
        None
    }

    /// A service closes each order separately.
    fn with_groups(&self, requests: &[CloseRequest]) -> Vec<CloseRequest> {
        requests.to_vec()
    }

    /// Sends the notes in the background. A failure is only logged, because no decision depends on them.
    fn forward_trade_notes(self: Arc<Self>, notes: &[TradeNote]) {
        if notes.is_empty() {
            return;
        }

        let item = |note: &TradeNote| {
            let id = note.id.as_str();
            let finding = note.finding.as_str();
            json!({ "id": id, "gateway": note.gateway, "trade_no": note.trade_no, "finding": finding })
        };
        let items: Vec<Value> = notes.iter().map(item).collect();

        tokio::spawn(async move {
            if let Err(error) = self.send_notes(items).await
                && let Some(more) = self.warnings.lets_through("note")
            {
                tracing::warn!(fault = %error, more, "the shop's service did not accept a report about unpaid trades");
            }
        });
    }

    async fn ready(&self) -> Result<OffsetDateTime, StoreError> {
        Ok(self.description().await?.clock)
    }

    async fn overdue(&self, page: &PageRequest) -> Result<Option<OverduePage>, StoreError> {
        let before = self.description().await?.clock - page.grace;
        let Some((items, next)) = self.page(before, page.after.as_ref(), page.orders_max).await? else {
            return Ok(None);
        };

        Ok(Some(OverduePage {
            ids: items.iter().filter_map(id_of).collect(),
            next,
        }))
    }

    async fn pending(&self) -> Result<Option<Vec<PendingOrder>>, StoreError> {
        self.due_within(ALL_DUE_WITHIN).await
    }
}
