//! The interface that the worker uses for every payment gateway, with its requests, results and faults. Helpers that
//! the clients share follow at the end.

use std::fmt;
use std::time::Duration;

use async_trait::async_trait;
use http::header::DATE;
use http::{HeaderMap, StatusCode};
use order::{CloseOutcome, Money, Trade};
use serde::de::Error as _;
use serde::{Deserialize, Deserializer};
use serde_json::Value;
use signed::{NoAnswer, TransportFault};
use support::finding::Evidence;
use time::OffsetDateTime;
use time::format_description::well_known::Rfc2822;

use crate::capabilities::Capabilities;
use crate::report::{LastRequest, TradeReport};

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

    /// Checks that a text can be a trade number. The error describes valid numbers.
    fn check_trade_no(&self, _trade_no: &str) -> Result<(), String> {
        Ok(())
    }

    /// Returns the current state of a trade. A trade that does not exist is a state, not a fault.
    async fn query(&self, trade_no: &str) -> Result<Trade, GatewayFault>;

    /// As [`Self::query`], with the details for the close protocol.
    async fn report(&self, trade_no: &str, _last: LastRequest) -> Result<TradeReport, GatewayFault> {
        Ok(self.query(trade_no).await?.into())
    }

    /// Asks the gateway to close a trade, so that it can never be paid. The outcome proves nothing; query the trade
    /// again.
    async fn close(&self, trade_no: &str) -> Result<CloseOutcome, GatewayFault>;

    /// Asks the gateway to release an authorization that it has reported as [`Phase::Authorized`](crate::Phase).
    async fn release(&self, _transaction_id: &str) -> Result<CloseOutcome, GatewayFault> {
        Ok(CloseOutcome::Unsupported)
    }

    /// Refunds a payment. A repeated request with the same number refunds nothing more.
    async fn refund(&self, request: &RefundRequest) -> Result<Refund, GatewayFault>;

    /// Returns the current state of the refund that this request has started.
    async fn query_refund(&self, request: &RefundRequest) -> Result<Refund, GatewayFault>;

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
    /// [`GatewayFault::Protocol`] if the notification is forged, stale or invalid. It must change nothing and be
    /// answered with a client error.
    async fn parse_notification(&self, headers: &HeaderMap, body: &[u8]) -> Result<Notification, GatewayFault>;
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
    /// The refund cannot begin or continue without a person, for this reason.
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
    /// The notification is genuine, but concerns neither a trade nor a refund. The text is its type.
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

/// Reason why a call to a gateway gave no usable response. A fault proves nothing about the state of the trade.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum GatewayFault {
    /// The gateway did not respond, or cannot respond now. The same request may succeed later.
    #[error("no answer: {0}")]
    Transient(String),
    /// The merchant has sent too many requests. All calls should pause for a while.
    #[error("too many requests: {0}")]
    RateLimited(String),
    /// The gateway rejects the merchant's identity: a key or certificate is wrong.
    #[error("the gateway rejects the signature or the merchant's rights: {0}")]
    Unauthenticated(String),
    /// The gateway rejects the request itself: merchant, application or URL are wrong.
    #[error("the settings of the gateway are wrong: {0}")]
    Misconfigured(String),
    /// The gateway rejects the call for this trade or refund in its current state.
    #[error("the gateway rejected the call: {code}: {detail}")]
    Rejected {
        /// Error code of the gateway.
        code: String,
        /// Error message of the gateway.
        detail: String,
    },
    /// The message cannot be trusted or understood: it is unsigned, wrongly signed, stale, or describes something else.
    #[error("the gateway's message is not valid: {0}")]
    Protocol(String),
    /// The call was not made, because it needs an optional credential that is not configured. A retry does not help.
    #[error("{0}")]
    MissingCredential(String),
}

impl GatewayFault {
    /// Returns a short, stable name of the kind, for metrics and logs.
    #[must_use]
    pub fn kind(&self) -> &'static str {
        self.into()
    }

    /// Returns true if the merchant has too little money at the gateway for a refund.
    #[must_use]
    pub fn lacks_money(&self) -> bool {
        let Self::Rejected { code, .. } = self else {
            return false;
        };

        // `NOT_ENOUGH` or `NOTENOUGH` at WeChat Pay, `ACQ.SELLER_BALANCE_NOT_ENOUGH` at Alipay.
        code.to_ascii_uppercase().replace('_', "").contains("NOTENOUGH") || code == "balance_insufficient"
    }

    /// Returns the fault for an HTTP error of a gateway that reports its own errors with status 200.
    pub(crate) fn from_status(status: StatusCode) -> Self {
        let detail = format!("HTTP {}", status.as_u16());
        match status.as_u16() {
            429 => Self::RateLimited(detail),
            408 | 500..=599 => Self::Transient(detail),
            _ => Self::Protocol(detail),
        }
    }

    /// Appends a note in parentheses to the message.
    pub(crate) fn with_note(mut self, note: &str) -> Self {
        let (Self::Transient(detail)
        | Self::RateLimited(detail)
        | Self::Unauthenticated(detail)
        | Self::Misconfigured(detail)
        | Self::Rejected { detail, .. }
        | Self::Protocol(detail)
        | Self::MissingCredential(detail)) = &mut self;

        *detail += &format!(" ({note})");
        self
    }

    /// Adds a hint to an authentication fault if this machine's clock differs from the gateway's.
    pub(crate) fn with_clock(self, headers: &HeaderMap, now: OffsetDateTime) -> Self {
        let Self::Unauthenticated(detail) = self else {
            return self;
        };
        let date = headers
            .get(DATE)
            .and_then(|date| OffsetDateTime::parse(date.to_str().ok()?, &Rfc2822).ok());
        let skew = date.map(|date| now - date).filter(|skew| skew.abs() > SKEW_MAX);
        let hint = skew.map_or_else(String::new, |skew| {
            let way = if skew.is_negative() { "behind" } else { "ahead of" };
            let seconds = skew.abs().as_seconds_f64().round();
            format!("; the clock of this machine is {seconds} s {way} the gateway's: synchronize it by NTP")
        });
        Self::Unauthenticated(detail + &hint)
    }
}

/// Returns the fault for an unsigned error about the state of a trade. It may come from a proxy, so it proves nothing
/// about the trade.
pub(crate) fn unsigned(refusal: &impl fmt::Debug) -> GatewayFault {
    GatewayFault::Protocol(format!("{refusal:?}, which counts only with a signature"))
}

/// Largest difference between the clocks for which `with_clock` adds no hint. Gateways reject signatures if the clocks
/// differ by 300 s or more.
const SKEW_MAX: time::Duration = time::Duration::seconds(60);

/// Returns the fault for a message that cannot be trusted or understood.
pub(crate) fn invalid(detail: &str) -> GatewayFault {
    GatewayFault::Protocol(detail.to_owned())
}

/// Checks that a response has the requested number. `subject` is the kind of thing that it describes.
pub(crate) fn check_number(reported: &str, requested: &str, subject: &str) -> Result<(), GatewayFault> {
    if reported == requested {
        Ok(())
    } else {
        Err(invalid(&format!("it describes another {subject}")))
    }
}

impl From<TransportFault> for GatewayFault {
    fn from(fault: TransportFault) -> Self {
        match fault.kind {
            NoAnswer::CertificateRejected => Self::Unauthenticated(fault.what),
            _ => Self::Transient(fault.what),
        }
    }
}

impl From<http::Error> for GatewayFault {
    fn from(error: http::Error) -> Self {
        Self::Misconfigured(format!("the request is not valid: {error}"))
    }
}

/// Describes the discrepancy of a trade that belongs to another application.
pub(crate) fn foreign_application(app_id: &str, configured: &[String]) -> String {
    format!(
        "the trade belongs to application {app_id}, which is not among the configured ones: {}",
        configured.join(", ")
    )
}

/// Splits a list at commas, ASCII or Chinese ones.
pub(crate) fn listed(text: &str) -> Vec<String> {
    let parts = text.split([',', '\u{ff0c}']).map(str::trim);
    parts.filter(|part| !part.is_empty()).map(str::to_owned).collect()
}

/// Truncates a gateway's text to a length that fits into logs and headers.
pub(crate) fn shortened(text: &str) -> String {
    const CHARACTERS_MAX: usize = 200;
    text.chars().take(CHARACTERS_MAX).collect()
}

/// Parses JSON. The error gives the position of the mistake, but quotes nothing of the content.
pub(crate) fn parse_json<'a, T: Deserialize<'a>>(body: &'a [u8]) -> Result<T, GatewayFault> {
    serde_json::from_slice(body).map_err(|error| {
        let text = error.to_string();
        if [BAD_AMOUNT, "missing field"]
            .iter()
            .any(|known| text.starts_with(known))
        {
            return GatewayFault::Protocol(format!("the body is not as expected: {text}"));
        }
        let (line, column) = (error.line(), error.column());
        GatewayFault::Protocol(format!(
            "the body is not the expected JSON: line {line}, column {column}"
        ))
    })
}

const BAD_AMOUNT: &str = "an amount must be a whole number of the currency's smallest unit, such as 1999";

/// Deserializes an amount in the smallest unit of a currency, as a number or as text.
pub(crate) fn minor_units<'de, D: Deserializer<'de>>(deserializer: D) -> Result<i64, D::Error> {
    optional_minor_units(deserializer)?.ok_or_else(|| D::Error::custom(BAD_AMOUNT))
}

/// As [`minor_units`]; null stands for `None`.
pub(crate) fn optional_minor_units<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<i64>, D::Error> {
    let minor = match Value::deserialize(deserializer)? {
        Value::Null => return Ok(None),
        Value::String(text) => text.trim().parse().ok(),
        number => number.as_i64(),
    };
    minor.map(Some).ok_or_else(|| D::Error::custom(BAD_AMOUNT))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rejected_signature_is_blamed_on_the_clock_only_if_that_is_wrong() {
        let headers = HeaderMap::from_iter([(DATE, "Sun, 22 Nov 2026 08:30:00 GMT".parse().unwrap())]);
        for (skew_s, has_hint) in [(0, false), (60, false), (61, true), (-61, true)] {
            let now = crate::fakes::NOW + time::Duration::seconds(skew_s);
            let fault = GatewayFault::Unauthenticated("SIGN_ERROR".to_owned()).with_clock(&headers, now);
            assert_eq!(fault.to_string().contains("NTP"), has_hint, "{skew_s} s: {fault}");
        }
    }

    #[test]
    fn the_error_for_a_wrong_body_names_missing_fields_and_quotes_no_content() {
        let error = |body: &str| {
            parse_json::<crate::signed_http::TradeBody>(body.as_bytes())
                .unwrap_err()
                .to_string()
        };
        assert!(error(r#"{"state":"paid"}"#).contains("trade_no"));
        assert!(error(r#"{"amount_minor":19.99}"#).contains(BAD_AMOUNT));
        assert!(!error(r#"{"combined":"Zhang San"}"#).contains("Zhang"));
    }
}
