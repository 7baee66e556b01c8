//! Hash by which `overdue doctor` compares its shop file with those of the running processes.

use data_encoding::HEXLOWER;
use sha2::{Digest as _, Sha256};
use toml::{Table, Value};

use crate::statement::Statement;
use crate::syntax::Syntax;

const FINGERPRINT_BYTES: usize = 8;

/// Bytes of a URL's hash that enter the fingerprint. Fingerprints are stored in the database, and a whole hash would
/// let its readers confirm a guessed password.
const URL_HASH_BYTES: usize = 2;

/// Returns the fingerprint of a valid file.
pub(super) fn of(mut document: Table, syntax: Syntax) -> String {
    // Running processes do not use this section.
    document.remove("compare");

    let text = canonical("", &Value::Table(document), syntax);
    HEXLOWER.encode(&Sha256::digest(text)[..FINGERPRINT_BYTES])
}

/// Returns the value of a key in a form that is independent of comments, layout and the order of keys.
fn canonical(key: &str, value: &Value, syntax: Syntax) -> String {
    match value {
        Value::Table(table) => {
            let mut entries: Vec<_> = table
                .iter()
                .map(|(key, value)| format!("{key}={}", canonical(key, value, syntax)))
                .collect();

            entries.sort();
            joined(&entries)
        }
        Value::Array(items) => {
            let items: Vec<_> = items.iter().map(|item| canonical(key, item, syntax)).collect();
            joined(&items)
        }
        Value::String(text) => canonical_string(key, text.replace("\r\n", "\n"), syntax),
        Value::Integer(number) => number.to_string(),
        Value::Float(number) => number.to_string(),
        Value::Boolean(flag) => flag.to_string(),
        Value::Datetime(time) => time.to_string(),
    }
}

fn canonical_string(key: &str, text: String, syntax: Syntax) -> String {
    match key {
        "url" | "hook" => HEXLOWER.encode(&Sha256::digest(text)[..URL_HASH_BYTES]),
        "time_zone" | "own_timeout" | "unqueried_gateways" => text,
        _ => Statement::parse(&text, 0, syntax).map_or(text, |statement| joined(&statement.significant_parts())),
    }
}

/// Joins parts with their lengths, so that different lists give different texts.
fn joined(parts: &[impl AsRef<str>]) -> String {
    let with_length = |part: &str| format!("{}:{part}", part.len());
    let parts: Vec<_> = parts.iter().map(|part| with_length(part.as_ref())).collect();
    parts.concat()
}
