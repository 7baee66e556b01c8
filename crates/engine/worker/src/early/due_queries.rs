//! The early queries of one gateway. A payment takes two claims: the first finds and stores it, and the second, after
//! the shop's callback has had its time, settles the order through the resolver.

use std::collections::{BTreeMap, HashMap};
use std::time::Duration;

use futures_util::future::join_all;
use order::{Attempts, OrderId, OrderStatus, PaymentFacts};
use store::StoreError;
use store::orders::{Actor, EarlyQuery, ItemReply, LoadedOrder, sync_apart};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::trade_search::{Priority, TradeSearch};
use crate::call::retry_until::RetryUntil;
use crate::gateway::gateways::Gateways;
use crate::resolve::handler::Context;
use crate::resolve::order_source::OrderSource;
use crate::resolve::resolver::Resolver;
use crate::resolve::shared_store::SharedStore;
use crate::resolve::unknown_orders::UnknownOrders;

/// `DueQueries` claims early queries in batches, and makes them.
pub(super) struct DueQueries {
    store: SharedStore,
    gateways: Gateways,
    resolver: Resolver,
    retry_until: RetryUntil,
}

/// Maximum number of trades per claim. A lower rate limit reduces it to the calls of a second.
const CLAIM_MAX: usize = 128;

/// Time after which the remaining queries of a batch are skipped.
const BATCH_TIME_MAX: Duration = Duration::from_secs(30);

impl DueQueries {
    pub(super) fn new(store: SharedStore, gateways: Gateways, shutdown: CancellationToken) -> Self {
        Self {
            resolver: Resolver::new(&store, &gateways, OrderSource::FoundPayment, UnknownOrders::default()),
            retry_until: RetryUntil::until_shutdown(shutdown, gateways.metrics().waits),
            store,
            gateways,
        }
    }

    /// Makes due queries while the gateway has spare capacity, and returns their number. Those of a trade that fall due
    /// without it become a single query afterwards.
    pub(super) async fn run(&self, gateway: &str) -> Result<usize, StoreError> {
        let shutdown = self.retry_until.shutdown();
        let mut count = 0;

        while let Some(client) = self
            .gateways
            .client(gateway)
            .filter(|client| client.has_spare_capacity())
        {
            let trades_max = client
                .calls_per_second_max
                .map_or(CLAIM_MAX, |rate| CLAIM_MAX.min(rate.get() as usize));
            let claim = self.store.inner.claim_early_queries(gateway, trades_max);
            let due = shutdown
                .run_until_cancelled(claim)
                .await
                .transpose()?
                .unwrap_or_default();
            if due.is_empty() {
                break;
            }
            count += due.len();

            let (recordable, waiting): (Vec<_>, Vec<_>) = due.into_iter().partition(|query| query.is_recordable);
            self.settle(recordable).await;
            shutdown
                .run_until_cancelled(self.search(gateway, waiting))
                .await
                .transpose()?;
        }

        Ok(count)
    }

    /// Settles orders whose payment was found. The outcomes need no follow-up, because the claim has scheduled one.
    async fn settle(&self, due: Vec<EarlyQuery>) {
        let orders: BTreeMap<_, _> = due.into_iter().map(|query| (query.id, Attempts::default())).collect();
        let context = Context {
            by: Actor::on_timeout("worker"),
            trace: None,
            retry_until: self.retry_until.within(BATCH_TIME_MAX),
            gateway_time_max: BATCH_TIME_MAX,
        };

        if !orders.is_empty() {
            let _ = self.resolver.settle(&orders, &context).await;
        }
    }

    /// Queries the trades of those orders that still wait, which only the shop knows.
    async fn search(&self, gateway: &str, due: Vec<EarlyQuery>) -> Result<(), StoreError> {
        let mut trades: HashMap<OrderId, Vec<Option<String>>> = HashMap::new();
        for query in due {
            trades.entry(query.id).or_default().push(query.trade_no);
        }
        let ids: Vec<OrderId> = trades.keys().cloned().collect();
        let loaded = sync_apart(&*self.store.inner, &ids).await?;

        let mut searches = Vec::new();
        for (id, numbers) in &trades {
            if let Some(ItemReply::Done(order)) = loaded.get(id)
                && order.facts.status == OrderStatus::Pending
            {
                searches.push(self.search_order(id, order, gateway, numbers));
            }
        }

        join_all(searches).await.into_iter().collect()
    }

    /// Queries the due trades of an order, and stores their payments. Any other response is left to the deadline.
    async fn search_order(
        &self,
        id: &OrderId,
        order: &LoadedOrder,
        gateway: &str,
        numbers: &[Option<String>],
    ) -> Result<(), StoreError> {
        let search = TradeSearch {
            gateways: &self.gateways,
            priority: Priority::Spare,
            until: Instant::now() + BATCH_TIME_MAX,
        };
        let is_due = |trade: &PaymentFacts| {
            let is_this = |number: &String| trade.gateway == gateway && trade.trade_no == *number;
            numbers.iter().any(|number| number.as_ref().is_none_or(is_this))
        };

        for response in search.query(id, order, is_due).await {
            if response.observed.state.is_some() {
                self.gateways.metrics.early_queries.inc();
            }
            if let Some(payment) = response.received_payment() {
                self.store.inner.store_found_payment(&payment).await?;
            }
        }
        Ok(())
    }
}
