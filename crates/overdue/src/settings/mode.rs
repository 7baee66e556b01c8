use clap::Args;
use clap::builder::BoolishValueParser;
use store::Mode;

/// Mode of a process.
#[derive(Debug, Clone, Copy, Default, Args)]
pub(crate) struct ModeSettings {
    /// Only record what Overdue would do with orders, for `overdue watch`, and change none. All processes need the same
    /// value
    #[arg(
        long,
        env = "OVERDUE_WATCH",
        value_parser = BoolishValueParser::new(),
        num_args = 0..=1,
        default_value = "false",
        default_missing_value = "true",
        action = clap::ArgAction::Set,
        value_name = "BOOL"
    )]
    pub(crate) watch: bool,
}

impl ModeSettings {
    pub(crate) fn mode(self) -> Mode {
        if self.watch { Mode::Watching } else { Mode::Closing }
    }
}
