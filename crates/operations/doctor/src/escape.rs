//! Escaping of the untrusted strings that findings quote from the database.

use support::finding::Finding;
use support::text::escape;

/// Escapes the problem of a finding.
pub(crate) fn escaped(finding: Finding) -> Finding {
    Finding {
        problem: escape(&finding.problem),
        ..finding
    }
}
