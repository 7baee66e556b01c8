//! Trade numbers of WeChat Pay. In a combined payment, a customer pays several trades at once. Such a trade is
//! identified by two numbers, which Overdue joins as `combined:COMBINED_NUMBER:NUMBER`.

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

/// Parsed trade number.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct TradeNumber<'a> {
    /// Number of the combined payment (`combine_out_trade_no`) that the trade is part of.
    pub(super) combined: Option<&'a str>,
    /// Number of the trade itself (`out_trade_no`).
    pub(super) own: &'a str,
}

/// PostgreSQL regular expression for trade numbers, and its description (`out_trade_no` in
/// <https://pay.weixin.qq.com/doc/v3/merchant/4012791858>).
pub(super) const RULE: (&str, &str) = (
    "^(combined:[A-Za-z0-9_|*-]{1,32}:)?[A-Za-z0-9_|*-]{6,32}$",
    "WeChat Pay's trade numbers have 6 to 32 characters of A-Z a-z 0-9 _ - | *, \
     and a trade of a combined payment has the form combined:COMBINED_NUMBER:NUMBER",
);

/// Characters that are escaped in a path. Of those in trade and refund numbers, this is only `|`.
const PATH: AsciiSet = NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'*');

impl<'a> TradeNumber<'a> {
    /// Parses `NUMBER` or `combined:COMBINED_NUMBER:NUMBER`.
    pub(super) fn read(text: &'a str) -> Result<Self, String> {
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
        let is_legal = |number: &str, bytes_min: usize| {
            (bytes_min..=32).contains(&number.len())
                && number
                    .bytes()
                    .all(|byte| byte.is_ascii_alphanumeric() || b"_-|*".contains(&byte))
        };
        if is_legal(number.own, 6) && number.combined.is_none_or(|combined| is_legal(combined, 1)) {
            Ok(number)
        } else {
            Err(RULE.1.to_owned())
        }
    }
}

/// Returns the number under which a trade of a combined payment is recorded.
pub(super) fn of_combined(combined: &str, own: &str) -> String {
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
    fn numbers_of_combined_payments_have_two_parts() {
        let read = |text| TradeNumber::read(text).ok().map(|number| (number.combined, number.own));
        assert_eq!(read("842317"), Some((None, "842317")));
        assert_eq!(read("a_b-c|d*"), Some((None, "a_b-c|d*")));
        let combined = of_combined("P20150806", "842317");
        assert_eq!(read(&combined), Some((Some("P20150806"), "842317")));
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
            assert_eq!(read(bad), None, "{bad}");
        }
    }
}
