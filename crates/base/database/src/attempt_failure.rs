//! Failure of a single connection attempt, in the same form for both drivers.

use std::time::Duration;

use crate::hidden_rows::HiddenRows;
use crate::session::Target;

/// Reason why an attempt to connect to one server failed. It determines what `Connector` tries next, and which error it
/// returns.
#[derive(Debug)]
pub(crate) struct AttemptFailure {
    /// True if the server responded, but rejected the connection because of TLS or its access rules (SQLSTATE 28000).
    /// With `sslmode=prefer` or `allow`, `Connector` then retries the same server with the opposite TLS choice.
    pub(crate) allows_fallback: bool,
    /// True if retries will fail too, until a setting, a privilege or a certificate is changed.
    pub(crate) is_permanent: bool,
    /// True if the server does not offer TLS.
    pub(crate) lacks_tls: bool,
    pub(crate) reason: String,
    /// Tables that hide rows from the user, if that is the reason.
    pub(crate) hidden_rows: Option<HiddenRows>,
    /// True if the reason is a pooler that shares sessions between its clients.
    pub(crate) shares_sessions: bool,
}

impl AttemptFailure {
    /// Creates a failure that a later retry may overcome.
    pub(crate) fn temporary(reason: String) -> Self {
        Self {
            allows_fallback: false,
            is_permanent: false,
            lacks_tls: false,
            reason,
            hidden_rows: None,
            shares_sessions: false,
        }
    }

    /// Gives this failure and that of its fallback the same reason, if the choice of TLS was not the problem.
    pub(crate) fn share_cause(&mut self, fallback: &mut Self) {
        let is_login_rejected = fallback.is_permanent && !fallback.allows_fallback;

        if self.lacks_tls || is_login_rejected {
            self.reason.clone_from(&fallback.reason);
        } else if fallback.lacks_tls {
            fallback.reason.clone_from(&self.reason);
        }
    }

    pub(crate) fn timed_out(timeout: Duration) -> Self {
        Self::temporary(format!("no response within {} ms", timeout.as_millis()))
    }

    pub(crate) fn wrong_target(target: Target) -> Self {
        let reason = match target {
            Target::Primary => "the server does not accept writes: it is a standby, or read-only",
            Target::PrimaryForReads => "the server is a standby, whose rows may be outdated: name the primary server",
            Target::Standby | Target::Any => "the server accepts writes, but a standby is required",
        };
        Self::temporary(reason.to_owned())
    }
}
