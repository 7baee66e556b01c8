//! Read access to a merchant account.

use async_trait::async_trait;
use gateway_clients::{GatewayError, Refund, RefundRequest, StatementError, TradeReport};
use gateway_statements::{Period, RowSender, Schedule, Summary};

/// Merchant account at a gateway. Implementations keep to the rate limit, and retry temporary failures.
#[async_trait]
pub trait Account: Send + Sync {
    /// Returns the name of the gateway, such as `wechat` or `wechat:app`.
    fn gateway(&self) -> &str;

    /// Returns the name under which Overdue records the account's trades: that of the gateway, with the suffix
    /// `@account` if the account was replaced.
    fn name(&self) -> &str;

    /// Returns the periods of the statements, or `None` if the gateway has no statements.
    fn schedule(&self) -> Option<Schedule>;

    /// Sends the rows of one period of the schedule. Rows may repeat. After an error, the caller must discard them.
    async fn statement(&self, period: Period, rows: RowSender) -> Result<Summary, StatementError>;

    /// Returns the current state of a trade. A number that the gateway does not allow is not found.
    async fn trade(&self, trade_no: &str) -> Result<TradeReport, GatewayError>;

    /// Returns the current state of a refund.
    async fn refund(&self, request: &RefundRequest) -> Result<Refund, GatewayError>;
}
