use std::time::Duration;

use crate::hidden_rows::HiddenRows;
use crate::session::Target;

/// Reason why an attempt to connect to one server failed. `Connector` decides by it what to try next, and which error
/// to return.
#[derive(Debug)]
pub(crate) struct AttemptFailure {
    /// True if the server responded and refused the connection, because of TLS or of its access rules (SQLSTATE 28000).
    /// With `sslmode=prefer` or `allow`, `Connector` then tries the same server with the other choice of TLS.
    pub(crate) refused: bool,
    /// True if later attempts fail as well, until a setting, a right or a certificate is changed. If that holds for all
    /// attempts, `Connector` returns `DatabaseError::Refused`, and otherwise `Unreachable`.
    pub(crate) is_lasting: bool,
    pub(crate) reason: String,
    /// Tables that hide rows from the user, if that is the reason.
    pub(crate) hidden_rows: Option<HiddenRows>,
}

impl AttemptFailure {
    pub(crate) fn new(refused: bool, reason: String) -> Self {
        Self {
            refused,
            is_lasting: false,
            reason,
            hidden_rows: None,
        }
    }

    /// Sets whether later attempts fail as well.
    pub(crate) fn lasting(self, is_lasting: bool) -> Self {
        Self { is_lasting, ..self }
    }

    pub(crate) fn timed_out(timeout: Duration) -> Self {
        Self::new(false, format!("no response within {} ms", timeout.as_millis()))
    }

    pub(crate) fn wrong_target(target: Target) -> Self {
        let reason = if target == Target::Primary {
            "the server does not accept writes: it is a standby, or read-only"
        } else {
            "the server accepts writes, but a standby is required"
        };
        Self::new(false, reason.to_owned())
    }
}
