//! Payment gateway in memory.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use async_trait::async_trait;
use gateway_clients::{GatewayError, Notification, PaymentGateway, Refund, RefundRequest};
use http::HeaderMap;
use order::{CloseOutcome, Trade, TradeState};
use tokio_util::sync::CancellationToken;

use super::cny;
use crate::gateway::gateway_settings::GatewaySettings;
use crate::gateway::gateways::Gateways;

/// Returns a gateway named `wechat` with default limits.
pub(crate) fn gateways(gateway: FakeGateway) -> Gateways {
    let gateway: Arc<dyn PaymentGateway> = Arc::new(gateway);
    Gateways::new(
        HashMap::from([("wechat".to_owned(), gateway)]),
        GatewaySettings::default(),
    )
}

/// Payment gateway that returns the same trade for every query after `unpaid_queries`.
pub(crate) struct FakeGateway {
    pub(crate) trade: Result<Trade, GatewayError>,
    /// Number of queries at the start that report an unpaid trade.
    pub(crate) unpaid_queries: u32,
    /// Response to every close.
    pub(crate) close: Result<CloseOutcome, GatewayError>,
    /// Number of queries so far.
    pub(crate) queries: Arc<AtomicU32>,
    /// Token that blocks queries until it is cancelled.
    pub(crate) gate: CancellationToken,
    pub(crate) account: String,
}

impl FakeGateway {
    pub(crate) fn returning(trade: Result<Trade, GatewayError>) -> Self {
        let gate = CancellationToken::new();
        gate.cancel();
        Self {
            trade,
            unpaid_queries: 0,
            close: Ok(CloseOutcome::Accepted),
            queries: Arc::default(),
            gate,
            account: String::new(),
        }
    }

    pub(crate) fn in_state(state: TradeState) -> Self {
        Self::returning(Ok(Trade::in_state(state)))
    }

    pub(crate) fn paid() -> Self {
        let trade = Trade {
            transaction_id: Some("4200".to_owned()),
            amount: Some(cny(1999)),
            ..Trade::in_state(TradeState::Paid)
        };
        Self::returning(Ok(trade))
    }
}

#[async_trait]
impl PaymentGateway for FakeGateway {
    fn account(&self) -> String {
        self.account.clone()
    }

    fn min_close_age(&self) -> Duration {
        Duration::ZERO
    }

    async fn query(&self, _: &str) -> Result<Trade, GatewayError> {
        let earlier_queries = self.queries.fetch_add(1, Ordering::Relaxed);
        self.gate.cancelled().await;

        if earlier_queries < self.unpaid_queries {
            return Ok(Trade::in_state(TradeState::NotPaid));
        }
        self.trade.clone()
    }

    async fn close(&self, _: &str) -> Result<CloseOutcome, GatewayError> {
        self.close.clone()
    }

    async fn refund(&self, _: &RefundRequest) -> Result<Refund, GatewayError> {
        Err(GatewayError::Transient("not in this test".to_owned()))
    }

    async fn query_refund(&self, _: &RefundRequest) -> Result<Refund, GatewayError> {
        Err(GatewayError::Transient("not in this test".to_owned()))
    }

    async fn parse_notification(&self, _: &HeaderMap, _: &[u8]) -> Result<Notification, GatewayError> {
        Err(GatewayError::Protocol("not in this test".to_owned()))
    }
}
