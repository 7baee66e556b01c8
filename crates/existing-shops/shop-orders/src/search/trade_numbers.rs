//! Stores the trade numbers of waiting orders. Many shops overwrite the number for another attempt, while the customer
//! can still pay the earlier one.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Instant;

use connector::Connector;
use database::Client;
use order::OrderId;
use store::StoreError;
use store::money::gateways::registered_gateways;
use store::orders::remote::{RemoteOrderTable, RemoteTrade};
use store::watch::{WatchLog, WatchedAttempt};
use tokio::sync::Mutex;
use trace::Throttle;

use crate::tables::store_error;

/// Pause after reading the trades of new orders, as a multiple of the time that it took. It limits the load if the
/// query has no index.
const PAUSE_FACTOR: u32 = 10;

/// Reader of the trades of waiting orders.
pub(super) struct TradeNumbers {
    connector: Arc<dyn Connector>,
    client: Client,
    /// Log of the dry run, which gets the trades instead of the copies.
    pub(super) watch: Option<WatchLog>,
    paused_until: Mutex<Instant>,
    warnings: Throttle,
}

impl TradeNumbers {
    pub(super) fn new(connector: Arc<dyn Connector>, client: Client) -> Self {
        Self {
            connector,
            client,
            watch: None,
            paused_until: Mutex::new(Instant::now()),
            warnings: Throttle::default(),
        }
    }

    /// Stores the trades of new orders. During a pause, they are left to the next check of all pending orders.
    pub(super) async fn remember_new(&self, ids: &[OrderId]) {
        let Ok(mut paused_until) = self.paused_until.try_lock() else {
            return;
        };

        let started = Instant::now();
        if started >= *paused_until {
            self.remember(ids).await;
            *paused_until = Instant::now() + started.elapsed().saturating_mul(PAUSE_FACTOR);
        }
    }

    /// Stores the trades of orders that are on record. A failure does not stop the search, because the trades are read
    /// again before an order closes.
    pub(super) async fn remember(&self, ids: &[OrderId]) {
        if let Err(error) = self.read_and_store(ids).await
            && let Some(more) = self.warnings.lets_through("trades")
        {
            tracing::warn!(%error, more, "the trade numbers of pending orders cannot be stored");
        }
    }

    async fn read_and_store(&self, ids: &[OrderId]) -> Result<(), StoreError> {
        if ids.is_empty() || !self.connector.profile().has_trades {
            return Ok(());
        }

        // A dry run needs the trades only for early queries.
        if let Some(log) = &self.watch
            && !log.queries_early().await?
        {
            return Ok(());
        }

        let gateways = registered_gateways(&self.client).await?;
        if gateways.is_empty() {
            return Ok(());
        }

        // The query also returns other orders, whose copy may belong to an earlier order with the same ID.
        let wanted: HashSet<&OrderId> = ids.iter().collect();
        let mut trades = Vec::new();
        for (id, trade) in self.connector.trades(ids).await.map_err(store_error)? {
            if wanted.contains(&id) && gateways.iter().any(|gateway| gateway.name == trade.gateway) {
                trades.push(RemoteTrade {
                    order_id: id,
                    gateway: trade.gateway,
                    trade_no: trade.trade_no,
                });
            }
        }

        if let Some(log) = &self.watch {
            let attempts: Vec<_> = trades.into_iter().map(to_attempt).collect();
            return log.record_attempts(&attempts).await;
        }

        RemoteOrderTable::new(self.client.clone())
            .remember_trades(&trades)
            .await
    }
}

fn to_attempt(trade: RemoteTrade) -> WatchedAttempt {
    WatchedAttempt {
        order_id: trade.order_id.to_string(),
        gateway: trade.gateway,
        trade_no: trade.trade_no,
        begun_at: None,
    }
}
