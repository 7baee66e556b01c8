//! The value parser for the start or end of a period: a date, a timestamp, or a duration before now.

use terminal::output::timestamp;
use time::macros::format_description;
use time::parsing::Parsed;
use time::{OffsetDateTime, PrimitiveDateTime, UtcOffset};

use crate::HumanDuration;
use crate::failure::Failure;

const EXPECTED: &str = "expected a valid date (2026-11-01), time ('2026-11-01 08:30', 2026-11-01T08:30:00+08:00) or \
                        duration before now (12h, 7days)";

/// Parses a point in time, and returns it in UTC. A date stands for the start of its day.
pub fn point_in_time(text: &str) -> Result<OffsetDateTime, String> {
    point_in_zone(text, UtcOffset::UTC, OffsetDateTime::now_utc())
        .map_err(|expected| format!("{expected}; without an offset, the time zone is UTC"))
}

/// Like [`point_in_time`], but `zone` is the default offset, and that of the result.
pub fn point_in_zone(text: &str, zone: UtcOffset, now: OffsetDateTime) -> Result<OffsetDateTime, &'static str> {
    parse(text.trim(), zone, now).ok_or(EXPECTED)
}

/// Fails if the period between `--since` and `--until` is empty.
pub fn check_period(since: Option<OffsetDateTime>, until: Option<OffsetDateTime>) -> Result<(), Failure> {
    match (since, until) {
        (Some(since), Some(until)) if since >= until => Err(Failure::settings(format!(
            "--since ({}) must be earlier than --until ({}); to include a day, give the next one as --until",
            timestamp(since),
            timestamp(until)
        ))),
        _ => Ok(()),
    }
}

fn parse(text: &str, zone: UtcOffset, now: OffsetDateTime) -> Option<OffsetDateTime> {
    let time = match text.strip_suffix(" ago").unwrap_or(text).parse() {
        Ok(HumanDuration(age)) => now.checked_sub(age.try_into().ok()?)?,
        Err(_) => parse_timestamp(text, zone)?,
    };

    time.checked_to_offset(zone).filter(|time| time.year() > 0)
}

fn parse_timestamp(text: &str, zone: UtcOffset) -> Option<OffsetDateTime> {
    let format = format_description!(
        version = 2,
        "[year]-[month padding:none]-[day padding:none]\
         [optional [[first [T] [ ]][hour padding:none]:[minute][optional [:[second][optional [.[subsecond]]]]]]]"
    );
    let text = text.to_ascii_uppercase().replace('/', "-");

    let mut parsed = Parsed::new().with_hour_24(0)?;
    let rest = parsed.parse_items(text.as_bytes(), format).ok()?;
    let offset = parse_offset(str::from_utf8(rest).ok()?.trim_start(), zone)?;

    Some(PrimitiveDateTime::try_from(parsed).ok()?.assume_offset(offset))
}

fn parse_offset(text: &str, zone: UtcOffset) -> Option<UtcOffset> {
    let format = format_description!(
        version = 2,
        "[offset_hour sign:mandatory][optional [[optional [:]][offset_minute]]]"
    );

    match text {
        "" => Some(zone),
        "Z" | "UTC" => Some(UtcOffset::UTC),
        _ => UtcOffset::parse(text, format).ok(),
    }
}

#[cfg(test)]
mod tests {
    use time::macros::datetime;

    use super::*;

    const NOW: OffsetDateTime = datetime!(2026-11-08 0:00 UTC);

    #[test]
    fn common_spellings_give_the_same_time() {
        for text in [
            "7d",
            "7 days ago",
            "6days 24h",
            "2026-11-01",
            "2026/11/1",
            "2026-11-01+00:00",
            "2026-11-01 0:00",
            "2026-11-01 00:00:00 UTC",
            "2026-11-01t00:00:00.000z",
            "2026-11-01T08:00:00+08:00",
            "2026-11-01 08:00:00+08",
            "2026-10-31 20:30 -0330",
        ] {
            assert_eq!(
                parse(text, UtcOffset::UTC, NOW),
                Some(datetime!(2026-11-01 0:00 UTC)),
                "{text}"
            );
        }
    }

    #[test]
    fn ambiguous_and_impossible_times_are_rejected() {
        for text in [
            "",
            "7",
            "01/11/2026",
            "2026-02-30",
            "2026-11-01 25:00",
            "2026-11-01 08:00 CST",
            "9999-12-31 23:00-08:00",
            "9000years",
            "99999999999years",
        ] {
            assert_eq!(parse(text, UtcOffset::UTC, NOW), None, "{text}");
        }
    }
}
