//! Chooses the time between two polls for new orders, so that an idle shop gets fewer queries.

use std::collections::HashSet;
use std::time::{Duration, Instant};

use connector::FoundOrders;
use order::OrderId;

/// Time between two polls while orders arrive. It leaves a quarter of a second for reading and storing an order.
pub(super) const POLL_EVERY: Duration = Duration::from_millis(750);

/// Time between two polls at an idle shop.
const IDLE_POLL_EVERY: Duration = Duration::from_millis(2500);

/// Time after the last new order from which a shop is idle.
const IDLE_AFTER_ORDER: Duration = Duration::from_secs(30);

/// Time after the start of a search from which a shop without a new order is idle.
const IDLE_AFTER_START: Duration = Duration::from_secs(10);

/// Recent activity of the shop.
pub(super) struct PollPace {
    idle_from: Instant,
    /// Orders of the last poll. A poll by time repeats the newest orders, however old they are.
    previous: HashSet<OrderId>,
}

impl PollPace {
    pub(super) fn new(now: Instant) -> Self {
        Self {
            idle_from: now + IDLE_AFTER_START,
            previous: HashSet::new(),
        }
    }

    /// Records the result of a poll, and returns the time until the next one.
    pub(super) fn after_poll(&mut self, found: &FoundOrders, now: Instant) -> Duration {
        let waiting = found.waiting.iter().map(|order| &order.id);
        let ids: HashSet<OrderId> = waiting.chain(&found.not_waiting).cloned().collect();
        if !ids.is_subset(&self.previous) {
            self.idle_from = now + IDLE_AFTER_ORDER;
        }
        self.previous = ids;

        if now < self.idle_from {
            POLL_EVERY
        } else {
            IDLE_POLL_EVERY
        }
    }
}

#[cfg(test)]
mod tests {
    use connector::FoundOrder;
    use time::OffsetDateTime;

    use super::*;

    #[test]
    fn polls_are_frequent_only_while_new_orders_arrive() {
        let start = Instant::now();
        let mut pace = PollPace::new(start);
        let order = |id: &&str| FoundOrder {
            id: OrderId::new(id).unwrap(),
            terms: None,
        };
        let mut poll = |second, ids: &[&str]| {
            let found = FoundOrders {
                now: OffsetDateTime::UNIX_EPOCH,
                waiting: ids.iter().map(order).collect(),
                not_waiting: Vec::new(),
            };
            pace.after_poll(&found, start + Duration::from_secs(second))
        };

        assert_eq!(poll(0, &[]), POLL_EVERY);
        assert_eq!(poll(10, &[]), IDLE_POLL_EVERY);
        assert_eq!(poll(20, &["a"]), POLL_EVERY);
        assert_eq!(poll(49, &["a"]), POLL_EVERY);
        assert_eq!(poll(50, &["a"]), IDLE_POLL_EVERY, "a repeated order is not new");
        assert_eq!(poll(60, &["a", "b"]), POLL_EVERY);
    }
}
