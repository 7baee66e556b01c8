//! Finds the guards of a file, and gives each a switch.

mod rust;
mod sql;
mod sql_tokens;

use anyhow::{Context as _, Result};

use crate::guard::{Found, Guard};

/// Folders of the Rust code that decides about orders, money and requests.
const DECIDING: &[&str] = &[
    "crates/api/src/",
    "crates/order/src/",
    "crates/payment/src/",
    "crates/signed/src/",
    "crates/webhook/src/",
    "crates/worker/src/resolve/",
];

/// Returns the guards of a file and its text with their switches, or nothing if the file stays as it is.
pub fn with_switches(file: &str, source: &str) -> Result<Option<(Vec<Guard>, String)>> {
    let mut found = Found::new(file, source);
    let is_statement = file.starts_with("crates/") && file.contains("/src/");
    let text = if file.ends_with(".sql") && (is_statement || file.starts_with("migrations/functions/")) {
        sql::with_switches(&mut found)
    } else if file.ends_with(".rs") && !is_test(file) && DECIDING.iter().any(|folder| file.starts_with(folder)) {
        rust::with_switches(&mut found).with_context(|| format!("{file} is no valid Rust"))?
    } else {
        source.to_owned()
    };
    let is_root = file
        .strip_suffix("lib.rs")
        .is_some_and(|src| DECIDING.iter().any(|folder| folder.starts_with(src)));
    if is_root {
        let switch = include_str!("../switch/switch.rs");
        return Ok(Some((
            found.guards,
            format!("{text}\n#[allow(dead_code)]\nmod guards {{\n{switch}}}\n"),
        )));
    }
    Ok((!found.guards.is_empty()).then_some((found.guards, text)))
}

fn is_test(file: &str) -> bool {
    file.split(['/', '.']).any(|part| matches!(part, "tests" | "fakes"))
}
