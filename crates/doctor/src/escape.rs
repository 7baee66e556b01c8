//! Escaping of untrusted strings, such as those that findings quote from the database.

use support::finding::Finding;
use support::text;

/// Escapes control characters and invisible characters, so that untrusted input cannot control the terminal or be
/// shown out of order. Escaping the result again does not change it.
pub fn escape(input: &str) -> String {
    let mut output = String::with_capacity(input.len());

    for character in input.chars() {
        if text::is_unprintable(character) {
            output.extend(character.escape_unicode());
        } else {
            output.push(character);
        }
    }
    output
}

/// Escapes the problem of a finding.
pub(crate) fn escaped(finding: Finding) -> Finding {
    Finding {
        problem: escape(&finding.problem),
        ..finding
    }
}
