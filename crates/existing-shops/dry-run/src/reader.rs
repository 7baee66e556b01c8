//! Reads orders for the dry run, and for checks that only report. Neither makes copies of remote orders, so this file
//! derives their trades in memory.

use std::collections::HashMap;
use std::sync::Arc;

use async_trait::async_trait;
use connector::Lookup;
use database::{Client, ServerTime};
use order::{OrderId, PaymentFacts, PaymentState};
use shop_orders::{OrderBackend, reply_to, take_result};
use shop_types::{PaymentAttempt, ShopOrder, Trade};
use store::StoreError;
use store::orders::order_checks::{OrderChecks, OrderPreview};
use store::orders::remote::{PendingOrder, ShopSearch};
use store::orders::{CurrentOrder, ItemReply, LoadedOrder, OrderNumbers, PostgresStore, Reply, StoreResult};
use store::watch::WatchLog;
use time::OffsetDateTime;

/// `OrderReader` gives the dry run read-only access to the real orders, whether they are in PostgreSQL or at the shop.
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

    /// Returns the shop, if it has the orders, for use after the dry run has ended.
    pub(crate) fn shop(&self) -> Option<Arc<dyn OrderBackend>> {
        match &self.location {
            Location::Postgres(_) => None,
            Location::Shop(shop) => Some(Arc::clone(shop)),
        }
    }

    /// Returns the lookup of order numbers, if the shop's messages may carry them.
    pub(crate) fn numbers(&self) -> Option<&dyn OrderNumbers> {
        match &self.location {
            Location::Postgres(_) => None,
            Location::Shop(shop) => shop.numbers(),
        }
    }

    /// Returns true if the orders are in PostgreSQL.
    pub(crate) fn is_local(&self) -> bool {
        matches!(self.location, Location::Postgres(_))
    }

    /// Returns true if a payment of this order that the shop has missed could be recorded.
    pub(crate) async fn records_payment_of(&self, id: &OrderId) -> Result<bool, StoreError> {
        match &self.location {
            Location::Postgres(_) => Ok(true),
            Location::Shop(shop) => shop.records_payment_of(id).await,
        }
    }

    /// Reads orders as an order store syncs them, but makes no copies.
    pub(crate) async fn read(&self, ids: &[OrderId], gateway: Option<&str>) -> StoreResult<LoadedOrder> {
        let shop = match &self.location {
            Location::Postgres(store) => return store.load(ids, gateway).await,
            Location::Shop(shop) => shop,
        };

        let (now, lookups) = shop.observe(ids).await?;
        self.with_trades(ids, now, lookups).await
    }

    /// Returns the requested ones of a shop's orders, with their trades.
    async fn with_trades(
        &self,
        ids: &[OrderId],
        now: OffsetDateTime,
        lookups: HashMap<OrderId, Lookup>,
    ) -> StoreResult<LoadedOrder> {
        let time = ServerTime::from(now);

        // An order without a reported payment may be paid at the default gateway, with its ID as the trade number.
        let lacks_payments = |id: &&OrderId| matches!(lookups.get(*id), Some(Ok(order)) if order.attempts.is_empty());
        let without_payments: Vec<&OrderId> = ids.iter().filter(lacks_payments).collect();
        let defaults = WatchLog::new(self.client.clone())
            .default_gateways(&without_payments)
            .await?;

        // The lookups include the orders that share a trade with a requested one.
        let mut orders: HashMap<_, _> = lookups
            .into_iter()
            .map(|(id, lookup)| (id, lookup.map(|order| to_loaded_order(order, &defaults))))
            .collect();
        add_up_joint_trades(orders.values_mut().flatten().collect());

        let mut items = HashMap::with_capacity(ids.len());
        for id in ids {
            let item = take_result(&mut orders, id).map_or_else(reply_to, ItemReply::Done);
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

    /// As [`store::orders::Orders::current_order`], for refunds that started before the dry run.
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

#[async_trait]
impl OrderPreview for OrderReader {
    async fn preview(&self, id: &OrderId) -> StoreResult<LoadedOrder> {
        self.read(std::slice::from_ref(id), None).await
    }

    async fn preview_if_old(&self, id: &OrderId) -> Result<Option<Reply<LoadedOrder>>, StoreError> {
        let Location::Shop(shop) = &self.location else {
            return Ok(None);
        };
        let Some(limits) = OrderChecks::new(self.client.clone()).old_limits(id).await? else {
            return Ok(None);
        };

        // A sync would also copy the orders that share a trade with this one.
        let ids = std::slice::from_ref(id);
        let (now, lookups) = shop.observe(ids).await?;
        let is_old = |order: &ShopOrder| limits.is_old(order.status, order.stated_deadline);
        if lookups.get(id).is_some_and(Result::is_ok) && !lookups.values().flatten().any(is_old) {
            return Ok(None);
        }

        self.with_trades(ids, now, lookups).await.map(Some)
    }
}

/// Returns an order of the shop with its trades. `defaults` has the gateways of orders without a reported payment.
fn to_loaded_order(order: ShopOrder, defaults: &HashMap<String, String>) -> LoadedOrder {
    let at_default_gateway = defaults.get(order.id.as_str()).map(|gateway| {
        PaymentAttempt::of(Trade {
            gateway: gateway.clone(),
            trade_no: order.id.to_string(),
        })
    });
    let reported = order.attempts.iter().filter(|attempt| attempt.has_gateway());

    let mut payments: Vec<PaymentFacts> = Vec::new();
    for attempt in reported.chain(&at_default_gateway) {
        let payment = PaymentFacts {
            gateway: attempt.trade.gateway.clone(),
            trade_no: attempt.trade.trade_no.clone(),
            amount: order.amount.clone(),
            prepay: attempt.prepay,
            created_at: attempt.begun_at.or(order.created_at).unwrap_or(UNKNOWN_START),
            not_found_at: None,
            payable_until: None,
            state: PaymentState::Open,
        };
        if !payments.iter().any(|known| known.is_of_trade(&payment)) {
            payments.push(payment);
        }
    }

    LoadedOrder::of_shop(&order, payments)
}

/// Sets the amount of a trade that several orders share to their sum, as in Overdue's copy of the orders.
fn add_up_joint_trades(orders: Vec<&mut LoadedOrder>) {
    let key = |trade: &PaymentFacts| {
        (
            trade.gateway.clone(),
            trade.trade_no.clone(),
            trade.amount.currency.clone(),
        )
    };

    let mut sums: HashMap<_, i64> = HashMap::new();
    for trade in orders.iter().flat_map(|order| &order.facts.payments) {
        let sum = sums.entry(key(trade)).or_default();
        *sum = sum.saturating_add(trade.amount.minor);
    }

    for trade in orders.into_iter().flat_map(|order| &mut order.facts.payments) {
        trade.amount.minor = sums[&key(trade)];
    }
}
