/// Returns true if this SQLSTATE is a temporary failure of the server: of a connection (class 08), of resources (53),
/// by an operator (57), of the system (58), a serialization failure or deadlock (40), a server that rejects writes
/// (25006), or a transaction that was idle (25P03) or running (25P04) for too long. See appendix A of PostgreSQL's
/// manual, <https://www.postgresql.org/docs/current/errcodes-appendix.html>.
#[must_use]
pub fn means_busy(code: &str) -> bool {
    matches!(code, "25006" | "25P03" | "25P04") || matches!(code.get(..2), Some("08" | "40" | "53" | "57" | "58"))
}

/// Returns true if a login that fails with this SQLSTATE keeps failing until a setting or a right is changed. Internal
/// errors (class XX) count as temporary, because poolers use that class when they reach their own limits.
pub(crate) fn is_lasting(code: &str) -> bool {
    !means_busy(code) && !code.starts_with("XX")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_login_fails_for_good_only_by_a_setting_or_a_right() {
        for (code, expected) in [
            ("28P01", true),  // wrong password
            ("3D000", true),  // no such database
            ("42501", true),  // no right to connect
            ("57P03", false), // the server is starting up
            ("53300", false), // too many connections
            ("25006", false), // a standby
            ("XX000", false),
        ] {
            assert_eq!(is_lasting(code), expected, "{code}");
        }
    }
}
