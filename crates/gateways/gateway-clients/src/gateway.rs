//! The interface that the worker uses for every payment gateway, with its requests and results.

mod error;
mod pacer;
pub(crate) mod parse;

use std::time::Duration;

use async_trait::async_trait;
use gateway_statements::{Period, RowSender, Schedule, Summary};
use http::HeaderMap;
use order::{CloseOutcome, Money, Trade};
use support::finding::Evidence;
use time::OffsetDateTime;

pub use self::error::{GatewayError, StatementError};
pub use self::pacer::{CallFailure, Pacer, call_paced};
use crate::capabilities::Capabilities;
use crate::report::{CloseReport, LastRequest, TradeReport};

/// Client for a payment gateway. Every call may be repeated without harm: queries change nothing, a trade can be closed
/// only once, and a refund is identified by its number.
#[async_trait]
pub trait PaymentGateway: Send + Sync {
    /// Returns the minimum age at which a trade may be closed.
    fn min_close_age(&self) -> Duration;

    /// Returns a name for the account that owns the trades, such as merchant and application. Two processes with
    /// different names would not find each other's trades.
    fn account(&self) -> String {
        String::new()
    }

    /// Returns all names under which another process may have registered this account. The first is [`Self::account`].
    fn accounts(&self) -> Vec<String> {
        vec![self.account()]
    }

    /// Returns the merchants or applications that this client serves, none of which may have a second gateway name.
    /// [`Self::account`] begins with the first.
    fn merchants(&self) -> Vec<String> {
        Vec::new()
    }

    /// Returns the properties that change how the worker uses this gateway.
    fn capabilities(&self) -> Capabilities {
        Capabilities::default()
    }

    /// Returns a PostgreSQL regular expression for the supported currencies. `None` means that all are supported.
    fn currencies(&self) -> Option<&'static str> {
        None
    }

    /// Returns the language of the refund reason that customers see. `None` means that the gateway does not show it.
    fn customers_language(&self) -> Option<Language> {
        None
    }

    /// Returns the number of the combined payment that the trade is part of, or else the trade's own number. The
    /// worker's circuit breaker counts failures by this number, because the trades of one combined payment fail
    /// together.
    fn payment_no<'a>(&self, trade_no: &'a str) -> &'a str {
        trade_no
    }

    /// Returns how long after its creation a trade that the gateway does not find may still appear and be paid. The
    /// worker uses the longer of this time and its own setting, so zero leaves the setting in force.
    fn payable_for(&self) -> Duration {
        Duration::ZERO
    }

    /// Returns true if a trade exists only after the customer has scanned its code or opened its page. The shop then
    /// cannot know whether it exists.
    fn has_late_trades(&self) -> bool {
        false
    }

    /// Returns a PostgreSQL regular expression for trade numbers, and its description. `None` means that all numbers
    /// are valid.
    fn trade_numbers(&self) -> Option<(&'static str, &'static str)> {
        None
    }

    /// Checks that a string can be a trade number. The error describes valid numbers.
    fn check_trade_no(&self, _trade_no: &str) -> Result<(), String> {
        Ok(())
    }

    /// Returns the current state of a trade. A trade that does not exist is a state, not an error.
    async fn query(&self, trade_no: &str) -> Result<Trade, GatewayError>;

    /// As [`Self::query`], with the details for the close protocol.
    async fn report(&self, trade_no: &str, _last: LastRequest) -> Result<TradeReport, GatewayError> {
        Ok(self.query(trade_no).await?.into())
    }

    /// Returns the gateway's ID of the customer, if the signed message about this trade has one.
    fn payer(&self, _trade: &Trade) -> Option<String> {
        None
    }

    /// Asks the gateway to close a trade, so that it can never be paid. The outcome proves nothing; query the trade
    /// again.
    async fn close(&self, trade_no: &str) -> Result<CloseOutcome, GatewayError>;

    /// As [`Self::close`], with the final state of the trade or the reason of a rejection, if the response has it.
    async fn close_with_report(&self, trade_no: &str) -> Result<CloseReport, GatewayError> {
        Ok(self.close(trade_no).await?.into())
    }

    /// Asks the gateway to release an authorization that it has reported as [`Phase::Authorized`](crate::Phase).
    async fn release(&self, _transaction_id: &str) -> Result<CloseReport, GatewayError> {
        Ok(CloseOutcome::Unsupported.into())
    }

    /// Refunds a payment. A repeated request with the same number refunds nothing more.
    async fn refund(&self, request: &RefundRequest) -> Result<Refund, GatewayError>;

    /// Returns the current state of the refund that this request has started.
    async fn query_refund(&self, request: &RefundRequest) -> Result<Refund, GatewayError>;

    /// Returns the periods of the account's statements, or `None` if the gateway has no statements.
    fn statement_schedule(&self) -> Option<Schedule> {
        None
    }

    /// Sends the rows of one period of the schedule. Each request waits for the pacer, and is retried after a temporary
    /// failure. Rows may repeat. After an error, the caller must discard them.
    async fn statement(
        &self,
        _period: Period,
        _pacer: &dyn Pacer,
        _rows: RowSender,
    ) -> Result<Summary, StatementError> {
        Err(StatementError::Invalid("the gateway has no statements".to_owned()))
    }

    /// Tests the credentials that a query does not use. No trade changes, and no money moves.
    async fn check_other_credentials(&self) -> Evidence {
        Evidence::default()
    }

    /// Returns the response that the gateway expects if this notification is accepted. After any other one, it repeats
    /// the notification.
    fn acknowledgement(&self, _notification: &[u8]) -> Acknowledgement {
        Acknowledgement::EMPTY
    }

    /// Verifies and reads a notification from the gateway.
    ///
    /// # Errors
    /// [`GatewayError::Protocol`] if the notification is forged, stale or invalid. It must change nothing and be
    /// rejected with a client error.
    async fn parse_notification(&self, headers: &HeaderMap, body: &[u8]) -> Result<Notification, GatewayError>;
}

/// Response to an accepted notification.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Acknowledgement {
    /// HTTP status.
    pub status: u16,
    /// Body, as plain text.
    pub body: &'static str,
}

impl Acknowledgement {
    pub(crate) const EMPTY: Self = Self { status: 204, body: "" };
}

/// Request to refund a payment in full.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RefundRequest {
    /// Number of the trade that was paid.
    pub trade_no: String,
    /// Gateway's own number of the payment.
    pub transaction_id: String,
    /// Number of the refund, which prevents a second refund however often the request is repeated; see
    /// [`refund_no`](crate::refund_no).
    pub refund_no: String,
    /// Amount of the payment, all of which is refunded.
    pub amount: Money,
    /// Reason for the refund. If the gateway shows it to the customer, it is [`Language::refund_reason`].
    pub reason: String,
}

/// A refund as the gateway reports it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Refund {
    /// Current state.
    pub state: RefundState,
    /// Time at which the customer received the money.
    pub succeeded_at: Option<OffsetDateTime>,
}

impl Refund {
    /// Returns a refund in this state, without a completion time.
    pub(crate) fn in_state(state: RefundState) -> Self {
        Self {
            state,
            succeeded_at: None,
        }
    }
}

/// State of a refund.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RefundState {
    /// The refund was accepted and is in progress.
    Processing,
    /// The customer has received the money.
    Succeeded,
    /// The gateway has given up the refund.
    Closed,
    /// The refund cannot be completed, for example because the customer's account no longer exists. An operator must
    /// complete it at the gateway.
    Abnormal,
    /// The refund cannot start or continue without an operator, for this reason.
    Blocked(String),
    /// The gateway has no such refund.
    NotFound,
    /// State that this version does not support, under the gateway's own name.
    Unrecognized(String),
}

/// Verified content of a notification.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Notification {
    /// A trade has changed.
    Trade {
        /// Number of the trade.
        trade_no: String,
        /// Current state of the trade.
        trade: Trade,
    },
    /// Several trades of one payment have changed.
    Trades(Vec<NotifiedTrade>),
    /// A refund has changed.
    Refund {
        /// Number of the refund.
        refund_no: String,
        /// Current state of the refund.
        refund: Refund,
    },
    /// A trade has changed, and must be queried. It may belong to another system that uses the same account.
    TradeChanged {
        /// Numbers under which the shop may have recorded the trade.
        trade_numbers: Vec<String>,
        /// True if the change may be a payment or an authorization.
        may_be_paid: bool,
    },
    /// A refund has changed, and must be queried.
    RefundChanged {
        /// Number of the refund.
        refund_no: String,
    },
    /// The notification is genuine, but concerns neither a trade nor a refund. Contains its event type.
    Other(String),
}

/// Trade in a notification about several trades.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NotifiedTrade {
    /// Number of the trade.
    pub trade_no: String,
    /// Number of the trade without that of its combined payment. The shop may have recorded the trade under this number
    /// instead of `trade_no`.
    pub other_no: Option<String>,
    /// Current state of the trade.
    pub trade: Trade,
}

/// Language of customers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Language {
    /// English.
    English,
    /// Simplified Chinese.
    Chinese,
}

impl Language {
    /// Returns the reason of every refund, as gateways show it to customers. WeChat Pay allows up to 80 bytes.
    #[must_use]
    pub fn refund_reason(self) -> &'static str {
        match self {
            Self::English => "Refund of your payment",
            Self::Chinese => "订单退款",
        }
    }
}
