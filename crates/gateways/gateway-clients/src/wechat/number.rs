//! Trade numbers of WeChat Pay. In a combined payment, a customer pays several trades together. Such a trade is
//! identified by two numbers, which Overdue joins as `combined:COMBINED_NUMBER:NUMBER`.

use std::ops::RangeInclusive;

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

/// Parsed trade number.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct TradeNumber<'a> {
    /// Number of the combined payment (`combine_out_trade_no`) that the trade is part of.
    pub(super) combined: Option<&'a str>,
    /// Number of the trade itself (`out_trade_no`).
    pub(super) own: &'a str,
}

/// PostgreSQL regular expression for trade numbers (`out_trade_no` in
/// <https://pay.weixin.qq.com/doc/v3/merchant/4012791858>).
pub(super) const PATTERN: &str = "^(combined:[A-Za-z0-9_|*-]{1,32}:)?[A-Za-z0-9_|*-]{6,32}$";

/// Description of [`PATTERN`] for error messages.
pub(super) const RULE: &str = "WeChat Pay's trade numbers have 6 to 32 characters of A-Z a-z 0-9 _ - | *, \
    and a trade of a combined payment has the form combined:COMBINED_NUMBER:NUMBER";

/// Characters that are escaped in a path. Of those in trade and refund numbers, this is only `|`.
const PATH: AsciiSet = NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'*');

impl<'a> TradeNumber<'a> {
    /// Parses `NUMBER` or `combined:COMBINED_NUMBER:NUMBER`.
    pub(super) fn parse(text: &'a str) -> Result<Self, String> {
        let parts = text.strip_prefix("combined:").and_then(|parts| parts.split_once(':'));
        let number = match parts {
            Some((combined, own)) => Self {
                combined: Some(combined),
                own,
            },
            None => Self {
                combined: None,
                own: text,
            },
        };

        if is_valid(number.own, 6..=32) && number.combined.is_none_or(|combined| is_valid(combined, 1..=32)) {
            Ok(number)
        } else {
            Err(RULE.to_owned())
        }
    }
}

fn is_valid(number: &str, lengths: RangeInclusive<usize>) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"_-|*".contains(&byte);
    lengths.contains(&number.len()) && number.bytes().all(is_allowed)
}

/// Returns the number under which a trade of a combined payment is recorded.
pub(super) fn combined_trade_no(combined: &str, own: &str) -> String {
    format!("combined:{combined}:{own}")
}

/// Escapes a part of a path.
pub(super) fn escape(part: &str) -> String {
    utf8_percent_encode(part, &PATH).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ordinary_numbers_have_one_part() {
        for own in ["842317", "a_b-c|d*"] {
            assert_eq!(TradeNumber::parse(own), Ok(TradeNumber { combined: None, own }));
        }
    }

    #[test]
    fn numbers_of_combined_payments_have_two_parts() {
        let text = combined_trade_no("P20150806", "842317");
        let number = TradeNumber::parse(&text).unwrap();

        assert_eq!(number.combined, Some("P20150806"));
        assert_eq!(number.own, "842317");
    }

    #[test]
    fn malformed_numbers_are_rejected() {
        for bad in [
            "12345",
            "combined:P20150806",
            "combined:P20150806:1",
            "combined::842317",
            "P20150806/842317",
            "842 317",
            "",
            &"9".repeat(33),
        ] {
            assert!(TradeNumber::parse(bad).is_err(), "{bad}");
        }
    }
}
