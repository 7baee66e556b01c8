//! The errors of gateway calls and of downloads.

use http::header::DATE;
use http::{HeaderMap, StatusCode};
use signed_http::{TransportError, TransportErrorKind};
use support::rejection::Rejection;
use time::OffsetDateTime;
use time::format_description::well_known::Rfc2822;

/// Largest clock skew for which `with_clock_hint` adds no hint. Gateways reject signatures at 300 s or more.
const SKEW_MAX: time::Duration = time::Duration::seconds(60);

/// Advice for `NOT_ENOUGH`. Older accounts pay refunds only from unsettled funds, which a top-up does not raise.
const WECHAT_LOW_BALANCE: &str = "the balance of the merchant account is too low; top it up, and if the account \
    refunds from unsettled funds, wait for new payments or refund from the available balance in the merchant portal";

/// Reason why a call to a gateway gave no usable response. An error proves nothing about the state of the trade.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum GatewayError {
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

/// Reason why a statement was not downloaded.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum StatementError {
    /// The gateway has not produced the statement yet.
    #[error("the statement is not ready")]
    NotReady,
    /// The statement is truncated or too large, contradicts its own totals, or cannot be stored.
    #[error("{0}")]
    Invalid(String),
    /// The gateway limits the requests for statements, with this code, and waiting has not helped.
    #[error("the gateway limits the requests for statements ({0}); try again in a few minutes")]
    Limited(String),
    /// A call has failed.
    #[error(transparent)]
    Gateway(#[from] GatewayError),
}

impl GatewayError {
    /// Returns a short, stable name of the kind, for metrics and logs.
    #[must_use]
    pub fn kind(&self) -> &'static str {
        self.into()
    }

    /// Returns true if the merchant's balance at the gateway is too low for a refund.
    #[must_use]
    pub fn is_insufficient_balance(&self) -> bool {
        self.refund_rejection() == Some(Rejection::LowBalance)
    }

    /// Returns the meaning of this error as the response to a refund, if its code is a common one.
    #[must_use]
    pub fn refund_rejection(&self) -> Option<Rejection> {
        let Self::Rejected { code, .. } = self else {
            return None;
        };

        // Alipay's codes start with `ACQ.`, Stripe's are in lower case, and the others are WeChat Pay's.
        Some(match code.as_str() {
            // `NOT_ENOUGH` or `NOTENOUGH` at WeChat Pay, `ACQ.SELLER_BALANCE_NOT_ENOUGH` at Alipay.
            _ if code.to_ascii_uppercase().replace('_', "").contains("NOTENOUGH") => Rejection::LowBalance,
            "balance_insufficient" => Rejection::LowBalance,
            "ACQ.TRADE_HAS_FINISHED" | "TRADE_OVERDUE" => Rejection::PeriodOver,
            "ACQ.BUYER_ENABLE_STATUS_FORBID" | "ACQ.BUYER_NOT_EXIST" | "USER_ACCOUNT_ABNORMAL" => {
                Rejection::CustomerAccount
            }
            "ACQ.REASON_TRADE_BEEN_FREEZEN" | "charge_disputed" | "refund_disputed_payment" => Rejection::Disputed,
            "charge_already_refunded" => Rejection::AlreadyRefunded,
            "ACQ.REFUND_AMT_NOT_EQUAL_TOTAL" => Rejection::AmountTooHigh,
            _ => return None,
        })
    }

    /// Returns the cause and the next step for [`Self::refund_rejection`].
    #[must_use]
    pub fn refund_advice(&self) -> Option<&'static str> {
        match self {
            Self::Rejected { code, .. } if code.replace('_', "") == "NOTENOUGH" => Some(WECHAT_LOW_BALANCE),
            _ => self.refund_rejection().map(Rejection::meaning),
        }
    }

    /// Returns true if the same request may succeed later.
    pub(crate) fn is_temporary(&self) -> bool {
        matches!(self, Self::Transient(_) | Self::RateLimited(_))
    }

    /// Returns the error for an HTTP error of a gateway that reports its own errors with status 200.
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

    /// Adds a hint to an authentication error if this machine's clock differs from the gateway's.
    pub(crate) fn with_clock_hint(self, headers: &HeaderMap, now: OffsetDateTime) -> Self {
        let Self::Unauthenticated(detail) = &self else {
            return self;
        };
        let Some(gateway_time) = date_header(headers) else {
            return self;
        };

        let skew = now - gateway_time;
        if skew.abs() <= SKEW_MAX {
            return self;
        }

        let direction = if skew.is_negative() { "behind" } else { "ahead of" };
        let seconds = skew.abs().as_seconds_f64().round();
        Self::Unauthenticated(format!(
            "{detail}; the clock of this machine is {seconds} s {direction} the gateway's: synchronize it by NTP"
        ))
    }
}

impl From<TransportError> for GatewayError {
    fn from(error: TransportError) -> Self {
        match error.kind {
            TransportErrorKind::CertificateRejected => Self::Unauthenticated(error.message),
            _ => Self::Transient(error.message),
        }
    }
}

impl From<http::Error> for GatewayError {
    fn from(error: http::Error) -> Self {
        Self::Misconfigured(format!("the request is not valid: {error}"))
    }
}

fn date_header(headers: &HeaderMap) -> Option<OffsetDateTime> {
    let date = headers.get(DATE)?.to_str().ok()?;
    OffsetDateTime::parse(date, &Rfc2822).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn authentication_errors_mention_the_clock_only_if_it_is_skewed() {
        let headers = HeaderMap::from_iter([(DATE, "Sun, 22 Nov 2026 08:30:00 GMT".parse().unwrap())]);

        for (skew_s, has_hint) in [(0, false), (60, false), (61, true), (-61, true)] {
            let now = crate::fakes::NOW + time::Duration::seconds(skew_s);
            let error = GatewayError::Unauthenticated("SIGN_ERROR".to_owned()).with_clock_hint(&headers, now);

            assert_eq!(error.to_string().contains("NTP"), has_hint, "{skew_s} s: {error}");
        }
    }

    #[test]
    fn an_insufficient_balance_is_recognized_at_every_gateway() {
        let rejected = |code: &str| GatewayError::Rejected {
            code: code.to_owned(),
            detail: String::new(),
        };

        for code in ["NOT_ENOUGH", "ACQ.SELLER_BALANCE_NOT_ENOUGH", "balance_insufficient"] {
            assert!(rejected(code).is_insufficient_balance(), "{code}");
        }
        assert!(!rejected("charge_disputed").is_insufficient_balance());

        for (code, is_wechat) in [
            ("NOT_ENOUGH", true),
            ("NOTENOUGH", true),
            ("balance_insufficient", false),
        ] {
            let advice = rejected(code).refund_advice().unwrap();
            assert_eq!(advice.contains("available balance"), is_wechat, "{code}");
        }
    }

    #[test]
    fn only_known_codes_have_a_meaning() {
        for (code, expected) in [
            ("ACQ.TRADE_HAS_FINISHED", Some(Rejection::PeriodOver)),
            ("USER_ACCOUNT_ABNORMAL", Some(Rejection::CustomerAccount)),
            ("charge_disputed", Some(Rejection::Disputed)),
            ("ACQ.SOMETHING_NEW", None),
        ] {
            let error = GatewayError::Rejected {
                code: code.to_owned(),
                detail: String::new(),
            };
            assert_eq!(error.refund_rejection(), expected, "{code}");
        }
    }
}
