//! States and error codes of Alipay. The meaning of an error is in its `sub_code`; `code` is only a category
//! (<https://opendocs.alipay.com/common/02km9f>).

use order::{CloseOutcome, TradeState};

use crate::gateway::parse::truncate;
use crate::{CloseReport, GatewayError};

pub(super) fn trade_state(name: &str) -> TradeState {
    match name {
        "WAIT_BUYER_PAY" => TradeState::NotPaid,
        // `TRADE_FINISHED` is a paid trade whose period for refunds has ended.
        "TRADE_SUCCESS" | "TRADE_FINISHED" => TradeState::Paid,
        "TRADE_CLOSED" => TradeState::Closed,
        other => TradeState::Unrecognized(truncate(other)),
    }
}

/// Meaning of an error code, independent of the call. Each has the error for a caller that does not expect it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Rejection {
    /// The trade does not exist.
    NotFound(GatewayError),
    /// The trade is closed.
    Closed(GatewayError),
    /// The state of the trade does not allow the call.
    State { code: String, message: String },
    /// The day has no bill, or none yet.
    NoBill(GatewayError),
    /// Too many bills were requested. Other calls need no pause.
    BillLimit(String),
    /// The call failed, and the state of the trade is unknown.
    Error(GatewayError),
}

/// Returns the meaning of an error response.
pub(super) fn classify(code: &str, sub_code: &str, message: &str) -> Rejection {
    let rejected = || GatewayError::Rejected {
        code: sub_code.to_owned(),
        detail: truncate(message),
    };

    // Alipay documents `BILL_NOT_EXIST` and sends `isp.bill_not_exist`, so its other codes may differ likewise.
    match sub_code.trim_start_matches("isp.").to_ascii_uppercase().as_str() {
        "ACQ.TRADE_NOT_EXIST" => Rejection::NotFound(rejected()),
        "ACQ.TRADE_HAS_CLOSE" => {
            Rejection::Closed(rejected().with_note("a closed trade is unpaid, or already refunded in full"))
        }
        "ACQ.REASON_TRADE_STATUS_INVALID"
        | "ACQ.REASON_ILLEGAL_STATUS"
        | "ACQ.TRADE_STATUS_ERROR"
        | "ACQ.TRADE_HAS_SUCCESS"
        | "ACQ.TRADE_HAS_FINISHED" => Rejection::State {
            code: sub_code.to_owned(),
            message: truncate(message),
        },
        "BILL_NOT_EXIST" | "NO_BILL_DATA" | "BILL_DATE_BEFORE_REGISTRATION" => Rejection::NoBill(rejected()),
        "SYSTEM_RATE_LIMIT" | "USER_RATE_LIMIT" => Rejection::BillLimit(truncate(sub_code)),
        _ => Rejection::Error(gateway_error(code, sub_code, message)),
    }
}

fn gateway_error(code: &str, sub_code: &str, message: &str) -> GatewayError {
    let code = truncate(code);
    let sub_code = truncate(sub_code);
    let detail = format!("{sub_code} ({code}): {}", truncate(message));

    match sub_code.as_str() {
        "ACQ.SYSTEM_ERROR" | "SYSTEM_ERROR" | "isp.unknow-error" | "isp.unknown-error" | "UNKNOWN_ERROR" => {
            GatewayError::Transient(detail)
        }
        "isv.missing-app-cert-sn" => GatewayError::Misconfigured(detail).with_note(
            "the application is in certificate mode: set its three certificates, see docs/reference/alipay.md",
        ),
        sub if sub.contains("call-limited") => GatewayError::RateLimited(detail),
        sub if is_authentication_error(sub) => GatewayError::Unauthenticated(detail),
        sub if sub.starts_with("isv.") || sub == "ACQ.INVALID_PARAMETER" => GatewayError::Misconfigured(detail),
        // For an unknown `sub_code`, the category decides.
        _ => match code.as_str() {
            "20000" => GatewayError::Transient(detail), // service unavailable
            "20001" | "40006" => GatewayError::Unauthenticated(detail), // invalid token, missing permission
            "40001" | "40002" | "40003" => GatewayError::Misconfigured(detail), // bad arguments or conditions
            "40005" => GatewayError::RateLimited(detail),
            _ => GatewayError::Rejected {
                code: sub_code,
                detail: truncate(message),
            },
        },
    }
}

fn is_authentication_error(sub_code: &str) -> bool {
    matches!(
        sub_code,
        "isv.invalid-signature"
            | "isv.missing-signature"
            | "isv.missing-signature-key"
            | "isv.invalid-signature-type"
            | "isv.invalid-app-id"
            | "isv.missing-app-id"
            | "isv.insufficient-isv-permissions"
            | "isv.insufficient-user-permissions"
            | "ACQ.ACCESS_FORBIDDEN"
    )
}

impl Rejection {
    /// Converts the error of a close.
    pub(super) fn into_close_result(self) -> Result<CloseReport, GatewayError> {
        match self {
            Self::NotFound(_) => Ok(CloseOutcome::NotFound.into()),
            Self::Closed(_) => Ok(CloseOutcome::AlreadyClosed.into()),
            // The usual reason is that the trade was paid. The next query shows whether it was.
            Self::State { code, message } => Ok(CloseReport {
                rejection: Some(format!("{code}: {message}")),
                ..CloseOutcome::AlreadyPaid.into()
            }),
            Self::NoBill(_) | Self::BillLimit(_) | Self::Error(_) => Err(self.into_error()),
        }
    }

    /// Converts an error that the caller does not handle itself.
    pub(super) fn into_error(self) -> GatewayError {
        match self {
            Self::NotFound(error) | Self::Closed(error) | Self::NoBill(error) | Self::Error(error) => error,
            Self::State { code, message } => GatewayError::Rejected { code, detail: message },
            Self::BillLimit(code) => GatewayError::Transient(code),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn kind(code: &str, sub_code: &str) -> String {
        match classify(code, sub_code, "") {
            Rejection::Error(error) => error.kind().to_owned(),
            other => format!("{other:?}")
                .split([' ', '('])
                .next()
                .unwrap_or_default()
                .to_owned(),
        }
    }

    #[test]
    fn codes_have_their_documented_meaning() {
        for (code, sub_code, meaning) in [
            ("40004", "ACQ.TRADE_NOT_EXIST", "NotFound"),
            ("40004", "ACQ.TRADE_HAS_CLOSE", "Closed"),
            ("40004", "ACQ.REASON_TRADE_STATUS_INVALID", "State"),
            ("40004", "ACQ.TRADE_HAS_FINISHED", "State"),
            ("40004", "isp.bill_not_exist", "NoBill"),
            ("40004", "USER_RATE_LIMIT", "BillLimit"),
            ("40004", "isp.system_rate_limit", "BillLimit"),
            ("40004", "ACQ.SYSTEM_ERROR", "transient"),
            ("20000", "isp.unknow-error", "transient"),
            ("20000", "", "transient"),
            ("40002", "isv.invalid-signature", "unauthenticated"),
            ("40002", "isv.invalid-app-id", "unauthenticated"),
            ("20001", "aop.invalid-auth-token", "unauthenticated"),
            ("40006", "isv.insufficient-isv-permissions", "unauthenticated"),
            ("40002", "isv.invalid-parameter", "misconfigured"),
            ("40001", "isv.missing-method", "misconfigured"),
            ("40004", "isv.something-new", "misconfigured"),
            ("40004", "ACQ.INVALID_PARAMETER", "misconfigured"),
            ("40005", "isv.app-call-limited", "rate_limited"),
            ("40004", "ACQ.SELLER_BALANCE_NOT_ENOUGH", "rejected"),
            ("40004", "ACQ.SOMETHING_NEW", "rejected"),
        ] {
            assert_eq!(kind(code, sub_code), meaning, "{code} {sub_code}");
        }
    }

    #[test]
    fn an_unexpected_rejection_keeps_its_code_and_message() {
        for sub_code in ["ACQ.TRADE_HAS_CLOSE", "ACQ.TRADE_NOT_EXIST", "BILL_NOT_EXIST"] {
            let error = classify("40004", sub_code, "原因").into_error().to_string();

            assert!(error.contains(&format!("{sub_code}: 原因")), "{error}");
        }
    }

    #[test]
    fn unknown_state_names_are_unrecognized() {
        assert_eq!(trade_state("TRADE_FINISHED"), TradeState::Paid);
        assert_eq!(
            trade_state("trade_closed"),
            TradeState::Unrecognized("trade_closed".to_owned())
        );
    }
}
