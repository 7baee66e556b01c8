//! Daily statements of WeChat Pay and Alipay. The real gateways publish a day's statement on the next morning. The
//! simulator also serves that of the current day, with the rows so far, so that a trial does not have to wait.

mod alipay;
mod rows;
mod wechat;

use std::io::{self, Write};

use flate2::Compression;
use flate2::write::GzEncoder;
use time::{Date, Duration, OffsetDateTime};

pub use self::rows::statement_day;
use crate::message::SimRequest;
use crate::shared::Shared;
use crate::{Gateway, InjectedFault};

/// Age of the oldest statement that WeChat Pay keeps.
const WECHAT_AGE_MAX: Duration = Duration::days(92);

/// Reason why a gateway returns no statement.
#[derive(Debug)]
pub(crate) enum Unavailable {
    /// The day is in the future, or too old.
    InvalidDay,
    /// The day has neither payments nor refunds.
    Empty,
    /// The statement has not been produced yet.
    NotReady,
    /// The file could not be compressed.
    Failed,
}

impl From<io::Error> for Unavailable {
    fn from(_: io::Error) -> Self {
        Self::Failed
    }
}

/// Parses a day such as `2026-12-30`.
pub(crate) fn parse_day(text: &str) -> Option<Date> {
    Date::parse(text, time::macros::format_description!("[year]-[month]-[day]")).ok()
}

/// Returns a day's statement, with the defects that are planned for it.
pub(crate) fn file(state: &Shared, gateway: Gateway, day: Date) -> Result<Vec<u8>, Unavailable> {
    let age = statement_day(OffsetDateTime::now_utc()) - day;
    if age.is_negative() || (gateway == Gateway::Wechat && age > WECHAT_AGE_MAX) {
        return Err(Unavailable::InvalidDay);
    }

    let faults = state.statement_faults(day);
    if faults.contains(&InjectedFault::NotReady) {
        return Err(Unavailable::NotReady);
    }

    let rows = rows::of_day(&state.ledger, gateway, day);
    match gateway {
        _ if rows.is_empty() => Err(Unavailable::Empty),
        Gateway::Wechat => Ok(wechat::file(state.merchant, &rows, &faults)),
        Gateway::Alipay => Ok(alipay::archive(day, &rows, &faults)?),
        Gateway::Stripe | Gateway::Http => Err(Unavailable::Empty),
    }
}

/// Compresses a statement of WeChat Pay if the request's `tar_type` asks for that.
pub(crate) fn pack(file: Vec<u8>, tar_type: &str) -> Result<Vec<u8>, Unavailable> {
    if tar_type != "GZIP" {
        return Ok(file);
    }

    let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
    encoder.write_all(&file)?;
    Ok(encoder.finish()?)
}

/// Returns the scheme and host of a download URL, which are those of the request unless a fault replaces them.
pub(crate) fn download_origin(request: &SimRequest, faults: &[InjectedFault]) -> String {
    for fault in faults {
        if let InjectedFault::DownloadOrigin(origin) = fault {
            return origin.clone();
        }
    }

    let scheme = if request.connection.is_tls { "https" } else { "http" };
    format!("{scheme}://{}", request.header("host").unwrap_or_default())
}
