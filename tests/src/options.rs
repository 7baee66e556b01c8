//! Environment variables that change a test run. An invalid value fails the test, because a run with the default would
//! seem to have checked what was requested.

use std::fmt::Debug;
use std::str::FromStr;

/// Returns the value of a variable, or `None` if it is unset or empty.
///
/// # Panics
/// If the value is invalid.
#[must_use]
pub fn option<T: FromStr<Err: Debug>>(name: &str) -> Option<T> {
    let value = std::env::var_os(name).filter(|value| !value.is_empty())?;
    let text = value.to_string_lossy();

    Some(
        text.parse()
            .unwrap_or_else(|error| panic!("{name}={text} is invalid: {error:?}")),
    )
}

/// Returns true if the variable is `all`, which requests the full size of a suite.
///
/// # Panics
/// If it has another value.
#[must_use]
pub fn is_full_run(name: &str) -> bool {
    let Some(value) = option::<String>(name) else {
        return false;
    };

    assert_eq!(value, "all", "{name} must be `all` or unset");
    true
}

/// Returns the scenarios that a variable selects, or `None` if it is unset. Its value is a comma-separated list. Each
/// entry selects the scenario with that name or, if there is none, all whose names contain it.
///
/// # Panics
/// If an entry selects nothing.
#[must_use]
pub fn selected_scenarios<'a>(name: &str, scenarios: &[&'a str]) -> Option<Vec<&'a str>> {
    let list: String = option(name)?;
    Some(select(&list, scenarios).unwrap_or_else(|entry| panic!("{name}: {entry:?} is none of {scenarios:#?}")))
}

/// Returns the selected scenarios, or the first entry that selects none.
fn select<'a, 'b>(list: &'b str, scenarios: &[&'a str]) -> Result<Vec<&'a str>, &'b str> {
    let mut selected = Vec::new();
    for entry in list.split(',').map(str::trim) {
        let is_name = scenarios.contains(&entry);
        let matches = |scenario: &&str| {
            if is_name {
                *scenario == entry
            } else {
                scenario.contains(entry)
            }
        };

        let found: Vec<&str> = scenarios.iter().copied().filter(matches).collect();
        if found.is_empty() {
            return Err(entry);
        }
        selected.extend(found);
    }

    Ok(selected)
}

/// Prints and returns `OVERDUE_TEST_SEED`. The default is fixed, so that every run generates the same cases.
///
/// # Panics
/// If the variable is not an integer.
#[must_use]
pub fn seed() -> u64 {
    let seed = option("OVERDUE_TEST_SEED").unwrap_or(1);

    println!("OVERDUE_TEST_SEED={seed}");
    seed
}
