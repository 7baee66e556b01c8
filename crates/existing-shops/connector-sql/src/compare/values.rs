//! Decides whether two values mean the same, although they were written at different times.

use time::macros::format_description;
use time::{Duration, OffsetDateTime, PrimitiveDateTime};

/// Allowed difference between the clocks of the shop's application and its database.
const SKEW_MAX: Duration = Duration::seconds(5);

/// Distance from the present within which an integer counts as a Unix time.
const UNIX_TIME_RANGE: Duration = Duration::days(32);

/// Minimum length of a generated token, such as a serial number.
const TOKEN_LENGTH_MIN: usize = 12;

/// Minimum number of digits in a generated token.
const TOKEN_DIGITS_MIN: usize = 3;

/// Upper bound of the offset between any local time and UTC.
const UTC_OFFSET_MAX: Duration = Duration::hours(15);

/// Time from before the file's changes until after the shop's.
#[derive(Debug, Clone, Copy)]
pub(super) struct Period {
    pub(super) start: OffsetDateTime,
    pub(super) end: OffsetDateTime,
}

impl Period {
    /// Returns true for equal values, equal JSON, and times that differ only because the shop wrote later. A time in
    /// another zone or unit is a difference.
    pub(super) fn is_equivalent(self, by_file: Option<&str>, by_shop: Option<&str>) -> bool {
        let (Some(file), Some(shop)) = (by_file, by_shop) else {
            return by_file == by_shop;
        };
        if file == shop {
            return true;
        }

        if let (Some(earlier), Some(later)) = (self.time(file), self.time(shop)) {
            let has_same_format = file.len() == shop.len();
            let possible_delays = -SKEW_MAX..=self.end - self.start + SKEW_MAX;
            return has_same_format && possible_delays.contains(&(later - earlier));
        }

        json(file).is_some_and(|file| Some(file) == json(shop))
    }

    /// Returns true if a value is a time of about the present, in any zone.
    pub(super) fn is_recent_time(self, value: &str) -> bool {
        self.time(value)
            .is_some_and(|time| (time - self.end).abs() < UTC_OFFSET_MAX)
    }

    /// Reads Unix seconds or milliseconds, or a local time as if it were in UTC.
    pub(super) fn time(self, value: &str) -> Option<OffsetDateTime> {
        if let Ok(number) = value.parse() {
            let time = shop_file::Value::Int(number).instant()?;
            return ((time - self.start).abs() < UNIX_TIME_RANGE).then_some(time);
        }

        let format = format_description!("[year]-[month]-[day] [hour]:[minute]:[second][optional [.[subsecond]]]");
        Some(PrimitiveDateTime::parse(value, format).ok()?.assume_utc())
    }

    /// Returns true if a value looks generated, like a UUID or serial number.
    pub(super) fn is_token(self, value: &str) -> bool {
        let is_word = value
            .chars()
            .all(|character| character.is_ascii_alphanumeric() || "-_".contains(character));
        let digits = value.chars().filter(char::is_ascii_digit).count();

        is_word && value.len() >= TOKEN_LENGTH_MIN && digits >= TOKEN_DIGITS_MIN && self.time(value).is_none()
    }
}

fn json(text: &str) -> Option<serde_json::Value> {
    if !text.starts_with(['{', '[']) {
        return None;
    }

    serde_json::from_str(text).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_equivalent(by_file: &str, by_shop: &str) -> bool {
        let start = OffsetDateTime::from_unix_timestamp(1_800_000_000).unwrap();

        Period {
            start,
            end: start + Duration::MINUTE,
        }
        .is_equivalent(Some(by_file), Some(by_shop))
    }

    #[test]
    fn times_may_differ_by_the_length_of_the_wait() {
        assert!(is_equivalent("2027-01-15 16:00:00", "2027-01-15 16:00:58"));
        assert!(is_equivalent("2027-01-22 16:00:00.000", "2027-01-22 16:00:58.123"));
        assert!(is_equivalent("1800000000", "1800000058"));
        assert!(is_equivalent("1800000000000", "1800000058123"));
    }

    #[test]
    fn another_zone_unit_or_quantity_is_a_difference() {
        assert!(!is_equivalent("2027-01-15 08:00:00", "2027-01-15 16:00:58"));
        assert!(!is_equivalent("2027-01-15 17:00:00", "2027-01-15 16:00:58"));
        assert!(!is_equivalent("1800000000", "1800000058123"));
        assert!(!is_equivalent("999999998", "999999999"));
    }

    #[test]
    fn json_is_compared_by_content() {
        assert!(is_equivalent(r#"{"a": 1, "b": 2}"#, r#"{"b":2,"a":1}"#));
        assert!(!is_equivalent(r#"{"a": 1}"#, r#"{"a":2}"#));
    }
}
