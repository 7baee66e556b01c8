//! Backend for orders in the shop's database. It adds Overdue's own records to the results of a [`Connector`]: verified
//! deadlines, and the gateways that can be queried.

mod close_guard;
mod deadlines;
mod errors;
mod hooks;
mod payments;
mod reading;
mod waiting;

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use async_trait::async_trait;
use connector::{CloseResult, Connector, FoundOrders, Lookup, NumberMatches, OrderError, PayResult};
use database::Client;
use order::{Deadline, OrderId};
use shop_types::{PaymentAttempt, Revision, Safeguards, ShopOrder, ShopStatus};
use store::StoreError;
use store::money::gateways::registered_gateways;
use store::orders::remote::{HookCalls, KnownOrder, PendingOrder, RemoteOrderTable, TradeCloses};
use store::orders::{
    Actor, CloseRequest, OrderNumbers, OverduePage, PageRequest, PaidWith, Payment, TimeoutRecords as _, TradeCloseLog,
    TradeNote,
};
use time::OffsetDateTime;

use self::close_guard::CopyGuard;
pub(crate) use self::deadlines::{CheckedDeadlines, Deadlines, Source};
pub use self::errors::store_error;
use self::hooks::HookSession;
pub use self::hooks::ShopHooks;
pub use self::reading::is_own_close;
use self::reading::{Reading, trades_open_until};
use crate::ShopService;
use crate::backend::{OrderBackend, ShopReply};
use crate::capabilities::Capabilities;

/// Orders in tables of the shop, as its file describes them.
pub struct TableBackend {
    connector: Arc<dyn Connector>,
    /// Overdue's own PostgreSQL, from which the registered gateways are read.
    client: Client,
    /// Overdue's copy of the shop's orders, in its own PostgreSQL.
    table: RemoteOrderTable,
    deadlines: Deadlines,
    trade_closes: TradeCloses,
    /// Service that records payments which the shop has missed, if the file names one.
    payment_service: Option<Arc<ShopService>>,
    hooks: ShopHooks,
    hook_calls: HookCalls,
}

impl TableBackend {
    /// Returns the backend for this connector. `client` connects to Overdue's own database.
    #[must_use]
    pub fn new(connector: Arc<dyn Connector>, client: Client) -> Self {
        let deadlines = Deadlines::new(Arc::clone(&connector), client.clone());
        Self {
            connector,
            deadlines,
            trade_closes: TradeCloses::new(client.clone()),
            table: RemoteOrderTable::new(client.clone()),
            hooks: ShopHooks::default(),
            hook_calls: HookCalls::new(client.clone()),
            client,
            payment_service: None,
        }
    }

    /// Sets the service that records payments which the shop has missed.
    #[must_use]
    pub fn with_payment_service(self, service: Option<Arc<ShopService>>) -> Self {
        Self {
            payment_service: service,
            ..self
        }
    }

    /// Sets the hooks that the shop file names.
    #[must_use]
    pub fn with_hooks(self, hooks: ShopHooks) -> Self {
        Self { hooks, ..self }
    }
}

#[async_trait]
impl OrderBackend for TableBackend {
    fn capabilities(&self) -> Capabilities {
        Capabilities {
            remembers_closes: false,
            closes_by_hook: self.connector.profile().close_hook.is_some(),
            pays_by_hook: self.connector.profile().payment_hook.is_some(),
            isolates_failed_closes: true,
            remembers_payments: false,
            guards_closed_orders: false,
            proves_deletion: true,
            has_searched_trades: self.connector.profile().has_trades,
            reports_unclassified: true,
            blocks_only_waiting_orders: true,
            extends_reopened_orders: true,
            applies_pauses: true,
        }
    }

    async fn observe(&self, ids: &[OrderId]) -> Result<(OffsetDateTime, HashMap<OrderId, Lookup>), StoreError> {
        let Reading { now, mut orders, known } = self.read(ids).await?;
        self.deadlines.correct(&mut orders, &known, now).await?;

        let gateways = registered_gateways(&self.client).await?;
        let gateways: HashSet<String> = gateways.into_iter().map(|gateway| gateway.name).collect();

        // A requested order is unknown unless the database has returned it. The database also returns orders that were
        // not requested but share a trade with a requested one, because they close together.
        let mut lookups: HashMap<OrderId, Lookup> =
            ids.iter().map(|id| (id.clone(), Err(OrderError::NotFound))).collect();
        for (id, lookup) in orders {
            let lookup = lookup.and_then(|order| self.complete(order, known.get(&id), &gateways, now));
            lookups.insert(id, lookup);
        }
        Ok((now, lookups))
    }

    async fn close(&self, requests: &[CloseRequest], _: &Actor) -> Result<ShopReply<CloseResult>, StoreError> {
        let guard = CopyGuard::new(&self.table, requests);
        if let Some(hook) = &self.hooks.close {
            let session = HookSession::new(hook, &*self.connector, &self.hook_calls);
            return session.close(requests, &guard).await;
        }

        let orders: Vec<(OrderId, Revision)> = requests
            .iter()
            .map(|request| (request.id.clone(), request.revision.clone().unwrap_or_default()))
            .collect();

        let (now, results) = self.connector.close(&orders, Some(&guard)).await.map_err(store_error)?;
        Ok(ShopReply {
            now,
            results,
            partial_failure: None,
        })
    }

    async fn pay(
        &self,
        payments: &[Payment],
        _: &HashSet<OrderId>,
        by: &Actor,
    ) -> Result<ShopReply<PayResult>, StoreError> {
        self.observe_payments(payments, by).await
    }

    async fn records_payment_of(&self, id: &OrderId) -> Result<bool, StoreError> {
        let profile = self.connector.profile();
        if self.payment_service.is_none() && profile.payment_hook.is_none() && !profile.records_payments {
            return Ok(false);
        }

        let excluded = self.connector.excluded_among(std::slice::from_ref(id)).await;
        Ok(excluded.map_err(store_error)?.is_empty())
    }

    async fn paid_with(&self, id: &OrderId) -> Result<PaidWith, StoreError> {
        self.read_paid_with(id).await
    }

    /// Tables have no place for notes.
    fn forward_trade_notes(self: Arc<Self>, _: &[TradeNote]) {}

    fn tables(&self) -> Option<&dyn Connector> {
        Some(&*self.connector)
    }

    fn numbers(&self) -> Option<&dyn OrderNumbers> {
        self.connector.profile().has_numbers.then_some(self)
    }

    fn trade_close_log(&self) -> Option<&dyn TradeCloseLog> {
        let may_lose_stock = !self.connector.profile().shop_returns_stock;
        may_lose_stock.then_some(&self.trade_closes)
    }

    fn with_groups(&self, requests: &[CloseRequest]) -> Vec<CloseRequest> {
        let mut all = requests.to_vec();
        let mut ids: HashSet<OrderId> = requests.iter().map(|request| request.id.clone()).collect();

        for request in requests {
            let Some(revision) = &request.revision else { continue };
            for id in self.connector.group(revision) {
                if ids.insert(id.clone()) {
                    all.push(CloseRequest { id, ..request.clone() });
                }
            }
        }

        all
    }

    /// Lists overdue orders from Overdue's copy, because the tables of most shops have no index on the deadline.
    async fn overdue(&self, page: &PageRequest) -> Result<Option<OverduePage>, StoreError> {
        self.table.store().overdue(page).await
    }

    async fn pending(&self) -> Result<Option<Vec<PendingOrder>>, StoreError> {
        let mut orders = Vec::new();
        for found in waiting::all(&*self.connector, &self.client).await? {
            let checked = self.deadlines.preview(&found).await?;
            orders.extend(pending_orders(&found, &checked));
        }

        Ok(Some(orders))
    }

    async fn ready(&self) -> Result<OffsetDateTime, StoreError> {
        self.connector.ready().await.map_err(store_error)
    }
}

#[async_trait]
impl OrderNumbers for TableBackend {
    async fn orders_numbered(&self, names: &[OrderId]) -> Result<NumberMatches, StoreError> {
        self.connector.orders_numbered(names).await.map_err(store_error)
    }
}

impl TableBackend {
    async fn read(&self, ids: &[OrderId]) -> Result<Reading, StoreError> {
        Reading::of(&*self.connector, &self.client, ids).await
    }

    /// Adds the safeguards to an order, and keeps the trades whose gateways are queried. An overdue order is blocked if
    /// one of its trades cannot be queried.
    fn complete(
        &self,
        mut order: ShopOrder,
        known: Option<&KnownOrder>,
        gateways: &HashSet<String>,
        now: OffsetDateTime,
    ) -> Lookup {
        let is_overdue = order.status == ShopStatus::Pending && order.deadline.is_past(now);
        if is_overdue
            && !order.safeguards.is_paused
            && let Some(gateway) = self.missing_gateway(&order, gateways)
        {
            return Err(OrderError::Blocked(format!(
                "its trade at {gateway} cannot be queried: configure this gateway, \
                 or add it to `unqueried_gateways` in the shop file"
            )));
        }

        order.safeguards = Safeguards {
            previous_deadline: known.and_then(|known| known.deadline),
            trades_open_until: trades_open_until(&order, known, self.connector.profile()),
            ..order.safeguards
        };

        order
            .attempts
            .retain(|attempt| gateways.contains(&attempt.trade.gateway));
        if order.attempts.is_empty() {
            order.attempts.push(PaymentAttempt::without_gateway(&order.id));
        }
        Ok(order)
    }

    /// Returns the gateway of a trade that may be paid, but that Overdue cannot query because the gateway is not
    /// registered. Gateways that the shop file lists in `unqueried_gateways` do not count.
    fn missing_gateway(&self, order: &ShopOrder, gateways: &HashSet<String>) -> Option<String> {
        let unqueried = &self.connector.profile().unqueried_gateways;
        order
            .trades()
            .map(|trade| &trade.gateway)
            .find(|name| !gateways.contains(*name) && !unqueried.contains(name))
            .cloned()
    }
}

/// Returns the pending orders that the search has found. An order whose row is invalid is due immediately, so that a
/// worker loads it and reports the mistake to an operator.
pub(crate) fn pending_orders(found: &FoundOrders, checked: &CheckedDeadlines) -> Vec<PendingOrder> {
    let deadline = |id| {
        checked
            .get(id)
            .map_or(Deadline::at(found.now), |checked| checked.deadline)
    };

    found
        .waiting
        .iter()
        .map(|order| PendingOrder {
            id: order.id.clone(),
            deadline: deadline(&order.id),
        })
        .collect()
}
