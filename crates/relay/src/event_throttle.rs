use std::time::{Duration, Instant};

/// `EventThrottle` computes the pause between batches of events while many orders are being settled. Closing orders on
/// time is urgent and announcing them is not, so the pauses leave most of the time of PostgreSQL and RabbitMQ to the
/// orders.
#[derive(Debug, Default)]
pub(crate) struct EventThrottle {
    /// ID of the newest outbox row with events, as of the last full batch.
    newest: i64,
    /// Time at which `newest` last increased.
    newer_found_at: Option<Instant>,
    /// Age of the oldest event in the last batch.
    oldest_age: Duration,
}

/// Time without a new event after which the backlog no longer counts as growing. It is longer than the pause between
/// two batches of orders, in which several batches of events may be sent.
const GROWTH_INTERVAL_MAX: Duration = Duration::from_secs(1);

/// Age up to which events yield most of the time to orders.
const YIELDING_AGE_MAX: Duration = Duration::from_secs(10);

impl EventThrottle {
    /// Records the backlog after a full batch: the age of its oldest event, and the ID of the newest row in the outbox.
    pub(crate) fn record_backlog(&mut self, oldest_age: Duration, newest: i64) {
        self.oldest_age = oldest_age;
        if newest > self.newest {
            (self.newest, self.newer_found_at) = (newest, Some(Instant::now()));
        }
    }

    fn is_growing(&self) -> bool {
        self.newer_found_at.is_some_and(|at| at.elapsed() < GROWTH_INTERVAL_MAX)
    }

    /// Returns the pause after a full batch that took this long. A growing backlog means that orders are being settled:
    /// events then use a tenth of the time, or half of it once the oldest has waited for long. Without new events there
    /// is no pause.
    pub(crate) fn pause_after(&self, took: Duration) -> Duration {
        match (self.is_growing(), self.oldest_age < YIELDING_AGE_MAX) {
            (true, true) => took * 9,
            (true, false) => took,
            (false, _) => Duration::ZERO,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_backlog_counts_as_growing_between_two_batches_of_orders() {
        let mut events = EventThrottle::default();
        assert!(!events.is_growing());
        events.record_backlog(Duration::ZERO, 7);
        events.record_backlog(Duration::ZERO, 7);
        assert!(
            events.is_growing(),
            "a single batch without a new event does not end the growth"
        );
        events.newer_found_at = Instant::now().checked_sub(GROWTH_INTERVAL_MAX);
        events.record_backlog(Duration::ZERO, 7);
        assert!(!events.is_growing());
        events.record_backlog(Duration::ZERO, 8);
        assert!(events.is_growing());
    }

    #[test]
    fn events_yield_to_orders_that_are_being_settled_but_not_for_ever() {
        let mut events = EventThrottle::default();
        let pause = |events: &EventThrottle| events.pause_after(Duration::from_millis(50)).as_millis();
        assert_eq!(pause(&events), 0);
        events.record_backlog(Duration::ZERO, 7);
        assert_eq!(pause(&events), 450);
        events.record_backlog(YIELDING_AGE_MAX, 8);
        assert_eq!(pause(&events), 50);
    }
}
