//! Reads orders for the watch. A watch makes no copies of remote orders, so this file derives their trades in memory.

use std::collections::HashMap;
use std::sync::Arc;

use database::Client;
use order::{OrderFacts, OrderId, PaymentFacts, PaymentState, Prepay};
use remote::{LoadResult, OrderBackend, ReportedOrder, reply_to_load};
use store::{
    CurrentOrder, ItemReply, LoadedOrder, OrderStore as _, PendingOrder, PostgresStore, Reply, ServerTime, ShopSearch,
    ShopStatus, StoreError, StoreResult, WatchLog,
};
use time::OffsetDateTime;

/// `OrderReader` gives the watch read-only access to the real orders, whether they are in PostgreSQL or at the shop.
#[derive(Clone)]
pub struct OrderReader {
    client: Client,
    location: Location,
}

#[derive(Clone)]
enum Location {
    /// Overdue's tables, or views.
    Postgres(PostgresStore),
    /// Service or database of the shop.
    Shop(Arc<dyn OrderBackend>),
}

/// Placeholder for the start of a trade for which the shop reports no time. `WatchingStore` replaces it by the time at
/// which it first saw the order.
pub(crate) const UNKNOWN_START: OffsetDateTime = OffsetDateTime::UNIX_EPOCH;

/// Number of pending orders that one statement lists.
const PAGE_ORDERS: usize = 4096;

impl OrderReader {
    /// Returns a reader of this shop's orders, or, without one, of those in the database of `client`.
    #[must_use]
    pub fn new(client: &Client, shop: Option<Arc<dyn OrderBackend>>) -> Self {
        let location = match shop {
            Some(shop) => Location::Shop(shop),
            None => Location::Postgres(PostgresStore::new(client.clone())),
        };

        Self {
            client: client.clone(),
            location,
        }
    }

    /// Returns the connections to Overdue's own database.
    pub(crate) fn client(&self) -> &Client {
        &self.client
    }

    /// Returns true if the orders are in PostgreSQL.
    pub(crate) fn is_local(&self) -> bool {
        matches!(self.location, Location::Postgres(_))
    }

    /// Returns true if a payment that the shop has missed could be recorded.
    pub(crate) fn records_payments(&self) -> bool {
        match &self.location {
            Location::Postgres(_) => true,
            Location::Shop(shop) => shop.records_payments(),
        }
    }

    /// Reads orders as an order store loads them, but writes no row about them.
    pub(crate) async fn read(&self, ids: &[OrderId], gateway: Option<&str>) -> StoreResult<LoadedOrder> {
        let shop = match &self.location {
            Location::Postgres(store) => return store.load(ids, gateway).await,
            Location::Shop(shop) => shop,
        };

        let (now, mut results) = shop.load(ids).await?;
        let time = ServerTime::from(now);

        // An order without a reported payment may be paid at the default gateway, with its ID as the trade number.
        let lacks_payments =
            |id: &&OrderId| matches!(results.get(*id), Some(Ok(LoadResult::Order(order))) if order.payments.is_empty());
        let without_payments: Vec<&OrderId> = ids.iter().filter(lacks_payments).collect();
        let defaults = WatchLog::new(self.client.clone())
            .default_gateways(&without_payments)
            .await?;

        // The results include the orders that share a trade with a requested one.
        let mut orders = HashMap::with_capacity(results.len());
        for (id, result) in &results {
            if let Ok(LoadResult::Order(order)) = result {
                orders.insert(id.clone(), to_loaded_order(id, order.clone(), &defaults));
            }
        }
        add_up_joint_trades(&mut orders);

        let mut items = HashMap::with_capacity(ids.len());
        for id in ids {
            let item = match orders.remove(id) {
                Some(order) => ItemReply::Done(order),
                None => reply_to_load(results.remove(id)),
            };
            items.insert(id.clone(), item);
        }

        Ok(Reply { time, items })
    }

    /// Returns an ID as the table of orders spells it. The spelling differs only for a UUID in PostgreSQL, and is known
    /// only after the order was read.
    pub(crate) fn stored_id(&self, id: &OrderId) -> OrderId {
        match &self.location {
            Location::Postgres(store) => store.stored_id(id),
            Location::Shop(_) => id.clone(),
        }
    }

    /// Returns the pending orders, or `None` if the shop cannot list them. In PostgreSQL, orders without a deadline are
    /// left out.
    pub(crate) async fn pending(&self) -> Result<Option<Vec<PendingOrder>>, StoreError> {
        if let Location::Shop(shop) = &self.location {
            return shop.pending().await;
        }

        let search = ShopSearch::new(self.client.clone());
        let mut orders = Vec::new();
        let mut after = None;
        loop {
            let (page, next) = search.pending(after.as_ref(), PAGE_ORDERS).await?;
            orders.extend(page.into_iter().filter(|order| !order.deadline.is_never()));

            after = next;
            if after.is_none() {
                return Ok(Some(orders));
            }
        }
    }

    /// As [`store::OrderStore::current_order`], for refunds that started before the watch.
    pub(crate) async fn current_order(&self, id: &OrderId) -> Result<CurrentOrder, StoreError> {
        let order = self.read(std::slice::from_ref(id), None).await?.items.remove(id);

        match (order.into(), &self.location) {
            (CurrentOrder::Paid(_), Location::Shop(shop)) => Ok(CurrentOrder::Paid(shop.paid_with(id).await?)),
            (order, _) => Ok(order),
        }
    }

    /// Checks that orders can be read, and returns the time of the database or shop that has them.
    pub(crate) async fn ready(&self) -> Result<ServerTime, StoreError> {
        match &self.location {
            Location::Postgres(store) => store.ready_to_load().await,
            Location::Shop(shop) => shop.ready().await.map(ServerTime::from),
        }
    }
}

/// Returns an order of the shop with its trades. `defaults` has the gateways of orders without a reported payment.
fn to_loaded_order(id: &OrderId, order: ReportedOrder, defaults: &HashMap<String, String>) -> LoadedOrder {
    let creation = order.creation();
    let ReportedOrder {
        status,
        deadline,
        revision,
        amount,
        created_at,
        payments,
        trades_open_until,
        ..
    } = order;
    let trade = |gateway: String, trade_no: Option<String>, prepay, begun_at: Option<OffsetDateTime>| PaymentFacts {
        gateway,
        trade_no: trade_no.unwrap_or_else(|| id.to_string()),
        amount: amount.clone(),
        prepay,
        created_at: begun_at.or(created_at).unwrap_or(UNKNOWN_START),
        not_found_at: None,
        payable_until: None,
        state: PaymentState::Open,
    };

    let mut trades: Vec<PaymentFacts> = Vec::new();
    // The gateway `none` means that no gateway is queried.
    for payment in payments.into_iter().filter(|payment| payment.gateway != "none") {
        let payment = trade(payment.gateway, payment.trade_no, payment.prepay, payment.begun_at);
        if !trades.iter().any(|known| known.is_of_trade(&payment)) {
            trades.push(payment);
        }
    }
    if let Some(gateway) = defaults.get(id.as_str()) {
        trades.push(trade(gateway.clone(), None, Prepay::Attempted, None));
    }

    let facts = OrderFacts {
        status: status.order_status(),
        deadline,
        payments: trades,
    };
    LoadedOrder {
        facts,
        creation,
        revision: Some(revision),
        hold: None,
        is_unclassified: status == ShopStatus::Unclassified,
        trades_open_until,
        trades: Vec::new(),
    }
}

/// Sets the amount of a trade that several orders share to their sum, as in Overdue's copy of the orders.
fn add_up_joint_trades(orders: &mut HashMap<OrderId, LoadedOrder>) {
    let key = |trade: &PaymentFacts| {
        (
            trade.gateway.clone(),
            trade.trade_no.clone(),
            trade.amount.currency.clone(),
        )
    };

    let mut sums: HashMap<_, i64> = HashMap::new();
    for trade in orders.values().flat_map(|order| &order.facts.payments) {
        let sum = sums.entry(key(trade)).or_default();
        *sum = sum.saturating_add(trade.amount.minor);
    }

    for trade in orders.values_mut().flat_map(|order| &mut order.facts.payments) {
        trade.amount.minor = sums[&key(trade)];
    }
}
