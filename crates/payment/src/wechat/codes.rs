//! States and error codes of WeChat Pay. The meaning of an error is in its `code` (`err_code` in API v2), which may
//! come with different HTTP statuses and spellings; the message is for operators.

use http::HeaderMap;
use order::{CloseOutcome, Trade, TradeState};
use time::OffsetDateTime;

use super::route::Lookup;
use crate::gateway::shortened;
use crate::{GatewayFault, Refund, RefundState};

pub(super) fn trade_state(name: &str) -> TradeState {
    match name {
        "SUCCESS" => TradeState::Paid,
        "NOTPAY" => TradeState::NotPaid,
        "CLOSED" => TradeState::Closed,
        "REFUND" => TradeState::Refunded,
        "USERPAYING" | "ACCEPT" => TradeState::UserPaying,
        "PAYERROR" => TradeState::Failed,
        "REVOKED" => TradeState::Revoked,
        other => TradeState::Unrecognized(shortened(other)),
    }
}

pub(super) fn refund_state(name: &str) -> RefundState {
    match name {
        "PROCESSING" => RefundState::Processing,
        "SUCCESS" => RefundState::Succeeded,
        "CLOSED" | "REFUNDCLOSE" => RefundState::Closed,
        "ABNORMAL" | "CHANGE" => RefundState::Abnormal,
        other => RefundState::Unrecognized(shortened(other)),
    }
}

/// Meaning of an error code, independent of the call.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Refusal {
    /// The trade does not exist.
    NotFound,
    /// The refund does not exist.
    NoSuchResource,
    Paid,
    Closed,
    UserPaying,
    Fault(GatewayFault),
}

/// Returns the meaning of an error. `code` is that of the body, if there is one.
pub(super) fn refusal(status: u16, code: Option<&str>, message: &str) -> Refusal {
    let detail = match code {
        Some(code) if status == 200 => format!("{code}: {message}"),
        Some(code) => format!("{code} (HTTP {status}): {message}"),
        None => format!("HTTP {status} without a code"),
    };
    let Some(code) = code else {
        return Refusal::Fault(match status {
            429 => GatewayFault::RateLimited(detail),
            202 => return Refusal::UserPaying,
            // A 404 without a code does not mean that the trade is missing: the URL is wrong, or a proxy has responded.
            // The fault is not `Misconfigured`, because the settings may be right in the second case.
            404 => GatewayFault::Protocol(detail),
            500..=599 | 408 => GatewayFault::Transient(detail),
            _ => GatewayFault::Protocol(detail),
        });
    };
    // WeChat Pay spells the same code with and without underscores: `ORDER_PAID`, `ORDERPAID`.
    let folded: String = code.chars().filter(|c| *c != '_').collect();
    Refusal::Fault(match folded.to_ascii_uppercase().as_str() {
        "ORDERNOTEXIST" => return Refusal::NotFound,
        "RESOURCENOTEXISTS" | "REFUNDNOTEXIST" => return Refusal::NoSuchResource,
        "ORDERPAID" => return Refusal::Paid,
        "ORDERCLOSED" => return Refusal::Closed,
        "USERPAYING" => return Refusal::UserPaying,
        "FREQUENCYLIMITED" | "RATELIMITEXCEEDED" | "RATELIMITED" | "FREQUENCYLIMITEXCEED" | "INVALIDREQTOOMUCH" => {
            GatewayFault::RateLimited(detail)
        }
        "SYSTEMERROR" | "BANKERROR" | "BIZERRNEEDRETRY" => GatewayFault::Transient(detail),
        "SIGNERROR" | "NOAUTH" | "CERTERROR" => GatewayFault::Unauthenticated(detail),
        "PARAMERROR" | "INVALIDREQUEST" | "MCHNOTEXISTS" | "MCHIDNOTEXIST" | "APPIDNOTEXIST" | "APPIDMCHIDNOTMATCH" => {
            GatewayFault::Misconfigured(detail)
        }
        _ if status == 202 => return Refusal::UserPaying,
        _ if status == 401 => GatewayFault::Unauthenticated(detail),
        _ if status == 429 => GatewayFault::RateLimited(detail),
        _ if status >= 500 => GatewayFault::Transient(detail),
        _ => GatewayFault::Rejected {
            code: code.to_owned(),
            detail: message.to_owned(),
        },
    })
}

impl Refusal {
    /// Adds a hint to an authentication fault if this machine's clock differs from the gateway's.
    pub(super) fn with_clock(self, headers: &HeaderMap, now: OffsetDateTime) -> Self {
        match self {
            Self::Fault(fault) => Self::Fault(fault.with_clock(headers, now)),
            other => other,
        }
    }

    /// Converts the error of a query.
    pub(super) fn of_query(self) -> Lookup<Trade> {
        match self {
            Self::NotFound => Ok(None),
            Self::UserPaying => Ok(Some(Trade::in_state(TradeState::UserPaying))),
            _ => Err(self.into_fault()),
        }
    }

    /// Converts the error of a close.
    pub(super) fn of_close(self) -> Lookup<CloseOutcome> {
        match self {
            Self::NotFound => Ok(None),
            Self::Paid => Ok(Some(CloseOutcome::AlreadyPaid)),
            Self::Closed => Ok(Some(CloseOutcome::AlreadyClosed)),
            Self::UserPaying => Ok(Some(CloseOutcome::InProgress)),
            Self::NoSuchResource | Self::Fault(_) => Err(self.into_fault()),
        }
    }

    /// Converts the error of a refund, or of its query.
    pub(super) fn of_refund(self) -> Lookup<Refund> {
        match self {
            Self::NotFound | Self::NoSuchResource => Ok(None),
            _ => Err(self.into_fault()),
        }
    }

    /// Converts an error that the caller does not handle itself. All but `Fault` become `Rejected`.
    pub(super) fn into_fault(self) -> GatewayFault {
        match self {
            Self::Fault(fault) => fault,
            other => GatewayFault::Rejected {
                code: format!("{other:?}"),
                detail: "unexpected for this call".to_owned(),
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn kind(status: u16, code: &str) -> String {
        match refusal(status, Some(code), "") {
            Refusal::Fault(fault) => fault.kind().to_owned(),
            other => format!("{other:?}"),
        }
    }

    #[test]
    fn every_spelling_of_a_code_means_the_same_whatever_the_status() {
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
        assert_eq!(kind(400, "RULE_LIMIT"), "rejected");
        assert_eq!(kind(400, "TRADE_ERROR"), "rejected");
        assert_eq!(kind(202, "ACCEPTED"), "UserPaying");
        assert_eq!(kind(401, "SOMETHING_NEW"), "unauthenticated");
        assert_eq!(kind(429, "SOMETHING_NEW"), "rate_limited");
        assert_eq!(kind(503, "SOMETHING_NEW"), "transient");
    }

    #[test]
    fn without_a_code_nothing_is_known_of_the_trade() {
        let fault = |status| refusal(status, None, "");
        assert!(matches!(fault(404), Refusal::Fault(GatewayFault::Protocol(_))));
        assert!(matches!(fault(502), Refusal::Fault(GatewayFault::Transient(_))));
        assert!(matches!(fault(429), Refusal::Fault(GatewayFault::RateLimited(_))));
        assert!(matches!(fault(403), Refusal::Fault(GatewayFault::Protocol(_))));
    }

    #[test]
    fn only_known_names_are_states() {
        assert_eq!(trade_state("CLOSED"), TradeState::Closed);
        assert_eq!(trade_state("closed"), TradeState::Unrecognized("closed".to_owned()));
        assert_eq!(refund_state("ABNORMAL"), RefundState::Abnormal);
        assert_eq!(refund_state("LOST"), RefundState::Unrecognized("LOST".to_owned()));
    }
}
