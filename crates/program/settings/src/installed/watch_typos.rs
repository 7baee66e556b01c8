//! Recognizes failed attempts to set `OVERDUE_WATCH`. Other mistakes deserve a warning, but after this one a process
//! would close orders while its operator expects a dry run.

use support::text;

use crate::env;

/// Number of wrong, missing or swapped characters up to which a name counts as misspelled.
const TYPOS_MAX: usize = 2;

/// Returns true if a line that does not set `OVERDUE_WATCH` seems meant to turn it on.
pub(super) fn is_in_line(line: &str) -> bool {
    let statement = line.split(" #").next().unwrap_or_default();
    let name = statement.split(['=', ':']).next().unwrap_or_default();
    let words: Vec<&str> = statement
        .split(|character: char| character.is_whitespace() || matches!(character, '=' | ':' | '＝' | '：'))
        .filter(|word| !word.is_empty())
        .collect();

    let is_off = |word: &&str| matches!(letters(word).as_str(), "false" | "no" | "off" | "0");
    match words.iter().position(|word| resembles(word)) {
        Some(index) => !words.get(index + 1).is_some_and(is_off),
        None => (resembles(name) || lacks_prefix(name)) && !words.last().is_some_and(is_off),
    }
}

/// Returns true if another variable seems meant to turn on `OVERDUE_WATCH`. The value must be a boolean, because
/// Kubernetes derives variables from the names of services.
pub(super) fn is_variable(name: &str, value: &str) -> bool {
    let is_on = matches!(
        text::bare(value).to_lowercase().as_str(),
        "true" | "t" | "yes" | "y" | "on" | "1"
    );

    is_on && name != env::OVERDUE_WATCH.name && resembles(name)
}

/// Returns true for `WATCH` and `DRY_RUN`.
fn lacks_prefix(name: &str) -> bool {
    matches!(letters(name).as_str(), "watch" | "dryrun")
}

/// Returns true if two names differ only in case, punctuation and a few typos.
pub(super) fn is_similar(name: &str, other: &str) -> bool {
    strsim::osa_distance(&letters(name), &letters(other)) <= TYPOS_MAX
}

fn resembles(name: &str) -> bool {
    let is_synonym = letters(name)
        .strip_prefix("overdue")
        .is_some_and(|rest| rest.contains("watch") || rest.contains("dryrun"));

    is_synonym || is_similar(name, env::OVERDUE_WATCH.name)
}

/// Returns the ASCII letters and digits, in lower case.
fn letters(text: &str) -> String {
    text.to_lowercase()
        .chars()
        .filter(char::is_ascii_alphanumeric)
        .collect()
}
