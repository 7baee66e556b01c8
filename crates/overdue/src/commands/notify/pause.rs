//! A pause in notifications. Unlike other problems it is repeated, because only an operator can end it.

use std::path::Path;
use std::time::Duration;

use serde::de::IgnoredAny;
use support::finding::Code;

/// Age of the state file from which a pause is reported again. A timer of ten minutes then repeats it every hour.
const REPEAT_AFTER: Duration = Duration::from_mins(55);

/// Returns true if the state has a pause, and the last message is too old.
pub(super) fn needs_reminder(state: &str, file: &Path) -> bool {
    let stored_at = file.metadata().and_then(|metadata| metadata.modified());
    let age = stored_at.ok().and_then(|at| at.elapsed().ok());

    has_pause(state) && age.is_none_or(|age| age >= REPEAT_AFTER)
}

/// Returns true if a reported pause has left the state, which keeps it for as long as it cannot be checked.
pub(super) fn has_ended(sent: &str, state: &str) -> bool {
    has_pause(sent) && !has_pause(state)
}

fn has_pause(state: &str) -> bool {
    state.lines().any(|line| {
        matches!(
            serde_json::from_str(line),
            Ok((Code::ClosingPaused, IgnoredAny, IgnoredAny))
        )
    })
}
