use clap::Args;
use clap::builder::BoolishValueParser;

use crate::env::{self, ArgExt as _};

/// Setting of the daily reconciliation.
#[derive(Debug, Clone, Copy, Args)]
#[command(next_help_heading = "Payment gateways")]
pub struct ReconciliationSettings {
    #[arg(long = "reconcile", variable = env::OVERDUE_RECONCILE, value_name = "BOOL")]
    #[arg(value_parser = BoolishValueParser::new(), num_args = 0..=1, default_value = "false")]
    #[arg(default_missing_value = "true", action = clap::ArgAction::Set)]
    pub is_daily: bool,
}
