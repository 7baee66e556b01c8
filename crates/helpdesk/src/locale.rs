//! Times and names as a reader expects them.

use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::TimeZone;
use time::OffsetDateTime;

use crate::language::Language;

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

impl Locale {
    /// Returns a locale with the time zone of this machine.
    #[must_use]
    pub fn of_machine(language: Language, now: OffsetDateTime) -> Self {
        let zone = TimeZone::try_system().unwrap_or(TimeZone::UTC);
        Self { language, zone, now }
    }

    /// Returns a time for a sentence: `15:01` on the reader's day, and `2026-12-01 15:01` on any other.
    #[must_use]
    pub fn time(&self, at: OffsetDateTime) -> String {
        let at = self.local(at);
        let is_today = at.date() == self.local(self.now).date();

        at.strftime(if is_today { "%H:%M" } else { "%Y-%m-%d %H:%M" })
            .to_string()
    }

    /// Returns the name under which customers know a gateway. A replaced account has that of its gateway.
    #[must_use]
    pub fn gateway<'a>(&self, name: &'a str) -> &'a str {
        match name.split('@').next() {
            Some("alipay") => self.language.choose("Alipay", "支付宝"),
            Some("wechat") => self.language.choose("WeChat Pay", "微信支付"),
            Some("stripe") => "Stripe",
            Some("http") => self.language.choose("the payment service", "支付服务"),
            _ => name,
        }
    }

    fn local(&self, at: OffsetDateTime) -> DateTime {
        // The range of a timestamp is a day shorter at both ends.
        let seconds = at.unix_timestamp();
        let limit = if seconds < 0 { Timestamp::MIN } else { Timestamp::MAX };

        self.zone.to_datetime(Timestamp::from_second(seconds).unwrap_or(limit))
    }
}
