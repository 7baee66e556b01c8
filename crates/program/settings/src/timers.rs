use std::collections::BTreeSet;

use clap::Args;
use order::{TimerId, check_kind};
use worker::SweepSettings;

use crate::duration::{HumanDuration, positive};
use crate::env::{self, ArgExt as _};
use crate::failure::Failure;

/// Settings of timers.
#[derive(Debug, Clone, Args)]
#[expect(missing_docs, reason = "`env.rs` describes the flags")]
pub struct TimerSettings {
    #[command(flatten)]
    pub kinds: TimerKinds,
    #[arg(long, variable = env::OVERDUE_KEEP_TIMERS, value_name = "DURATION")]
    #[arg(default_value_t = HumanDuration(SweepSettings::default().keep_timers), value_parser = positive)]
    pub(crate) keep_timers: HumanDuration,
}

/// Kinds of timers that the deployment uses.
#[derive(Debug, Clone, Args)]
pub struct TimerKinds {
    #[arg(long, variable = env::OVERDUE_TIMER_KINDS, value_delimiter = ',', value_name = "KIND,...")]
    #[arg(value_parser = timer_kind)]
    timer_kinds: Vec<String>,
}

impl TimerKinds {
    /// Returns the allowed kinds, or `None` if all are allowed.
    pub fn allowed(&self) -> Option<BTreeSet<String>> {
        if self.timer_kinds.is_empty() {
            return None;
        }
        Some(self.timer_kinds.iter().cloned().collect())
    }

    /// Fails if timers of this kind are not allowed.
    pub fn check(&self, id: &TimerId) -> Result<(), Failure> {
        match self.allowed() {
            Some(kinds) if !kinds.contains(id.kind()) => Err(Failure::settings(format!(
                "timers of the kind {} are not allowed: OVERDUE_TIMER_KINDS lists {}",
                id.kind(),
                kinds.into_iter().collect::<Vec<_>>().join(", ")
            ))),
            _ => Ok(()),
        }
    }
}

/// Parses the kind of a timer.
pub fn timer_kind(text: &str) -> Result<String, String> {
    check_kind(text)
        .map(|()| text.to_owned())
        .map_err(|error| error.to_string())
}
