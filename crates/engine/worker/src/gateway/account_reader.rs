//! Read-only calls for a reconciliation.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use gateway_clients::{
    GatewayError, LastRequest, Pacer, Refund, RefundRequest, StatementError, TradeReport, call_paced,
};
use gateway_statements::{Period, RowSender, Schedule, Summary};
use order::{Trade, TradeState};

use super::gateway_client::GatewayClient;

/// Longest wait for spare capacity, after which a call queues like any other. A bill's URL may expire after 30 s.
const YIELD_MAX: Duration = Duration::from_secs(10);

/// Read access to one merchant account. Its calls share the account's rate limit, give way to closes, and are retried.
/// They bypass the circuit breakers, so that a rejected download or an old trade cannot stop closes.
pub struct AccountReader {
    pub(super) client: Arc<GatewayClient>,
}

impl AccountReader {
    /// Returns the name that the account has in the table `payments`.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.client.name
    }

    /// Returns the periods of the statements, or `None` if the gateway has no statements.
    #[must_use]
    pub fn schedule(&self) -> Option<Schedule> {
        self.client.gateway.statement_schedule()
    }

    /// Sends the rows of a statement. The download takes no permit from other calls, because it may last minutes.
    pub async fn statement(&self, period: Period, rows: RowSender) -> Result<Summary, StatementError> {
        self.client.gateway.statement(period, self, rows).await
    }

    /// Returns the current state of a trade. A number that the gateway does not allow is not found.
    pub async fn trade(&self, trade_no: &str) -> Result<TradeReport, GatewayError> {
        let gateway = &self.client.gateway;
        if gateway.check_trade_no(trade_no).is_err() {
            return Ok(Trade::in_state(TradeState::NotFound).into());
        }

        call_paced(self, || self.query(gateway.report(trade_no, LastRequest::None))).await
    }

    /// Returns the current state of a refund.
    pub async fn refund(&self, request: &RefundRequest) -> Result<Refund, GatewayError> {
        call_paced(self, || self.query(self.client.gateway.query_refund(request))).await
    }

    async fn query<T>(&self, call: impl Future<Output = Result<T, GatewayError>>) -> Result<T, GatewayError> {
        let _permit = self.client.permits.acquire_call().await;
        self.client.call_within_timeout(call).await
    }
}

#[async_trait]
impl Pacer for AccountReader {
    async fn wait(&self) {
        // An open circuit breaker leaves no spare capacity, and stays open for as long as no order is due.
        if self.client.unavailable_for().is_none() {
            let _ = tokio::time::timeout(YIELD_MAX, self.client.wait_for_spare_capacity()).await;
        }

        self.client.rate_limit.wait().await;
    }

    fn record(&self, error: Option<&GatewayError>) {
        self.client.record_for_rate_limit(error);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fakes::{FakeGateway, gateways};

    #[tokio::test]
    async fn rejected_calls_open_no_circuit_breaker() {
        let error = GatewayError::Unauthenticated("NO_AUTH".to_owned());
        let gateways = gateways(FakeGateway::returning(Err(error.clone())));
        let reader = gateways.readers().remove(0);

        for number in 0..20 {
            assert_eq!(reader.trade(&number.to_string()).await, Err(error.clone()));
        }

        assert_eq!(gateways.unavailable_for(), None);
    }

    #[tokio::test(start_paused = true)]
    async fn a_call_gives_way_to_the_workers_closes_for_a_limited_time() {
        let gateways = gateways(FakeGateway::paid());
        let client = gateways.client("wechat").unwrap();
        let _closes = Vec::from_iter((0..=client.settings.calls_in_flight_max).map(|_| client.backlog.enter()));
        let reader = gateways.readers().remove(0);

        assert!(tokio::time::timeout(YIELD_MAX / 2, reader.trade("1")).await.is_err());
        assert!(tokio::time::timeout(YIELD_MAX * 2, reader.trade("1")).await.is_ok());
    }
}
