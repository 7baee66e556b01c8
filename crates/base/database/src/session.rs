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
    /// Creating and changing orders for HTTP clients. A statement waits only briefly for a lock, so that a locked order
    /// does not occupy a connection. The caller must retry, because a worker can hold an order for longer.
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
    /// Primary server, on which the session may be read-only.
    PrimaryForReads,
    /// Server that rejects writes.
    Standby,
}

impl Target {
    /// Returns true if a server in this state meets the requirement.
    pub(crate) fn accepts(self, read_only: bool) -> bool {
        match self {
            Self::Any => true,
            Self::Primary | Self::PrimaryForReads => !read_only,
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
    /// `Settle` must find rows by their keys, whatever the planner's statistics suggest. In a flash sale the statistics
    /// still describe the quiet hour before, and a plan that scans a table or all pending orders for each batch would
    /// never catch up. The settings leave the planner only nested loops over indexes, in a generic plan, which also
    /// saves planning each batch. The short `lock_timeout` (in milliseconds) lets a batch continue without a locked
    /// row.
    ///
    /// `Relay` forbids table scans too, because the outbox is usually empty, so that its statistics suggest a scan even
    /// during a backlog.
    ///
    /// `Clients` uses generic plans, because planning a query by key takes as long as executing it.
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
            Self::Replica => &[
                ("default_transaction_read_only", "on"),
                ("plan_cache_mode", "force_generic_plan"),
            ],
            Self::Clients => &[("lock_timeout", "100"), ("plan_cache_mode", "force_generic_plan")],
            Self::Shop => &[],
        }
    }
}

/// Settings that the URL may override. JIT compilation is off, because it takes longer than Overdue's short statements.
/// PostgreSQL compiles plans with a high estimated cost, and the `enable_…` settings of [`Purpose::settings`] add a
/// huge cost to every plan that cannot avoid a table scan.
const DEFAULTS: [(&str, &str); 1] = [("jit", "off")];

/// Settings that the statements depend on, whatever defaults a database or user has. A URL may contain them, but
/// without effect.
///
/// [`crate::row_security`] explains `row_security`. `check_function_bodies` must be on, because the SQL function
/// `overdue_restores` assumes that a session with both settings off is restoring a backup. `overdue.is_program` marks
/// Overdue's own sessions, whose changes `overdue_watch_guard` rejects during a dry run.
const REQUIRED: [(&str, &str); 5] = [
    ("default_transaction_isolation", "read committed"),
    ("standard_conforming_strings", "on"),
    ("check_function_bodies", "on"),
    ("row_security", "off"),
    ("overdue.is_program", "on"),
];

/// Settings by which the server detects a dead client within half a minute. With the server's defaults, a dead process
/// would keep its locks for hours, including the one that makes it the leader of the sweep.
const SERVER_KEEPALIVES: [(&str, &str); 3] = [
    ("tcp_keepalives_idle", "15"),
    ("tcp_keepalives_interval", "5"),
    ("tcp_keepalives_count", "3"),
];

/// Rejects settings of a URL that Overdue would override. The URL of an external database was written for another
/// application, so it may have that application's time zone and time limits.
pub(crate) fn check_url_settings(settings: &[(String, String)], is_external: bool) -> Result<(), String> {
    for (name, value) in settings.iter().filter(|(name, _)| is_set_by_overdue(name)) {
        let advice = match name.to_lowercase().as_str() {
            "timezone" | "statement_timeout" | "lock_timeout" | "idle_in_transaction_session_timeout"
                if is_external =>
            {
                continue;
            }
            "timezone" if matches!(value.to_lowercase().as_str(), "utc" | "etc/utc") => continue,
            "timezone" => "remove it, because Overdue's sessions use UTC; a shop file has `time_zone`",
            "statement_timeout" => "use --statement-timeout instead",
            _ => "remove it",
        };
        return Err(format!("{name} is set by Overdue itself: {advice}"));
    }

    Ok(())
}

/// Returns true if Overdue sets this setting for some or all purposes.
/// The settings of `REQUIRED` are not included: they are accepted and then overridden.
fn is_set_by_overdue(name: &str) -> bool {
    let by_purpose = [Purpose::Settle, Purpose::Relay, Purpose::Clients, Purpose::Replica]
        .into_iter()
        .flat_map(Purpose::settings);
    let fixed = [
        "TimeZone",
        "DateStyle",
        "application_name",
        "statement_timeout",
        "idle_in_transaction_session_timeout",
    ];

    by_purpose
        .chain(&SERVER_KEEPALIVES)
        .map(|(name, _)| *name)
        .chain(fixed)
        .any(|ours| ours.eq_ignore_ascii_case(name))
}

/// Returns all settings of a session, in the order in which they are set: `DEFAULTS`, those from the URL, and Overdue's
/// own. If a name occurs twice, the last value wins.
pub(crate) fn settings(
    from_url: &[(String, String)],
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

    let mut settings: Vec<_> = DEFAULTS.iter().map(owned).collect();
    settings.extend_from_slice(from_url);
    settings.extend(fixed.iter().map(owned));
    settings.extend(SERVER_KEEPALIVES.iter().map(owned));
    settings.extend(REQUIRED.iter().map(owned));
    settings.extend(purpose.settings().iter().map(owned));
    settings
}
