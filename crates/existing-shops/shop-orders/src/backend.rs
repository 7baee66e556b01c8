//! Interface to a shop that owns the orders.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use async_trait::async_trait;
use connector::{CloseResult, Connector, Lookup, PayResult};
use order::OrderId;
use store::StoreError;
use store::orders::remote::PendingOrder;
use store::orders::{
    Actor, CloseRequest, OrderNumbers, OverduePage, PageRequest, PaidWith, Payment, TradeCloseLog, TradeNote,
};
use time::OffsetDateTime;

use crate::capabilities::Capabilities;

/// Backend of a [`RemoteStore`](crate::RemoteStore): the shop's HTTP service, or a connector to its database.
#[async_trait]
pub trait OrderBackend: Send + Sync + 'static {
    /// Returns the capabilities, without contacting the shop.
    fn capabilities(&self) -> Capabilities;

    /// Returns the shop's time, these orders, and those that close together with them. A backend that verifies
    /// deadlines also records when it first saw each order. After an error, a call with fewer orders may succeed.
    async fn observe(&self, ids: &[OrderId]) -> Result<(OffsetDateTime, HashMap<OrderId, Lookup>), StoreError>;

    /// Closes orders that still have the revision of their request. After an error, no order was closed, unless the
    /// shop [remembers closes](Capabilities::remembers_closes) or [has a hook](Capabilities::closes_by_hook), in which
    /// case the result is unknown.
    async fn close(&self, requests: &[CloseRequest], by: &Actor) -> Result<ShopReply<CloseResult>, StoreError>;

    /// Reports payments to the shop. After an error, the result is unknown.
    ///
    /// The orders in `revivable` also become paid if Overdue has closed them, provided that the shop can revive orders
    /// and their stock is available.
    async fn pay(
        &self,
        payments: &[Payment],
        revivable: &HashSet<OrderId>,
        by: &Actor,
    ) -> Result<ShopReply<PayResult>, StoreError>;

    /// Returns true if a missed payment of this waiting order could be recorded at the shop. Changes nothing.
    async fn records_payment_of(&self, id: &OrderId) -> Result<bool, StoreError>;

    /// Returns the payment that a paid order names.
    async fn paid_with(&self, id: &OrderId) -> Result<PaidWith, StoreError>;

    /// Returns the connector to the shop's database, if the orders are read there.
    fn tables(&self) -> Option<&dyn Connector> {
        None
    }

    /// Returns the lookup of order numbers, if the shop's messages may carry them.
    fn numbers(&self) -> Option<&dyn OrderNumbers> {
        None
    }

    /// Returns the log of attempts to close trades, if the shop may lose stock by ending an order during one.
    fn trade_close_log(&self) -> Option<&dyn TradeCloseLog>;

    /// Returns these requests, and further ones for orders that must close together with them, because they share a
    /// trade.
    fn with_groups(&self, requests: &[CloseRequest]) -> Vec<CloseRequest>;

    /// Passes on to the shop what gateways have reported about unpaid trades. This is only information: no decision
    /// depends on whether it arrives.
    fn forward_trade_notes(self: Arc<Self>, notes: &[TradeNote]);

    /// Checks that the shop can be used. Returns its time.
    async fn ready(&self) -> Result<OffsetDateTime, StoreError>;

    /// Returns a page of orders that are pending past their deadline, or `None` if the shop cannot list them.
    async fn overdue(&self, page: &PageRequest) -> Result<Option<OverduePage>, StoreError>;

    /// Returns all pending orders, or `None` if the shop cannot list them.
    async fn pending(&self) -> Result<Option<Vec<PendingOrder>>, StoreError>;
}

/// Results of a call about many orders.
#[derive(Debug)]
pub struct ShopReply<R> {
    /// Time of the shop.
    pub now: OffsetDateTime,
    /// Result per order.
    pub results: HashMap<OrderId, R>,
    /// Error of a call that failed while calls for other orders succeeded. The caller records `results`
    /// and then returns this error, so that the remaining orders are retried in smaller batches.
    pub partial_failure: Option<StoreError>,
}
