//! Times and names as a reader expects them.

use jiff::civil::{Date, DateTime};
use jiff::tz::{Offset, TimeZone};
use jiff::{Timestamp, ToSpan as _, ZonedDateTime};
use shop_types::{GatewayName, Provider};
use time::macros::format_description;
use time::{OffsetDateTime, UtcOffset};

use crate::Language;
use crate::helpdesk::{Helpdesk, ShopAccess};
use crate::texts;

/// Language, time zone and current time of a reader.
#[derive(Debug, Clone)]
pub struct Locale {
    /// Language of the sentences.
    pub language: Language,
    /// Zone in which times are shown.
    pub zone: TimeZone,
    /// Current time, which determines the reader's day.
    pub now: OffsetDateTime,
}

impl Helpdesk {
    /// Returns a locale with the shop's time zone, or else with that of this machine.
    #[must_use]
    pub fn locale(&self, language: Language, now: OffsetDateTime) -> Locale {
        let name = match &self.shop {
            ShopAccess::Tables(shop) => shop.profile().time_zone.as_deref(),
            ShopAccess::None | ShopAccess::Service(_) => None,
        };

        match name.and_then(shop_zone) {
            Some(zone) => Locale { language, zone, now },
            None => Locale::of_machine(language, now),
        }
    }
}

impl Locale {
    /// Returns a locale with the time zone of this machine.
    #[must_use]
    pub fn of_machine(language: Language, now: OffsetDateTime) -> Self {
        let zone = TimeZone::try_system().unwrap_or(TimeZone::UTC);
        Self { language, zone, now }
    }

    /// Changes the zone to one with a name such as `Asia/Shanghai`. An unknown name is ignored.
    #[must_use]
    pub fn in_zone(self, name: &str) -> Self {
        let zone = named_zone(name).unwrap_or(self.zone);
        Self { zone, ..self }
    }

    /// Returns the name of the zone, or its current offset if it has none: `UTC+08:00`.
    #[must_use]
    pub fn zone_name(&self) -> String {
        match self.zone.iana_name() {
            Some(name) => name.to_owned(),
            None => self.format(self.now, "UTC%:z"),
        }
    }

    /// Returns the seconds by which the zone is ahead of UTC at a time.
    #[must_use]
    pub fn offset_s(&self, at: OffsetDateTime) -> i32 {
        self.zone.to_offset(timestamp(at)).seconds()
    }

    /// Returns the start of the reader's day, or of a day before it.
    #[must_use]
    pub fn start_of_day(&self, days_ago: u8) -> OffsetDateTime {
        let day = self.local(self.now).date().saturating_sub(i32::from(days_ago).days());
        self.start_of(day).unwrap_or(self.now)
    }

    /// Returns the start of one day and the end of another, which are written as `2026-11-01`.
    #[must_use]
    pub fn period(&self, first: &str, last: &str) -> Option<(OffsetDateTime, OffsetDateTime)> {
        let (first, last) = (first.parse::<Date>().ok()?, last.parse::<Date>().ok()?);
        let period = self.start_of(first).zip(self.start_of(last.tomorrow().ok()?));
        period.filter(|_| first <= last && first.year() > 0)
    }

    fn start_of(&self, day: Date) -> Option<OffsetDateTime> {
        // If a change of the clocks skips midnight, this is the first time after the gap.
        let start = self.zone.to_timestamp(day.into()).ok()?;
        OffsetDateTime::from_unix_timestamp(start.as_second()).ok()
    }

    /// Formats a time in whole seconds, with a pattern of `strftime`.
    #[must_use]
    pub fn format(&self, at: OffsetDateTime, pattern: &'static str) -> String {
        ZonedDateTime::new(timestamp(at), self.zone.clone())
            .strftime(pattern)
            .to_string()
    }

    /// Returns a time for a sentence: `15:01` on the reader's day, and `2026-12-01 15:01` on any other.
    #[must_use]
    pub fn time(&self, at: OffsetDateTime) -> String {
        let at = self.local(at);
        let is_today = at.date() == self.local(self.now).date();

        at.strftime(if is_today { "%H:%M" } else { "%Y-%m-%d %H:%M" })
            .to_string()
    }

    /// Returns the name under which customers know a gateway, followed by that of a named account. A replaced account
    /// has the name of its gateway.
    #[must_use]
    pub fn gateway(&self, name: &str) -> String {
        let texts = Texts::of(self.language);

        let provider = match GatewayName(name).provider() {
            Some(Provider::Alipay) => texts.alipay(),
            Some(Provider::Wechat) => texts.wechat(),
            Some(Provider::Stripe) => "Stripe",
            Some(Provider::Http) => texts.payment_service(),
            None => name,
        };

        match GatewayName(name).account() {
            Some(account) => texts.named_account(provider, account),
            None => provider.to_owned(),
        }
    }

    fn local(&self, at: OffsetDateTime) -> DateTime {
        self.zone.to_datetime(timestamp(at))
    }
}

/// Reads the `time_zone` of a shop file. UTC is ignored, because shops anywhere store their times in it.
fn shop_zone(name: &str) -> Option<TimeZone> {
    match UtcOffset::parse(name, format_description!("[offset_hour]:[offset_minute]")) {
        Ok(offset) if offset.is_utc() => None,
        Ok(offset) => Offset::from_seconds(offset.whole_seconds()).ok().map(TimeZone::fixed),
        Err(_) => named_zone(name),
    }
}

fn named_zone(name: &str) -> Option<TimeZone> {
    // A browser that cannot determine its zone reports `Etc/Unknown`.
    TimeZone::get(name).ok().filter(|zone| !zone.is_unknown())
}

fn timestamp(at: OffsetDateTime) -> Timestamp {
    // The range of a timestamp is a day shorter at both ends.
    let seconds = at.unix_timestamp();
    let limit = if seconds < 0 { Timestamp::MIN } else { Timestamp::MAX };

    Timestamp::from_second(seconds).unwrap_or(limit)
}

texts! {
    alipay: "Alipay", "支付宝";
    wechat: "WeChat Pay", "微信支付";
    named_account(provider, account): "{provider} ({account})", "{provider}（{account}）";
    payment_service: "the payment service", "支付服务";
}

#[cfg(test)]
mod tests {
    use time::macros::datetime;

    use super::*;

    const NOW: OffsetDateTime = datetime!(2026-03-29 20:00 UTC);

    fn locale(zone: &str) -> Locale {
        Locale::of_machine(Language::English, NOW).in_zone(zone)
    }

    #[test]
    fn each_time_has_the_offset_that_applied_then() {
        let berlin = locale("Europe/Berlin");
        assert_eq!(berlin.time(datetime!(2026-03-29 0:59 UTC)), "01:59");
        assert_eq!(berlin.time(datetime!(2026-03-29 1:00 UTC)), "03:00");

        let kolkata = locale("Asia/Calcutta");
        assert_eq!(kolkata.time(datetime!(2026-03-29 18:29 UTC)), "2026-03-29 23:59");
        assert_eq!(kolkata.time(datetime!(2026-03-29 18:30 UTC)), "00:00");
    }

    #[test]
    fn a_day_starts_at_the_readers_midnight() {
        for (zone, days_ago, start) in [
            ("Europe/Berlin", 0, datetime!(2026-03-29 0:00 +1)),
            ("America/New_York", 29, datetime!(2026-02-28 0:00 -5)),
            ("Asia/Kathmandu", 0, datetime!(2026-03-30 0:00 +5:45)),
            // This day has no midnight.
            ("Asia/Beirut", 0, datetime!(2026-03-29 1:00 +3)),
        ] {
            assert_eq!(locale(zone).start_of_day(days_ago), start, "{zone}");
        }
    }

    #[test]
    fn unknown_zones_are_ignored() {
        for name in ["", "Mars/Olympus", "Etc/Unknown", "../UTC", "<b>", "上海"] {
            assert_eq!(locale("Asia/Tokyo").in_zone(name).zone_name(), "Asia/Tokyo", "{name}");
        }
    }

    #[test]
    fn a_shops_zone_is_a_name_or_an_offset_other_than_utc() {
        for (setting, expected) in [
            ("+08:00", Some("UTC+08:00")),
            ("-03:30", Some("UTC-03:30")),
            ("Europe/London", Some("Europe/London")),
            ("+00:00", None),
            ("+99:00", None),
            ("SYSTEM", None),
        ] {
            let name = shop_zone(setting).map(|zone| Locale { zone, ..locale("UTC") }.zone_name());
            assert_eq!(name.as_deref(), expected, "{setting}");
        }
    }

    #[test]
    fn extreme_dates_are_formatted() {
        for zone in ["Pacific/Kiritimati", "America/Adak"] {
            assert_eq!(locale(zone).format(datetime!(9999-12-31 23:59 UTC), "%Y"), "9999");
            assert_eq!(locale(zone).format(datetime!(-9999-01-01 0:00 UTC), "%Y"), "-9999");
        }
    }
}
