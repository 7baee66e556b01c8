//! Formats of amounts and times that Alipay's messages share with the statements.

use time::OffsetDateTime;
use time::format_description::StaticFormatDescription;
use time::macros::{format_description, offset};

/// Format of times, which are in Beijing's time zone.
pub(crate) const TIME: StaticFormatDescription = format_description!("[year]-[month]-[day] [hour]:[minute]:[second]");

pub(crate) fn format_yuan(minor: i64) -> String {
    let sign = if minor < 0 { "-" } else { "" };
    format!("{sign}{}.{:02}", minor.abs() / 100, minor.abs() % 100)
}

pub(crate) fn format_beijing_time(at: OffsetDateTime) -> String {
    at.to_offset(offset!(+8)).format(TIME).unwrap_or_default()
}
