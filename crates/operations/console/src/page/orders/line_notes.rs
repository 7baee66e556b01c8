//! Additions to the rows of `order_lines.html`.

use std::collections::{HashMap, HashSet};

use database::Client;
use store::StoreError;
use store::orders::order_list::ListedOrder;

/// Texts about listed orders, by order ID.
#[derive(Default)]
pub(super) struct LineNotes {
    /// Numbers that customers see.
    pub(super) numbers: HashMap<String, String>,
    /// Fields that match a search.
    pub(super) matches: HashMap<String, String>,
    /// Orders whose time to pay is stopped.
    pub(super) paused: HashSet<String>,
}

impl LineNotes {
    /// Returns an order's number, unless it repeats the ID.
    pub(super) fn number(&self, id: &str) -> Option<&str> {
        self.numbers.get(id).map(String::as_str).filter(|number| *number != id)
    }

    pub(super) fn is_paused(&self, id: &str) -> bool {
        self.paused.contains(id)
    }

    pub(super) fn matched(&self, id: &str) -> Option<&str> {
        self.matches.get(id).map(String::as_str)
    }
}

/// Gives the orders their deadlines in effect, and returns the IDs of those that are paused.
pub(super) async fn apply_pauses(client: &Client, orders: &mut [ListedOrder]) -> Result<HashSet<String>, StoreError> {
    let states = crate::queries::deadline_states(client, orders).await?;

    let mut paused = HashSet::new();
    for (order, state) in orders.iter_mut().zip(states) {
        order.deadline = state.deadline;
        if state.is_paused {
            paused.insert(order.id.clone());
        }
    }
    Ok(paused)
}
