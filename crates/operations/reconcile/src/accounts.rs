//! The merchant accounts of a process.

use std::sync::Arc;

use async_trait::async_trait;
use gateway_clients::{GatewayError, Refund, RefundRequest, StatementError, TradeReport};
use gateway_statements::{Period, RowSender, Schedule, Summary};
use shop_types::GatewayName;
use worker::{AccountReader, Gateways};

use crate::inputs::Account;

/// Returns the current and replaced accounts that the process may use now. In a deployment, call
/// [`Gateways::assign`] first.
#[must_use]
pub fn accounts(gateways: &Gateways) -> Vec<Arc<dyn Account>> {
    let account = |reader| Arc::new(GatewayAccount(reader)) as Arc<dyn Account>;

    gateways.readers().into_iter().map(account).collect()
}

struct GatewayAccount(AccountReader);

#[async_trait]
impl Account for GatewayAccount {
    fn gateway(&self) -> &str {
        GatewayName(self.0.name()).current()
    }

    fn name(&self) -> &str {
        self.0.name()
    }

    fn schedule(&self) -> Option<Schedule> {
        self.0.schedule()
    }

    async fn statement(&self, period: Period, rows: RowSender) -> Result<Summary, StatementError> {
        self.0.statement(period, rows).await
    }

    async fn trade(&self, trade_no: &str) -> Result<TradeReport, GatewayError> {
        self.0.trade(trade_no).await
    }

    async fn refund(&self, request: &RefundRequest) -> Result<Refund, GatewayError> {
        self.0.refund(request).await
    }
}
