//! Agreement of English words with a count.

use std::fmt::Display;

/// Returns a count with a regular noun, such as `1 order` or `2 orders`.
pub fn counted(count: impl Display, noun: &str) -> String {
    format!("{count} {noun}{}", plural(&count, "", "s"))
}

/// Returns a count with the phrase that agrees with it, such as `1 order is` or `2 orders are`.
pub fn counted_as(count: impl Display, one: &str, other: &str) -> String {
    format!("{count} {}", plural(&count, one, other))
}

/// Returns `one` if the count is printed as 1, and `other` otherwise.
pub fn plural<'a>(count: impl Display, one: &'a str, other: &'a str) -> &'a str {
    if count.to_string() == "1" { one } else { other }
}
