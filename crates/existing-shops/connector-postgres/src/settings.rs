//! Settings that each transaction starts with, so that a file means the same whatever the defaults of the server are.

use std::time::Duration;

use crate::values::string;

/// Wait for a lock. It is below the default `deadlock_timeout`, so that a close gives up before the server would roll
/// back a customer or a migration.
pub(crate) const LOCK_WAIT: &str = "500ms";

/// Time limit of a statement, and of a pause within a transaction, after which a vanished process loses its locks.
pub(crate) const STATEMENT_MAX: Duration = Duration::from_secs(30);

/// Query for the server's time, in milliseconds since 1970.
pub(crate) const SELECT_NOW: &str = "select floor(extract(epoch from clock_timestamp()) * 1000)::bigint";

/// Returns a `select` that applies the settings until the transaction ends. Overdue's own override those of the URL.
/// The first column is the server's time, which saves a statement.
pub(crate) fn select(from_url: &[(String, String)], time_zone: &str) -> String {
    let limit = STATEMENT_MAX.as_millis().to_string();
    let own = [
        ("TimeZone", time_zone),
        ("DateStyle", "ISO, MDY"),
        ("lock_timeout", LOCK_WAIT),
        ("statement_timeout", &limit),
        ("idle_in_transaction_session_timeout", &limit),
        // A statement fails if a policy could hide rows from it.
        ("row_security", "off"),
        ("standard_conforming_strings", "on"),
        ("extra_float_digits", "1"),
        // Notices of triggers would reach Overdue's log, with the shop's data.
        ("client_min_messages", "error"),
        ("jit", "off"),
    ];

    let mut calls: Vec<_> = from_url.iter().map(|(name, value)| set_local(name, value)).collect();
    calls.extend(own.map(|(name, value)| set_local(name, value)));

    format!("{SELECT_NOW}, {}", calls.join(", "))
}

/// Returns an expression that changes a setting until the transaction ends.
pub(crate) fn set_local(name: &str, value: &str) -> String {
    format!("set_config({}, {}, true)", string(name), string(value))
}
