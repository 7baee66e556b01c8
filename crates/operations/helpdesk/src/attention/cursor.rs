//! Positions in the list.

use std::fmt;

use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

/// Position of a row, after which the next page starts. The order of cursors is that of the list.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum AttentionCursor {
    /// Time and key of a problem with money.
    Money(OffsetDateTime, String),
    /// Key of any other problem.
    Other(String),
}

impl AttentionCursor {
    /// Parses a displayed cursor.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        Some(match text.split_once('|')? {
            ("", key) => Self::Other(key.to_owned()),
            (at, key) => Self::Money(OffsetDateTime::parse(at, &Rfc3339).ok()?, key.to_owned()),
        })
    }
}

impl fmt::Display for AttentionCursor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Money(at, key) => write!(f, "{}|{key}", at.format(&Rfc3339).unwrap_or_default()),
            Self::Other(key) => write!(f, "|{key}"),
        }
    }
}
