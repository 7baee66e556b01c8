//! Alipay's formats: the string to sign, form encoding, and amounts in yuan.

use std::collections::BTreeMap;

use url::form_urlencoded::Serializer;

use crate::GatewayError;
use crate::gateway::parse::invalid;

/// Returns the string to sign: pairs `name=value` without empty values, sorted by name and joined by `&`.
pub(super) fn text_to_sign(parameters: &BTreeMap<&str, &str>) -> String {
    parameters
        .iter()
        .filter(|(_, value)| !value.is_empty())
        .map(|(name, value)| format!("{name}={value}"))
        .collect::<Vec<_>>()
        .join("&")
}

/// Encodes parameters as `application/x-www-form-urlencoded`.
pub(super) fn encode_form(parameters: &BTreeMap<&str, &str>) -> String {
    Serializer::new(String::new()).extend_pairs(parameters).finish()
}

/// Formats an amount: 1999 becomes `19.99`.
pub(super) fn format_yuan(minor: i64) -> String {
    format!("{}.{:02}", minor / 100, minor % 100)
}

/// Parses an amount without floating-point numbers: `19.99` becomes 1999.
pub(super) fn parse_yuan(yuan: &str) -> Result<i64, GatewayError> {
    let malformed = || invalid("an amount does not have the form 19.99");
    let (whole, cents) = yuan.split_once('.').unwrap_or((yuan, ""));
    // `parse` accepts a leading sign, but only digits after that.
    if whole.is_empty() || cents.len() > 2 || !whole.bytes().all(|byte| byte.is_ascii_digit()) {
        return Err(malformed());
    }

    // The decimals are padded to two digits and appended, so `88.8` becomes `8880`.
    format!("{whole}{cents:0<2}").parse().map_err(|_| malformed())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn amounts_are_converted_exactly() {
        for (text, amount) in [
            ("0.01", 1),
            ("19.99", 1999),
            ("88.8", 8880),
            ("7", 700),
            ("90071992547409.93", 9_007_199_254_740_993),
        ] {
            assert_eq!(parse_yuan(text).unwrap(), amount, "{text}");
        }

        for amount in [0, 1, 99, 100, 1999, 9_007_199_254_740_993] {
            assert_eq!(parse_yuan(&format_yuan(amount)).unwrap(), amount);
        }
    }

    #[test]
    fn malformed_amounts_are_rejected() {
        for wrong in [
            "",
            ".5",
            "-1.00",
            "1.999",
            "1e3",
            "1,000.00",
            " 1.00",
            "\u{661}.00",
            "99999999999999999999",
        ] {
            assert!(parse_yuan(wrong).is_err(), "{wrong:?}");
        }

        for cents in ["-5", "+5", " 5", "5.", "x"] {
            assert!(parse_yuan(&format!("1.{cents}")).is_err(), "{cents:?}");
        }
    }

    #[test]
    fn the_text_to_sign_is_sorted_and_omits_empty_values() {
        let parameters = BTreeMap::from([
            ("method", "m"),
            ("app_id", "a"),
            ("notify_url", ""),
            ("biz_content", "{\"a\":1}"),
        ]);
        assert_eq!(text_to_sign(&parameters), "app_id=a&biz_content={\"a\":1}&method=m");
    }
}
