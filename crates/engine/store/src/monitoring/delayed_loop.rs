use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::sql::excerpt;

/// Periodic loop that fails or makes no progress, as a heartbeat reports it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DelayedLoop {
    /// Name of the loop. It is text, because a newer version may have other loops.
    pub name: String,
    /// Time for which a success has been due.
    pub delay_s: u64,
    /// Error of the last round, if it failed.
    pub error: Option<String>,
}

/// Delay above which a loop has stopped. It exceeds the time limits of a round's calls, and a failover of a server.
pub const LOOP_DELAY_MAX: Duration = Duration::from_mins(5);

/// Maximum length of a stored error, which may quote the response of another server.
const ERROR_CHARS_MAX: usize = 300;

impl DelayedLoop {
    /// Returns the report about a loop. A long error is shortened.
    #[must_use]
    pub fn new(name: &str, delay: Duration, error: Option<&str>) -> Self {
        Self {
            name: name.to_owned(),
            delay_s: delay.as_secs(),
            error: error.map(|error| excerpt(error, ERROR_CHARS_MAX)),
        }
    }
}
