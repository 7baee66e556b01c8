//! States and error codes of WeChat Pay. The meaning of an error is in its `code` (`err_code` in API v2), which may
//! come with different HTTP statuses and spellings; the message is for operators.

use http::HeaderMap;
use order::{CloseOutcome, Trade, TradeState};
use time::OffsetDateTime;

use super::route::Lookup;
use crate::gateway::parse::truncate;
use crate::{GatewayError, Refund, RefundState};

pub(super) fn trade_state(name: &str) -> TradeState {
    match name {
        "SUCCESS" => TradeState::Paid,
        "NOTPAY" => TradeState::NotPaid,
        "CLOSED" => TradeState::Closed,
        "REFUND" => TradeState::Refunded,
        "USERPAYING" | "ACCEPT" => TradeState::UserPaying,
        "PAYERROR" => TradeState::Failed,
        "REVOKED" => TradeState::Revoked,
        other => TradeState::Unrecognized(truncate(other)),
    }
}

pub(super) fn refund_state(name: &str) -> RefundState {
    match name {
        "PROCESSING" => RefundState::Processing,
        "SUCCESS" => RefundState::Succeeded,
        "CLOSED" | "REFUNDCLOSE" => RefundState::Closed,
        "ABNORMAL" | "CHANGE" => RefundState::Abnormal,
        other => RefundState::Unrecognized(truncate(other)),
    }
}

/// Meaning of an error code, independent of the call.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Rejection {
    /// The trade does not exist.
    NotFound,
    /// The refund does not exist.
    NoSuchResource,
    /// The trade is already paid.
    Paid,
    /// The trade is already closed.
    Closed,
    /// The customer is paying at this moment.
    UserPaying,
    /// The day has no bill.
    NoBill,
    /// The bill is being produced.
    BillNotReady,
    /// The call failed, and the state of the trade is unknown.
    Error(GatewayError),
}

/// Returns the meaning of an error. `code` is that of the body, if there is one.
pub(super) fn classify(status: u16, code: Option<&str>, message: &str) -> Rejection {
    let Some(code) = code else {
        return classify_without_code(status);
    };

    let detail = if status == 200 {
        format!("{code}: {message}")
    } else {
        format!("{code} (HTTP {status}): {message}")
    };

    // WeChat Pay spells the same code with and without underscores: `ORDER_PAID`, `ORDERPAID`.
    let normalized = code.replace('_', "").to_ascii_uppercase();
    let error = match normalized.as_str() {
        "ORDERNOTEXIST" => return Rejection::NotFound,
        "RESOURCENOTEXISTS" | "REFUNDNOTEXIST" => return Rejection::NoSuchResource,
        "ORDERPAID" => return Rejection::Paid,
        "ORDERCLOSED" => return Rejection::Closed,
        "USERPAYING" => return Rejection::UserPaying,
        "NOSTATEMENTEXIST" => return Rejection::NoBill,
        "STATEMENTCREATING" => return Rejection::BillNotReady,
        "FREQUENCYLIMITED" | "RATELIMITEXCEEDED" | "RATELIMITED" | "FREQUENCYLIMITEXCEED" | "INVALIDREQTOOMUCH" => {
            GatewayError::RateLimited(detail)
        }
        "SYSTEMERROR" | "BANKERROR" | "BIZERRNEEDRETRY" => GatewayError::Transient(detail),
        "SIGNERROR" | "NOAUTH" | "CERTERROR" => GatewayError::Unauthenticated(detail),
        "PARAMERROR" | "INVALIDREQUEST" | "MCHNOTEXISTS" | "MCHIDNOTEXIST" | "APPIDNOTEXIST" | "APPIDMCHIDNOTMATCH" => {
            GatewayError::Misconfigured(detail)
        }
        _ if status == 202 => return Rejection::UserPaying,
        _ if status == 401 => GatewayError::Unauthenticated(detail),
        _ if status == 429 => GatewayError::RateLimited(detail),
        _ if status >= 500 => GatewayError::Transient(detail),
        _ => GatewayError::Rejected {
            code: code.to_owned(),
            detail: message.to_owned(),
        },
    };

    Rejection::Error(error)
}

fn classify_without_code(status: u16) -> Rejection {
    let detail = format!("HTTP {status} without a code");

    match status {
        202 => Rejection::UserPaying,
        429 => Rejection::Error(GatewayError::RateLimited(detail)),
        408 | 500..=599 => Rejection::Error(GatewayError::Transient(detail)),
        // A 404 without a code does not mean that the trade is missing: the URL is wrong, or a proxy has responded.
        // The error is not `Misconfigured`, because the settings may be right in the second case.
        _ => Rejection::Error(GatewayError::Protocol(detail)),
    }
}

impl Rejection {
    /// Adds a hint to an authentication error if this machine's clock differs from the gateway's.
    pub(super) fn with_clock_hint(self, headers: &HeaderMap, now: OffsetDateTime) -> Self {
        match self {
            Self::Error(error) => Self::Error(error.with_clock_hint(headers, now)),
            other => other,
        }
    }

    /// Converts the error of a query.
    pub(super) fn into_query_result(self) -> Lookup<Trade> {
        match self {
            Self::NotFound => Ok(None),
            Self::UserPaying => Ok(Some(Trade::in_state(TradeState::UserPaying))),
            _ => Err(self.into_error()),
        }
    }

    /// Converts the error of a close.
    pub(super) fn into_close_result(self) -> Lookup<CloseOutcome> {
        match self {
            Self::NotFound => Ok(None),
            Self::Paid => Ok(Some(CloseOutcome::AlreadyPaid)),
            Self::Closed => Ok(Some(CloseOutcome::AlreadyClosed)),
            Self::UserPaying => Ok(Some(CloseOutcome::InProgress)),
            Self::NoSuchResource | Self::NoBill | Self::BillNotReady | Self::Error(_) => Err(self.into_error()),
        }
    }

    /// Converts the error of a refund, or of its query.
    pub(super) fn into_refund_result(self) -> Lookup<Refund> {
        match self {
            Self::NotFound | Self::NoSuchResource => Ok(None),
            _ => Err(self.into_error()),
        }
    }

    /// Converts an error that the caller does not handle itself. All but `Error` become `Rejected`.
    pub(super) fn into_error(self) -> GatewayError {
        let (code, meaning) = match self {
            Self::Error(error) => return error,
            Self::NotFound => ("ORDER_NOT_EXIST", "the trade does not exist"),
            Self::NoSuchResource => ("RESOURCE_NOT_EXISTS", "the trade or refund does not exist"),
            Self::Paid => ("ORDER_PAID", "the trade is paid"),
            Self::Closed => ("ORDER_CLOSED", "the trade is closed"),
            Self::UserPaying => ("USERPAYING", "the customer is paying"),
            Self::NoBill => ("NO_STATEMENT_EXIST", "the day has no bill"),
            Self::BillNotReady => ("STATEMENT_CREATING", "the bill is being produced"),
        };

        GatewayError::Rejected {
            code: code.to_owned(),
            detail: meaning.to_owned(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn kind(status: u16, code: &str) -> String {
        match classify(status, Some(code), "") {
            Rejection::Error(error) => error.kind().to_owned(),
            other => format!("{other:?}"),
        }
    }

    #[test]
    fn known_codes_are_classified_regardless_of_spelling_and_status() {
        for status in [400, 403, 404, 500] {
            for (code, meaning) in [
                ("ORDERPAID", "Paid"),
                ("ORDER_PAID", "Paid"),
                ("ORDER_CLOSED", "Closed"),
                ("ORDERCLOSED", "Closed"),
                ("USERPAYING", "UserPaying"),
                ("USER_PAYING", "UserPaying"),
                ("ORDER_NOT_EXIST", "NotFound"),
                ("ORDERNOTEXIST", "NotFound"),
                ("FREQUENCY_LIMITED", "rate_limited"),
                ("RATELIMIT_EXCEEDED", "rate_limited"),
                ("RATE_LIMITED", "rate_limited"),
                ("SYSTEM_ERROR", "transient"),
                ("SIGN_ERROR", "unauthenticated"),
                ("NO_AUTH", "unauthenticated"),
                ("PARAM_ERROR", "misconfigured"),
                ("INVALID_REQUEST", "misconfigured"),
                ("MCH_NOT_EXISTS", "misconfigured"),
                ("APPID_MCHID_NOT_MATCH", "misconfigured"),
            ] {
                assert_eq!(kind(status, code), meaning, "{code} with {status}");
            }
        }
    }

    #[test]
    fn unknown_codes_are_classified_by_status() {
        assert_eq!(kind(400, "RULE_LIMIT"), "rejected");
        assert_eq!(kind(400, "TRADE_ERROR"), "rejected");
        assert_eq!(kind(202, "ACCEPTED"), "UserPaying");
        assert_eq!(kind(401, "SOMETHING_NEW"), "unauthenticated");
        assert_eq!(kind(429, "SOMETHING_NEW"), "rate_limited");
        assert_eq!(kind(503, "SOMETHING_NEW"), "transient");
    }

    #[test]
    fn an_error_without_a_code_is_never_a_trade_state() {
        let error = |status| classify(status, None, "");
        assert!(matches!(error(404), Rejection::Error(GatewayError::Protocol(_))));
        assert!(matches!(error(502), Rejection::Error(GatewayError::Transient(_))));
        assert!(matches!(error(429), Rejection::Error(GatewayError::RateLimited(_))));
        assert!(matches!(error(403), Rejection::Error(GatewayError::Protocol(_))));
    }

    #[test]
    fn unknown_state_names_are_unrecognized() {
        assert_eq!(trade_state("CLOSED"), TradeState::Closed);
        assert_eq!(trade_state("closed"), TradeState::Unrecognized("closed".to_owned()));
        assert_eq!(refund_state("ABNORMAL"), RefundState::Abnormal);
        assert_eq!(refund_state("LOST"), RefundState::Unrecognized("LOST".to_owned()));
    }
}
