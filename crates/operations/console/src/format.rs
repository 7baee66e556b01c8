//! Formatting of durations, numbers, amounts, paths and untrusted strings for the pages.

use std::time::Duration;

use order::Money;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use store::monitoring::Count;
use support::format::{duration, number};
use support::text;

use crate::snapshot::GROUP_MAX;
use crate::text::{Language, Texts, names};

/// Characters that are percent-encoded: all but the unreserved (<https://www.rfc-editor.org/rfc/rfc3986#section-2.3>).
const ENCODED: AsciiSet = NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

/// Returns a duration like [`duration`], with the unit in a language.
pub(crate) fn duration_in(span: Duration, language: Language) -> String {
    let text = duration(span);
    let (value, unit) = text.split_once(' ').unwrap_or((&text, ""));
    let unit = names::Texts::of(language).unit(unit);

    format!("{value} {unit}")
}

/// Returns a number in at most 13 characters, for narrow places: `9,999,999`, then `12.3 M` or `1,234 万`.
pub(crate) fn short_number(value: u64, language: Language) -> String {
    const MILLION: u64 = 1_000_000;
    let units = match language {
        Language::English => [(MILLION * MILLION, "T"), (1_000 * MILLION, "B"), (MILLION, "M")],
        Language::Chinese => [(MILLION * MILLION, "万亿"), (100 * MILLION, "亿"), (10_000, "万")],
    };

    let unit = units.into_iter().find(|(unit, _)| value >= *unit);
    match unit {
        Some((unit, name)) if value >= 10 * MILLION => {
            let whole = value / unit;
            let tenths = value % unit * 10 / unit;
            if whole >= 100 {
                format!("{} {name}", number(whole))
            } else {
                format!("{whole}.{tenths} {name}")
            }
        }
        _ => number(value),
    }
}

/// Returns a rate per second. A rate above zero never looks like zero.
pub(crate) fn rate(per_second: f64, language: Language) -> String {
    match per_second {
        0.0 => "0".to_owned(),
        ..0.05 => "< 0.1".to_owned(),
        ..100.0 => format!("{per_second:.1}"),
        _ => short_number(per_second.round() as u64, language),
    }
}

/// Formats a count that may be capped: `10,000 or more`.
pub(crate) fn count(count: Count, texts: Texts) -> String {
    let counted = number(count.number);
    if count.is_more {
        texts.or_more(&counted)
    } else {
        counted
    }
}

/// Adds up counts that may be capped.
pub(crate) fn sum(counts: impl IntoIterator<Item = Count>) -> Count {
    let add = |sum: Count, count: Count| Count {
        number: sum.number + count.number,
        is_more: sum.is_more || count.is_more,
    };
    counts.into_iter().fold(Count::default(), add)
}

/// Converts the counted messages of one reason for parking into a `Count`. A number above `GROUP_MAX` only means "more
/// than that", because the query stops counting there.
pub(crate) fn group_size(counted: i64) -> Count {
    Count {
        number: u64::try_from(counted.min(GROUP_MAX)).unwrap_or_default(),
        is_more: counted > GROUP_MAX,
    }
}

/// Formats the number of parked messages of one reason, such as `12` or `1,000 or more`.
pub(crate) fn messages(counted: i64, texts: Texts) -> String {
    count(group_size(counted), texts)
}

/// Returns an amount of money, given in the smallest unit of its currency.
pub(crate) fn money(minor: i64, currency: &str) -> String {
    Money {
        minor,
        currency: currency.to_owned(),
    }
    .in_main_unit(number)
}

/// Encodes a segment of a path, or a value of a query.
pub(crate) fn encode(text: &str) -> String {
    utf8_percent_encode(text, &ENCODED).to_string()
}

/// Returns the path of an order's page. The ID is usually a segment of the path, but goes into the query in two cases:
/// browsers remove the segments `.` and `..` even if they are encoded, and some proxies decode an encoded slash.
pub(crate) fn order_path(id: &str) -> String {
    let is_segment = !matches!(id, "" | "." | "..") && !id.contains('/');
    if is_segment {
        format!("/console/orders/{}", encode(id))
    } else {
        format!("/console/orders?order={}", encode(id))
    }
}

/// Makes an untrusted string, such as an order ID or a gateway's error, readable: control characters, invisible
/// characters and those that change the reading direction become escapes. HTML is escaped by the templates, not here.
pub(crate) fn plain(text: &str) -> String {
    let escape = |c: char| match c {
        '\n' | '\t' => c.to_string(),
        c if text::is_unprintable(c) => c.escape_unicode().to_string(),
        c => c.to_string(),
    };
    text.chars().map(escape).collect()
}

/// Returns bytes as lines of sixteen, each with its offset, the bytes in hexadecimal, and as text.
pub(crate) fn hex_dump(bytes: &[u8]) -> String {
    const BYTES_PER_LINE: usize = 16;

    let mut dump = String::new();
    for (index, line) in bytes.chunks(BYTES_PER_LINE).enumerate() {
        let offset = index * BYTES_PER_LINE;
        let hex: Vec<String> = line.iter().map(|byte| format!("{byte:02x}")).collect();
        let text: String = line.iter().copied().map(printable_or_dot).collect();
        dump += &format!("{offset:06x}  {:<47}  {text}\n", hex.join(" "));
    }
    dump
}

fn printable_or_dot(byte: u8) -> char {
    match byte {
        b' '..=b'~' => char::from(byte),
        _ => '.',
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn amounts_have_the_decimals_of_their_currency() {
        assert_eq!(money(i64::MAX, "CNY"), "92,233,720,368,547,758.07 CNY");
        assert_eq!(
            [money(5, "CNY"), money(-5, "EUR"), money(1_999, "JPY")],
            ["0.05 CNY", "-0.05 EUR", "1,999 JPY"]
        );
        assert_eq!(money(1_234_567, "KWD"), "1,234.567 KWD");
    }

    #[test]
    fn short_numbers_fit_into_thirteen_characters() {
        let english = [9_999_999, 12_345_678, 123_456_789, 1_234_567_890].map(|n| short_number(n, Language::English));
        assert_eq!(english, ["9,999,999", "12.3 M", "123 M", "1.2 B"]);
        assert_eq!(
            [12_345_678, 1_234_567_890].map(|n| short_number(n, Language::Chinese)),
            ["1,234 万", "12.3 亿"]
        );

        for language in Language::ALL {
            assert!(
                short_number(u64::MAX, language).chars().count() <= 13,
                "{}",
                short_number(u64::MAX, language)
            );
        }
    }

    #[test]
    fn rates_are_rounded_but_never_to_zero() {
        let rates = [0.0, 0.008, 0.05, 12.34, 99.96, 1_234.5, 5e7].map(|value| rate(value, Language::English));
        assert_eq!(rates, ["0", "< 0.1", "0.1", "12.3", "100.0", "1,235", "50.0 M"]);
    }

    #[test]
    fn every_id_has_a_path() {
        assert_eq!(order_path("A-1"), "/console/orders/A-1");
        assert_eq!(order_path("SO/2024/001"), "/console/orders?order=SO%2F2024%2F001");
        assert_eq!(order_path("a.b:c"), "/console/orders/a.b%3Ac");
        assert_eq!(
            [order_path("."), order_path("..")],
            ["/console/orders?order=.", "/console/orders?order=.."]
        );
        assert_eq!(order_path("订单 1"), "/console/orders/%E8%AE%A2%E5%8D%95%201");
    }

    #[test]
    fn durations_use_the_largest_fitting_unit() {
        let spans =
            [5, 1_500, 90_000, 7_199_000, 90_000_000, 800_000_000].map(|ms| duration(Duration::from_millis(ms)));
        assert_eq!(spans, ["5 ms", "1.5 s", "90 s", "119 min", "25 h", "9 d"]);

        assert_eq!(duration_in(Duration::from_secs(200), Language::Chinese), "3 分钟");
    }

    #[test]
    fn hex_dumps_have_offsets() {
        assert_eq!(
            hex_dump(b"{\"v\":1}\x00"),
            "000000  7b 22 76 22 3a 31 7d 00                          {\"v\":1}.\n"
        );
        assert_eq!(hex_dump(&[0; 17]).lines().count(), 2);
    }

    #[test]
    fn unprintable_characters_are_escaped() {
        assert_eq!(plain("a\u{202e}b\u{0}c\nd"), "a\\u{202e}b\\u{0}c\nd");
    }
}
