//! The switch of a guard in Rust. Added as a module to the copy of each crate that has guards; `slot.rs` explains the
//! files that it reads and writes.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::{LazyLock, Mutex};

static FOLDER: LazyLock<PathBuf> = LazyLock::new(|| std::env::var_os("GUARDS_FOLDER").unwrap_or_default().into());
static DISABLED_GUARD: LazyLock<Option<u32>> =
    LazyLock::new(|| std::fs::read_to_string(FOLDER.join("gone")).ok()?.parse().ok());
static IS_PROBED: LazyLock<bool> = LazyLock::new(|| FOLDER.join("probed").exists());
static RECORDED: Mutex<BTreeSet<(u32, &str)>> = Mutex::new(BTreeSet::new());

/// Returns the value of a condition, or `disabled_value` if its guard is disabled.
pub(crate) fn holds(id: u32, disabled_value: bool, value: bool) -> bool {
    let fact = if value == disabled_value { "reached" } else { "decided" };
    if *IS_PROBED && RECORDED.lock().is_ok_and(|mut recorded| recorded.insert((id, fact))) {
        let _ = std::fs::write(FOLDER.join(format!("{id}.{fact}")), "");
    }

    if *DISABLED_GUARD == Some(id) {
        disabled_value
    } else {
        value
    }
}
