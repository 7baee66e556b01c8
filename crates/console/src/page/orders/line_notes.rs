//! Additions to the rows of `order_lines.html`.

use std::collections::HashMap;

/// Texts about listed orders, by order ID.
#[derive(Default)]
pub(super) struct LineNotes {
    /// Numbers that customers see.
    pub(super) numbers: HashMap<String, String>,
    /// Fields that match a search.
    pub(super) matches: HashMap<String, String>,
}

impl LineNotes {
    /// Returns an order's number, unless it repeats the ID.
    pub(super) fn number(&self, id: &str) -> Option<&str> {
        self.numbers.get(id).map(String::as_str).filter(|number| *number != id)
    }

    pub(super) fn matched(&self, id: &str) -> Option<&str> {
        self.matches.get(id).map(String::as_str)
    }
}
