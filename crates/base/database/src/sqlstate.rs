//! Classifies SQLSTATE error codes (<https://www.postgresql.org/docs/current/errcodes-appendix.html>).

/// Returns true if this SQLSTATE is a temporary failure of the server:
///
/// - classes 08 (connection), 40 (serialization failure or deadlock), 53 (resources), 57 (operator) and 58 (system)
/// - 25006: the server rejects writes
/// - 25P03 and 25P04: a transaction was idle or running for too long
#[must_use]
pub fn means_busy(code: &str) -> bool {
    matches!(code, "25006" | "25P03" | "25P04") || matches!(code.get(..2), Some("08" | "40" | "53" | "57" | "58"))
}

/// Returns true if a login that fails with this SQLSTATE keeps failing until a setting or privilege changes. Internal
/// errors (class XX) count as temporary, because poolers use that class when they reach their own limits.
pub(crate) fn is_permanent(code: &str) -> bool {
    !means_busy(code) && !code.starts_with("XX")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_wrong_settings_and_missing_privileges_are_permanent() {
        for (code, expected) in [
            ("28P01", true),  // wrong password
            ("3D000", true),  // no such database
            ("42501", true),  // no privilege to connect
            ("57P03", false), // the server is starting up
            ("53300", false), // too many connections
            ("25006", false), // a standby
            ("XX000", false),
        ] {
            assert_eq!(is_permanent(code), expected, "{code}");
        }
    }
}
