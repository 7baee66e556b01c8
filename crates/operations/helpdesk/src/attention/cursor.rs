//! Positions in the list.

use time::OffsetDateTime;

/// Position of a row, after which the next page starts. The order of cursors is that of the list.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum AttentionCursor {
    /// Time and key of a problem with money.
    Money(OffsetDateTime, String),
    /// Key of any other problem.
    Other(String),
}

impl AttentionCursor {
    pub(super) fn into_key(self) -> String {
        let (Self::Money(_, key) | Self::Other(key)) = self;
        key
    }
}
