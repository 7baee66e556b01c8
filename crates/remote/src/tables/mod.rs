//! Backend for orders in the shop's database. It adds Overdue's own records to the results of a [`Connector`]: verified
//! deadlines, and the gateways that can be queried.

mod close_guard;
mod deadlines;
mod errors;
mod payments;
mod reading;

use std::collections::HashSet;
use std::sync::Arc;

use async_trait::async_trait;
use connector::{Connector, FoundOrders, OrderLookup, TableOrder, TablePart, Verdicts};
use database::Client;
use order::{Deadline, OrderId, Prepay};
use store::{
    Actor, CloseRequest, KnownOrder, OrderStore as _, OverduePage, PageRequest, PaidWith, Payment, PendingOrder,
    RemoteOrderTable, RemotePayment, Revision, ShopStatus, StoreError, TradeCloseLog, TradeCloses, registered_gateways,
};
use time::OffsetDateTime;

use self::close_guard::CopyGuard;
pub(crate) use self::deadlines::{CheckedDeadlines, Deadlines, Source};
pub use self::errors::store_error;
use self::reading::{Reading, trades_open_until};
use crate::ShopService;
use crate::backend::{LoadResult, OrderBackend, ReportedOrder, Settled};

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
}

#[async_trait]
impl OrderBackend for TableBackend {
    async fn load(&self, ids: &[OrderId]) -> Result<(OffsetDateTime, Verdicts<LoadResult>), StoreError> {
        let Reading { now, mut orders, known } = self.read(ids).await?;
        self.deadlines.correct(&mut orders, &known, now).await?;

        let gateways = registered_gateways(&self.client).await?;
        let gateways: HashSet<String> = gateways.into_iter().map(|gateway| gateway.name).collect();

        // A requested order is unknown unless the database has returned it. The database also returns orders that were
        // not requested but share a trade with a requested one, because they close together.
        let mut verdicts: Verdicts<LoadResult> = ids.iter().map(|id| (id.clone(), Ok(LoadResult::Unknown))).collect();
        for (id, lookup) in orders {
            let result = self.load_result(lookup, known.get(&id), &gateways, now);
            verdicts.insert(id, Ok(result));
        }
        Ok((now, verdicts))
    }

    async fn close(&self, requests: &[CloseRequest], _: &Actor) -> Result<Settled, StoreError> {
        // A request without a revision gets an empty one, which matches no order, so that the result is `Changed`.
        let revision = |request: &CloseRequest| request.revision.as_ref().map(|revision| revision.0.clone());
        let orders: Vec<(OrderId, String)> = requests
            .iter()
            .map(|request| (request.id.clone(), revision(request).unwrap_or_default()))
            .collect();

        let guard = CopyGuard::new(&self.table, requests);
        let (now, verdicts) = self.connector.close(&orders, Some(&guard)).await.map_err(store_error)?;
        Ok(Settled {
            now,
            verdicts,
            partial_failure: None,
        })
    }

    async fn pay(&self, payments: &[Payment], _: &HashSet<OrderId>, by: &Actor) -> Result<Settled, StoreError> {
        self.observe_payments(payments, by).await
    }

    async fn paid_with(&self, id: &OrderId) -> Result<PaidWith, StoreError> {
        self.read_paid_with(id).await
    }

    fn records_payments(&self) -> bool {
        self.payment_service.is_some() || self.connector.profile().records_payments
    }

    fn remembers_closes(&self) -> bool {
        false
    }

    fn trade_close_log(&self) -> Option<&dyn TradeCloseLog> {
        let may_lose_stock = !self.connector.profile().shop_returns_stock;
        may_lose_stock.then_some(&self.trade_closes)
    }

    fn with_groups(&self, requests: &[CloseRequest]) -> Vec<CloseRequest> {
        let mut all = requests.to_vec();
        let mut ids: HashSet<OrderId> = requests.iter().map(|request| request.id.clone()).collect();

        for request in requests {
            let revision = request.revision.as_ref().map_or("", |revision| &revision.0);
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
        let mut previous: Option<TablePart> = None;

        while previous.as_ref().is_none_or(|part| !part.is_last()) {
            let part = self
                .connector
                .waiting_after(previous.as_ref())
                .await
                .map_err(store_error)?;
            let checked = self.deadlines.preview(&part.orders).await?;
            orders.extend(pending_orders(&part.orders, &checked));
            previous = Some(part);
        }

        Ok(Some(orders))
    }

    async fn ready(&self) -> Result<OffsetDateTime, StoreError> {
        self.connector.ready().await.map_err(store_error)
    }
}

impl TableBackend {
    async fn read(&self, ids: &[OrderId]) -> Result<Reading, StoreError> {
        Reading::of(&*self.connector, &self.client, ids).await
    }

    /// Converts the connector's result. An overdue order is locked if one of its trades cannot be queried.
    fn load_result(
        &self,
        lookup: OrderLookup,
        known: Option<&KnownOrder>,
        gateways: &HashSet<String>,
        now: OffsetDateTime,
    ) -> LoadResult {
        let order = match lookup {
            OrderLookup::Order(order) => order,
            OrderLookup::Unusable(mistake) => return LoadResult::Unusable(mistake),
            OrderLookup::Blocked(reason) => return LoadResult::Locked(reason),
        };

        let is_overdue = order.status == ShopStatus::Pending && order.deadline.is_past(now);
        if is_overdue && let Some(gateway) = self.missing_gateway(&order, gateways) {
            return LoadResult::Locked(format!(
                "its trade at {gateway} cannot be queried: configure this gateway, \
                 or add it to `unqueried_gateways` in the shop file"
            ));
        }

        let open_until = trades_open_until(&order, known, self.connector.profile());
        LoadResult::Order(reported(order, known, open_until, gateways))
    }

    /// Returns the gateway of a trade that may be paid, but that Overdue cannot query because the gateway is not
    /// registered. Gateways that the shop file lists in `unqueried_gateways` do not count.
    fn missing_gateway(&self, order: &TableOrder, gateways: &HashSet<String>) -> Option<String> {
        let unqueried = &self.connector.profile().unqueried_gateways;
        order
            .trades
            .iter()
            .map(|trade| &trade.gateway)
            .find(|name| !gateways.contains(*name) && !unqueried.contains(name))
            .cloned()
    }
}

/// Returns the order with those trades whose gateways are queried. Without such a trade, the status alone decides.
fn reported(
    order: TableOrder,
    known: Option<&KnownOrder>,
    trades_open_until: Option<Deadline>,
    gateways: &HashSet<String>,
) -> ReportedOrder {
    let payment = |gateway: String, trade_no| RemotePayment {
        gateway,
        trade_no,
        prepay: Prepay::Attempted,
        begun_at: None,
    };

    let mut payments: Vec<RemotePayment> = order
        .trades
        .into_iter()
        .filter(|trade| gateways.contains(&trade.gateway))
        .map(|trade| payment(trade.gateway, Some(trade.trade_no)))
        .collect();
    if payments.is_empty() {
        // The gateway `none` means that no gateway is queried.
        payments.push(payment("none".to_owned(), None));
    }

    ReportedOrder {
        status: order.status,
        deadline: order.deadline,
        stated_deadline: order.times.deadline,
        previous_deadline: known.and_then(|known| known.deadline),
        trades_open_until,
        revision: Revision(order.revision),
        amount: order.amount,
        created_at: order.times.creation(),
        payments,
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
