//! Numbers under which customers know the orders of a page.

use std::collections::HashMap;

use crate::console::Console;
use crate::format::plain;

/// Numbers of orders by their IDs.
#[derive(Default)]
pub(super) struct OrderNumbers(HashMap<String, String>);

impl OrderNumbers {
    pub(super) async fn load(console: &Console, ids: &[&str]) -> Self {
        Self(console.context.helpdesk.numbers(ids).await)
    }

    /// Returns the number of an order, or its ID if the number is unknown.
    pub(super) fn label(&self, id: &str) -> String {
        plain(self.0.get(id).map_or(id, String::as_str))
    }
}
