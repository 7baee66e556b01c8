//! Time zones as users write them, converted to the form that the server accepts.

use time::Duration;

/// Offset such as `+08:00`, or name such as `Asia/Shanghai`. It has no character that needs escaping in SQL.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TimeZone(String);

/// Common zones without daylight saving time. They also work on servers without time zone tables.
const CONSTANT_OFFSETS: [(&str, &str); 4] = [
    ("+05:30", "Asia/Kolkata Asia/Calcutta"),
    ("+07:00", "Asia/Bangkok Asia/Jakarta Asia/Ho_Chi_Minh"),
    (
        "+08:00",
        "Asia/Shanghai Asia/Chongqing PRC CTT Asia/Hong_Kong Hongkong Asia/Macau Asia/Taipei Asia/Singapore",
    ),
    ("+09:00", "Asia/Tokyo Asia/Seoul"),
];

/// Offsets in use that are not whole hours, in minutes.
const FRACTIONAL_OFFSETS: [i64; 13] = [-570, -210, -150, 210, 270, 330, 345, 390, 525, 570, 630, 765, 825];

/// Minutes by which an estimated offset may be off, because the clocks of shop and database differ.
const DRIFT_MINUTES: i64 = 3;

impl TimeZone {
    /// Reads a zone. `UTC`, `GMT+8` and similar forms become offsets. The error states the rule.
    pub fn parse(text: &str) -> Result<Self, &'static str> {
        let text = text.trim();
        let is_allowed = |character: char| character.is_ascii_alphanumeric() || "+-:/_".contains(character);
        if text.is_empty() || !text.chars().all(is_allowed) {
            return Err("must be an offset such as `+08:00`, or a name such as `Asia/Shanghai`");
        }

        match offset_minutes(&text.to_uppercase()) {
            Some(minutes) => Ok(Self::of_offset(minutes)),
            None => Ok(Self(text.to_owned())),
        }
    }

    /// Returns the zone that fits an offset measured on an order. The measurement is too small by the order's age,
    /// which is at most `age_max`.
    pub fn estimate(offset: Duration, age_max: Duration) -> Option<Self> {
        let minutes = offset.whole_minutes();
        let possible = minutes - DRIFT_MINUTES..=minutes + age_max.whole_minutes();

        let fractional = FRACTIONAL_OFFSETS
            .into_iter()
            .find(|zone| (zone - minutes).abs() <= DRIFT_MINUTES);
        let whole = (-12..=14).map(|hours| hours * 60).find(|zone| possible.contains(zone));
        fractional.or(whole).map(Self::of_offset)
    }

    fn of_offset(minutes: i64) -> Self {
        let sign = if minutes < 0 { '-' } else { '+' };
        Self(format!("{sign}{:02}:{:02}", minutes.abs() / 60, minutes.abs() % 60))
    }

    /// Returns the offset or name.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Returns the offset of a named zone that is known to keep it all year.
    pub fn constant_offset(&self) -> Option<&'static str> {
        let is_listed = |names: &str| names.split(' ').any(|name| name.eq_ignore_ascii_case(&self.0));
        CONSTANT_OFFSETS
            .into_iter()
            .find(|(_, names)| is_listed(names))
            .map(|(offset, _)| offset)
    }
}

/// Returns the offset that a zone in capitals spells out, or `None` for a name.
fn offset_minutes(zone: &str) -> Option<i64> {
    // The names under `Etc/` have the opposite sign: `Etc/GMT-8` is `+08:00`.
    if let Some(zone) = zone.strip_prefix("ETC/") {
        return offset_minutes(zone).map(|minutes| -minutes);
    }
    if matches!(zone, "UTC" | "GMT" | "Z") {
        return Some(0);
    }

    let offset = zone.trim_start_matches("UTC").trim_start_matches("GMT");
    let digits = offset.strip_prefix(['+', '-'])?;
    let (hours, minutes) = match digits.split_once(':') {
        Some(parts) => parts,
        None if digits.len() > 2 => digits.split_at(digits.len() - 2),
        None => (digits, "0"),
    };
    let hours = hours.parse::<u8>().ok()?;
    let minutes = minutes.parse::<u8>().ok().filter(|minutes| *minutes < 60)?;

    let total = i64::from(hours) * 60 + i64::from(minutes);
    Some(if offset.starts_with('-') { -total } else { total })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_offset_is_found_although_the_order_is_some_minutes_old() {
        let estimate = |offset, age| TimeZone::estimate(Duration::minutes(offset), Duration::minutes(age));

        for (offset, zone) in [
            (481, "+08:00"),
            (445, "+08:00"),
            (0, "+00:00"),
            (-305, "-05:00"),
            (329, "+05:30"),
        ] {
            assert_eq!(estimate(offset, 60).unwrap().as_str(), zone);
        }

        assert_eq!(estimate(945, 60), None, "no zone is that far east");
        assert_eq!(estimate(445, 5), None, "the order is too new to explain 35 minutes");
    }

    #[test]
    fn spellings_of_an_offset_need_no_time_zone_tables() {
        for (expected, spellings) in [
            ("+00:00", "UTC utc Etc/UTC GMT Z -00:00"),
            ("+08:00", "+08:00 +8:00 +0800 +8 GMT+8 UTC+08:00 Etc/GMT-8"),
            ("-03:30", "-03:30 GMT-330"),
            ("Europe/Berlin", "Europe/Berlin"),
        ] {
            for spelling in spellings.split(' ') {
                assert_eq!(TimeZone::parse(spelling).unwrap().as_str(), expected, "{spelling}");
            }
        }
    }
}
