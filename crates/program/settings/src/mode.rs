//! The flag `--watch`: whether a process closes orders, or only records what it would do.

use clap::Args;
use clap::builder::BoolishValueParser;

use crate::env::{self, ArgExt as _};

/// Mode of a process.
#[derive(Debug, Clone, Copy, Default, Args)]
#[expect(missing_docs, reason = "`env.rs` describes the flags")]
pub struct ModeSettings {
    #[arg(long, variable = env::OVERDUE_WATCH, value_name = "BOOL")]
    #[arg(value_parser = BoolishValueParser::new(), num_args = 0..=1, default_value = "false")]
    #[arg(default_missing_value = "true", action = clap::ArgAction::Set)]
    pub watch: bool,
    /// True for `overdue dev` with a shop: it starts a dry run unless an operator has gone live, and follows its end.
    #[arg(skip)]
    pub watch_first: bool,
}
