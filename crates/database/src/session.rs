//! Purposes of connections, and the session settings that each needs.

use std::time::Duration;

/// Purpose of a connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Purpose {
    /// Loading and settling a few orders out of very many, by their keys.
    Settle,
    /// Claiming and deleting rows of the outbox.
    Relay,
    /// Creating and changing single orders, and queries over whole tables.
    Shop,
    /// Creating and changing orders for HTTP clients. No connection waits for a lock; the request retries without one.
    Clients,
    /// Reading orders from a read replica.
    Replica,
}

/// Kind of server that a connection requires.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Target {
    Any,
    /// Server that accepts writes.
    Primary,
    /// Server that rejects writes.
    Standby,
}

impl Target {
    /// Returns true if a server in this state meets the requirement.
    pub(crate) fn is(self, read_only: bool) -> bool {
        match self {
            Self::Any => true,
            Self::Primary => !read_only,
            Self::Standby => read_only,
        }
    }
}

impl Purpose {
    /// Returns the kind of server that this purpose requires.
    pub(crate) fn target(self) -> Target {
        match self {
            Self::Settle | Self::Relay | Self::Shop | Self::Clients => Target::Primary,
            Self::Replica => Target::Any,
        }
    }

    /// Returns the settings of the session.
    ///
    /// Loading and settling must find rows by their keys, whatever the planner's statistics say: in a flash sale they
    /// are those of the quiet hour before, and a plan that reads a whole table, or all pending orders, for each batch
    /// would never finish. A generic plan, which does not depend on the batch size, and nested loops over indexes as
    /// the only join leave no other choice. They also save planning each batch again. A batch does not wait long for a
    /// locked row, but continues without it.
    ///
    /// Rows of the outbox are also found by their keys, although the statistics of an empty table suggest reading all
    /// of it.
    ///
    /// Queries of clients have one generic plan by key, because planning took as long as executing them.
    fn settings(self) -> &'static [(&'static str, &'static str)] {
        match self {
            Self::Settle => &[
                ("plan_cache_mode", "force_generic_plan"),
                ("enable_seqscan", "off"),
                ("enable_bitmapscan", "off"),
                ("enable_hashjoin", "off"),
                ("enable_mergejoin", "off"),
                ("enable_material", "off"),
                ("lock_timeout", "300"),
            ],
            Self::Relay => &[("plan_cache_mode", "force_custom_plan"), ("enable_seqscan", "off")],
            Self::Replica => &[("default_transaction_read_only", "on"), ("plan_cache_mode", "force_generic_plan")],
            Self::Clients => &[("lock_timeout", "100"), ("plan_cache_mode", "force_generic_plan")],
            Self::Shop => &[],
        }
    }
}

/// Settings that the URL may override. PostgreSQL compiles plans that it considers expensive, which takes longer than
/// Overdue's short statements. It considers every plan expensive that reads a whole table against
/// [`Purpose::settings`].
const DEFAULTS: [(&str, &str); 1] = [("jit", "off")];

/// Settings that the statements depend on, whatever defaults a database or user has. A URL may contain them, but
/// without effect. [`crate::row_security`] explains `row_security`. The SQL function `overdue_restores` takes a session
/// without `check_function_bodies` and `row_security` for one that restores a backup. By `overdue.is_program`, the
/// guard of the watch tells Overdue's sessions from the shop's.
const RELIED_ON: [(&str, &str); 5] = [
    ("default_transaction_isolation", "read committed"),
    ("standard_conforming_strings", "on"),
    ("check_function_bodies", "on"),
    ("row_security", "off"),
    ("overdue.is_program", "on"),
];

/// Settings by which the server detects a dead client. With its own defaults, it would keep locks, and the lead of the
/// sweep, for hours.
const SERVER_KEEPALIVES: [(&str, &str); 3] =
    [("tcp_keepalives_idle", "15"), ("tcp_keepalives_interval", "5"), ("tcp_keepalives_count", "3")];

/// Returns true if Overdue sets this setting itself, so that a value in the URL would have no effect.
pub(crate) fn is_set_by_overdue(name: &str) -> bool {
    let all =
        [Purpose::Settle, Purpose::Relay, Purpose::Clients, Purpose::Replica].into_iter().flat_map(Purpose::settings);
    let fixed =
        ["TimeZone", "DateStyle", "application_name", "statement_timeout", "idle_in_transaction_session_timeout"];
    let ours = all.chain(&SERVER_KEEPALIVES).map(|(name, _)| *name).chain(fixed);
    ours.into_iter().any(|ours| ours.eq_ignore_ascii_case(name))
}

/// Returns all settings of a session. The last value of each wins.
pub(crate) fn settings(
    users: &[(String, String)],
    purpose: Purpose,
    statement_timeout: Duration,
) -> Vec<(String, String)> {
    let timeout_ms = statement_timeout.as_millis().to_string();
    let fixed = [
        ("TimeZone", "UTC"),
        ("DateStyle", "ISO"),
        ("statement_timeout", timeout_ms.as_str()),
        ("idle_in_transaction_session_timeout", timeout_ms.as_str()),
    ];
    let owned = |(name, value): &(&str, &str)| ((*name).to_owned(), (*value).to_owned());
    let ours = fixed.iter().chain(&SERVER_KEEPALIVES).chain(&RELIED_ON).chain(purpose.settings());
    DEFAULTS.iter().map(owned).chain(users.iter().cloned()).chain(ours.map(owned)).collect()
}
