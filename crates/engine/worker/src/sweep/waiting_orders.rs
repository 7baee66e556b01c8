//! The orders that the sweep has handed over for a gateway query.

use std::collections::{BTreeMap, HashMap, HashSet};

use order::OrderId;

use crate::outcome::OrderOutcome;

/// `WaitingOrders` has one line of orders per gateway. Each round sorts the lines again, so that a recent order
/// overtakes a backlog.
#[derive(Default)]
pub(super) struct WaitingOrders {
    /// Orders by gateway and by their position in the round's list.
    lines: HashMap<String, BTreeMap<usize, OrderId>>,
    /// Orders that are in a line or a batch, or whose outcome was not collected yet.
    known: HashSet<OrderId>,
    outcomes: HashMap<OrderId, OrderOutcome>,
    /// Number of tasks that serve each line.
    tasks: HashMap<String, usize>,
}

/// Number of tasks per gateway. The second one keeps the gateway busy while the first waits for the order store.
const TASKS_MAX: usize = 2;

impl WaitingOrders {
    pub(super) fn contains(&self, id: &OrderId) -> bool {
        self.known.contains(id)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.known.is_empty()
    }

    /// Sorts the lines as in `listed`, and drops the orders that it lacks.
    pub(super) fn sort(&mut self, listed: &[OrderId]) {
        let positions: HashMap<&OrderId, usize> = listed.iter().zip(0..).collect();

        for line in self.lines.values_mut() {
            for id in std::mem::take(line).into_values() {
                if let Some(position) = positions.get(&id) {
                    line.insert(*position, id);
                } else {
                    self.known.remove(&id);
                }
            }
        }
    }

    /// Adds an order. Returns true if the caller must start a task that takes batches until there are none.
    pub(super) fn add(&mut self, gateway: &str, position: usize, id: OrderId) -> bool {
        if self.known.insert(id.clone()) {
            self.lines.entry(gateway.to_owned()).or_default().insert(position, id);
        }

        let tasks = self.tasks.entry(gateway.to_owned()).or_default();
        let needs_task = *tasks < TASKS_MAX;
        *tasks += usize::from(needs_task);
        needs_task
    }

    /// Takes the first orders of a line. `None` means that the line is empty, and that the task must end.
    pub(super) fn take_batch(&mut self, gateway: &str, orders_max: usize) -> Option<Vec<OrderId>> {
        let line = self.lines.entry(gateway.to_owned()).or_default();
        if line.is_empty() {
            *self.tasks.get_mut(gateway)? -= 1;
            return None;
        }

        let first = std::iter::from_fn(|| line.pop_first()).take(orders_max);
        Some(first.map(|(_, id)| id).collect())
    }

    /// Stores the outcomes of a batch. Orders without one are left to the next round.
    pub(super) fn finish_batch(&mut self, batch: &[OrderId], outcomes: HashMap<OrderId, OrderOutcome>) {
        for id in batch.iter().filter(|id| !outcomes.contains_key(id)) {
            self.known.remove(id);
        }
        self.outcomes.extend(outcomes);
    }

    pub(super) fn take_outcomes(&mut self) -> HashMap<OrderId, OrderOutcome> {
        for id in self.outcomes.keys() {
            self.known.remove(id);
        }
        std::mem::take(&mut self.outcomes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fakes::id;

    #[test]
    fn an_order_of_a_later_round_overtakes_those_that_wait() {
        let mut waiting = WaitingOrders::default();
        waiting.add("wechat", 0, id("old"));
        waiting.add("wechat", 1, id("settled-elsewhere"));

        waiting.sort(&[id("recent"), id("old")]);
        waiting.add("wechat", 0, id("recent"));

        assert_eq!(waiting.take_batch("wechat", 9), Some(vec![id("recent"), id("old")]));
        assert!(!waiting.contains(&id("settled-elsewhere")));
    }
}
