//! The flag `--watch`: whether a process closes orders, or only records what it would do.

use clap::Args;
use clap::builder::BoolishValueParser;
use store::Mode;

use super::env::{self, ArgExt as _};

/// Mode of a process.
#[derive(Debug, Clone, Copy, Default, Args)]
pub(crate) struct ModeSettings {
    #[arg(long, variable = env::OVERDUE_WATCH, value_name = "BOOL")]
    #[arg(value_parser = BoolishValueParser::new(), num_args = 0..=1, default_value = "false")]
    #[arg(default_missing_value = "true", action = clap::ArgAction::Set)]
    pub(crate) watch: bool,
}

impl ModeSettings {
    pub(crate) fn mode(self) -> Mode {
        if self.watch { Mode::Watching } else { Mode::Closing }
    }
}
