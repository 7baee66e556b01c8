use std::time::Duration;

use clap::Args;

use crate::duration::{HumanDuration, duration};
use crate::env::{self, ArgExt as _};

const RETENTION_MIN: Duration = Duration::from_hours(24);
const RETENTION_MAX: Duration = Duration::from_hours(24 * 366 * 100);

/// Retention of settled orders.
#[derive(Debug, Clone, Copy, Args)]
#[expect(missing_docs, reason = "`env.rs` describes the flags")]
pub struct RetentionSettings {
    #[arg(long, variable = env::OVERDUE_KEEP_ORDERS, value_parser = retention, value_name = "DURATION")]
    pub keep_orders: Option<HumanDuration>,
}

/// Parses the time for which settled orders are kept. The minimum is a day, because gateways repeat notifications for
/// that long. The minimum also catches `3m`, which a user may write for three months but means three minutes.
fn retention(text: &str) -> Result<HumanDuration, String> {
    let advice = "write it like `90days`, `6months` or `2years`, or leave it unset to keep orders for ever";
    let time = duration(text).map_err(|error| format!("{error}; {advice}"))?;

    if !(RETENTION_MIN..=RETENTION_MAX).contains(&time.0) {
        return Err(format!("must be from a day to 100 years; {advice}"));
    }
    Ok(time)
}
