use std::time::Duration;

use clap::Args;

use super::duration::{HumanDuration, duration};
use super::env::{self, ArgExt as _};

/// Retention of settled orders.
#[derive(Debug, Clone, Copy, Args)]
pub(crate) struct RetentionSettings {
    #[arg(long, variable = env::OVERDUE_KEEP_ORDERS, value_parser = retention, value_name = "DURATION")]
    pub(crate) keep_orders: Option<HumanDuration>,
}

/// Parses the time for which settled orders are kept. The minimum is a day, because gateways repeat notifications for
/// that long. The minimum also catches `3m`, which a user may write for three months but means three minutes.
fn retention(text: &str) -> Result<HumanDuration, String> {
    let advice = "write it like `90days`, `6months` or `2years`, or leave it unset to keep orders for ever";
    let time = duration(text).map_err(|error| format!("{error}; {advice}"))?;
    match (Duration::from_hours(24)..=Duration::from_hours(24 * 366 * 100)).contains(&time.0) {
        true => Ok(time),
        false => Err(format!("must be from a day to 100 years; {advice}")),
    }
}
