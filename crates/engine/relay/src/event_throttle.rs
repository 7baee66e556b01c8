use std::time::{Duration, Instant};

/// `EventThrottle` computes the pause between batches of events during a burst. Closing orders on time is urgent and
/// announcing them is not, so the pauses leave most of the time of PostgreSQL and RabbitMQ to the orders.
#[derive(Debug, Default)]
pub(crate) struct EventThrottle {
    /// ID of the newest outbox row with the events of a burst, as of the last full batch.
    newest: i64,
    /// Time at which `newest` last increased.
    newer_found_at: Option<Instant>,
    /// Age of the oldest event in the last batch.
    oldest_age: Duration,
}

/// Time without such a row after which the backlog no longer counts as growing. It is longer than the pause between
/// two batches of orders, in which several batches of events may be sent.
const GROWTH_INTERVAL_MAX: Duration = Duration::from_secs(1);

/// Age up to which events yield most of the time to orders. From one minute on, `doctor` reports them as delayed.
const YIELDING_AGE_MAX: Duration = Duration::from_secs(45);

impl EventThrottle {
    /// Records the backlog after a full batch: the age of its oldest event, and the ID of the newest row of a burst.
    pub(crate) fn record_backlog(&mut self, oldest_age: Duration, newest: i64) {
        self.oldest_age = oldest_age;

        if newest > self.newest {
            self.newest = newest;
            self.newer_found_at = Some(Instant::now());
        }
    }

    fn is_growing(&self) -> bool {
        self.newer_found_at.is_some_and(|at| at.elapsed() < GROWTH_INTERVAL_MAX)
    }

    /// Returns the pause after a full batch that took this long. A growing backlog means that the burst continues:
    /// events then use a tenth of the time, or half of it once the oldest has waited for long. Otherwise there is no
    /// pause.
    pub(crate) fn pause_after(&self, elapsed: Duration) -> Duration {
        if !self.is_growing() {
            Duration::ZERO
        } else if self.oldest_age < YIELDING_AGE_MAX {
            elapsed * 9
        } else {
            elapsed
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_backlog_counts_as_growing_between_two_batches_of_orders() {
        let mut throttle = EventThrottle::default();
        assert!(!throttle.is_growing());

        throttle.record_backlog(Duration::ZERO, 7);
        throttle.record_backlog(Duration::ZERO, 7);
        assert!(
            throttle.is_growing(),
            "a single batch without a new event does not end the growth"
        );

        throttle.newer_found_at = Instant::now().checked_sub(GROWTH_INTERVAL_MAX);
        throttle.record_backlog(Duration::ZERO, 7);
        assert!(!throttle.is_growing());

        throttle.record_backlog(Duration::ZERO, 8);
        assert!(throttle.is_growing());
    }

    #[test]
    fn pause_is_long_while_the_backlog_grows_and_shorter_once_events_are_old() {
        let mut throttle = EventThrottle::default();
        let pause = |throttle: &EventThrottle| throttle.pause_after(Duration::from_millis(50)).as_millis();
        assert_eq!(pause(&throttle), 0);

        throttle.record_backlog(Duration::ZERO, 7);
        assert_eq!(pause(&throttle), 450);

        throttle.record_backlog(YIELDING_AGE_MAX, 8);
        assert_eq!(pause(&throttle), 50);
    }
}
