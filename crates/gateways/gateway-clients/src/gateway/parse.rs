//! Parsing and validation that the gateway clients share.

use serde::de::Error as _;
use serde::{Deserialize, Deserializer};
use serde_json::Value;

use super::error::GatewayError;

const BAD_AMOUNT: &str = "an amount must be a whole number of the currency's smallest unit, such as 1999";

/// Returns the error for a message that cannot be trusted or understood.
pub(crate) fn invalid(detail: &str) -> GatewayError {
    GatewayError::Protocol(detail.to_owned())
}

/// Returns the error for an unsigned rejection. It may come from a proxy, so it proves nothing about the trade.
pub(crate) fn unsigned(rejection: GatewayError) -> GatewayError {
    match rejection {
        GatewayError::Rejected { code, .. } => invalid(&format!("{code}, which counts only with a signature")),
        other => other,
    }
}

/// Checks that a response has the requested number. `subject` is a noun for the message, such as "trade".
pub(crate) fn check_number(reported: &str, requested: &str, subject: &str) -> Result<(), GatewayError> {
    if reported == requested {
        Ok(())
    } else {
        Err(invalid(&format!("it describes another {subject}")))
    }
}

/// Describes the discrepancy of a trade that belongs to another application.
pub(crate) fn unlisted_application(app_id: &str, configured: &[String]) -> String {
    format!(
        "the trade belongs to application {app_id}, which is not among the configured ones: {}",
        configured.join(", ")
    )
}

/// Splits a list at commas, ASCII or Chinese ones.
pub(crate) fn split_list(text: &str) -> Vec<String> {
    text.split([',', '\u{ff0c}'])
        .map(str::trim)
        .filter(|part| !part.is_empty())
        .map(str::to_owned)
        .collect()
}

/// Truncates a gateway's text to a length that fits into logs and headers.
pub(crate) fn truncate(text: &str) -> String {
    const CHARACTERS_MAX: usize = 200;
    text.chars().take(CHARACTERS_MAX).collect()
}

/// Parses JSON. The error gives the position of the error, but quotes nothing of the content.
pub(crate) fn parse_json<'a, T: Deserialize<'a>>(body: &'a [u8]) -> Result<T, GatewayError> {
    serde_json::from_slice(body).map_err(|error| {
        // Serde's other messages may quote values, which can be personal data.
        let message = error.to_string();
        if message.starts_with(BAD_AMOUNT) || message.starts_with("missing field") {
            return GatewayError::Protocol(format!("the body is not as expected: {message}"));
        }

        GatewayError::Protocol(format!(
            "the body is not the expected JSON: line {}, column {}",
            error.line(),
            error.column()
        ))
    })
}

/// Deserializes an amount in the smallest unit of a currency, as a number or as text.
pub(crate) fn minor_units<'de, D: Deserializer<'de>>(deserializer: D) -> Result<i64, D::Error> {
    optional_minor_units(deserializer)?.ok_or_else(|| D::Error::custom(BAD_AMOUNT))
}

/// As [`minor_units`], but null becomes `None`.
pub(crate) fn optional_minor_units<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<i64>, D::Error> {
    let minor = match Value::deserialize(deserializer)? {
        Value::Null => return Ok(None),
        Value::String(text) => text.trim().parse().ok(),
        number => number.as_i64(),
    };
    minor.map(Some).ok_or_else(|| D::Error::custom(BAD_AMOUNT))
}

/// Returns the first string that a JSON body has at one of these pointers, unless it is empty.
pub(crate) fn first_text(body: &[u8], pointers: &[&str]) -> Option<String> {
    let body: serde_json::Value = serde_json::from_slice(body).ok()?;
    let mut texts = pointers.iter().filter_map(|pointer| body.pointer(pointer)?.as_str());

    texts.find(|text| !text.is_empty()).map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn json_errors_name_missing_fields_but_quote_no_content() {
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
