//! Finds the guards of a file, and gives each a switch.

mod rust;
mod sql;
mod sql_tokens;

use anyhow::{Context as _, Result};

use crate::guard::{Collector, Guard};

/// Folders of the Rust code that decides about orders, money and requests.
pub const INSTRUMENTED_FOLDERS: &[&str] = &[
    "crates/operations/api/src/",
    "crates/order/src/",
    "crates/gateways/gateway-clients/src/",
    "crates/base/signed-http/src/",
    "crates/engine/webhook/src/",
    "crates/existing-shops/hook-client/src/",
    "crates/engine/worker/src/resolve/",
];

/// Returns the guards of a file and its text with their switches, or nothing if the file stays as it is.
pub fn with_switches(file: &str, source: &str) -> Result<Option<(Vec<Guard>, String)>> {
    let mut collector = Collector::new(file, source);
    let is_crate_source = file.starts_with("crates/") && file.contains("/src/");
    let text = if file.ends_with(".sql") && (is_crate_source || file.starts_with("migrations/functions/")) {
        sql::with_switches(&mut collector)
    } else if file.ends_with(".rs")
        && !is_test(file)
        && INSTRUMENTED_FOLDERS.iter().any(|folder| file.starts_with(folder))
    {
        rust::with_switches(&mut collector).with_context(|| format!("{file} is not valid Rust"))?
    } else {
        source.to_owned()
    };

    // Each instrumented crate needs the module that the switches call.
    let is_crate_root = file
        .strip_suffix("lib.rs")
        .is_some_and(|src| INSTRUMENTED_FOLDERS.iter().any(|folder| folder.starts_with(src)));
    if is_crate_root {
        let switch = include_str!("../switch/switch.rs");
        return Ok(Some((
            collector.guards,
            format!("{text}\n#[allow(dead_code)]\nmod guards {{\n{switch}}}\n"),
        )));
    }

    if collector.guards.is_empty() {
        return Ok(None);
    }
    Ok(Some((collector.guards, text)))
}

fn is_test(file: &str) -> bool {
    file.split(['/', '.']).any(|part| matches!(part, "tests" | "fakes"))
}
