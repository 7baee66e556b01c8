//! Times without an offset, which Alipay and WeChat Pay v2 give in Beijing's time zone.

use gateway_statements::BEIJING;
use time::format_description::StaticFormatDescription;
use time::macros::format_description;
use time::{OffsetDateTime, PrimitiveDateTime, UtcOffset};

use crate::GatewayError;
use crate::gateway::parse::invalid;

const READABLE: StaticFormatDescription = format_description!("[year]-[month]-[day] [hour]:[minute]:[second]");
const COMPACT: StaticFormatDescription = format_description!("[year][month][day][hour][minute][second]");

/// Formats a time as `2014-07-24 03:07:50`.
pub(crate) fn format(at: OffsetDateTime) -> String {
    // Formatting cannot fail, because `at` has every component.
    at.to_offset(BEIJING).format(READABLE).unwrap_or_default()
}

/// Parses an optional time, which may also be empty.
pub(crate) fn parse(text: Option<&str>) -> Result<Option<OffsetDateTime>, GatewayError> {
    let Some(text) = text.filter(|text| !text.is_empty()) else {
        return Ok(None);
    };

    let local = PrimitiveDateTime::parse(text, READABLE)
        .or_else(|_| PrimitiveDateTime::parse(text, COMPACT))
        .map_err(|_| invalid("a time does not have the form 2014-07-24 03:07:50 or 20140724030750"))?;
    Ok(local.assume_offset(BEIJING).checked_to_offset(UtcOffset::UTC))
}
