use std::time::{Duration, Instant};

use broker::TimeoutMessage;

/// Collects messages of a session that go on to another lane, so that they are published together. None of them is
/// urgent, and publishing them one by one would cost the broker and the worker several times as much.
#[derive(Default)]
pub(crate) struct ForwardBatch {
    messages: Vec<TimeoutMessage>,
    /// Arrival of the first message. `None` means that the batch is empty.
    since: Option<Instant>,
}

/// Longest time that a message waits for others.
const WAIT_MAX: Duration = Duration::from_millis(100);

/// Size at which the batch is complete and waits for no further messages.
const MESSAGES_FULL: usize = 256;

impl ForwardBatch {
    pub(crate) fn add(&mut self, messages: Vec<TimeoutMessage>) {
        if !messages.is_empty() {
            self.since.get_or_insert_with(Instant::now);
            self.messages.extend(messages);
        }
    }

    /// Returns the time until the batch is ready. `None` means that it is empty.
    pub(crate) fn ready_in(&self) -> Option<Duration> {
        let wait = if self.messages.len() < MESSAGES_FULL {
            WAIT_MAX
        } else {
            Duration::ZERO
        };
        self.since.map(|since| wait.saturating_sub(since.elapsed()))
    }

    /// Takes all messages if the batch is ready, otherwise none.
    pub(crate) fn take_if_ready(&mut self) -> Vec<TimeoutMessage> {
        if self.ready_in() == Some(Duration::ZERO) {
            self.take_now()
        } else {
            Vec::new()
        }
    }

    /// Takes all messages, even if the batch is not ready.
    pub(crate) fn take_now(&mut self) -> Vec<TimeoutMessage> {
        self.since = None;
        std::mem::take(&mut self.messages)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn messages(count: usize) -> Vec<TimeoutMessage> {
        (0..count)
            .map(|_| TimeoutMessage::for_test("30m.payment", b"o-1"))
            .collect()
    }

    #[test]
    fn an_empty_batch_is_never_ready() {
        let mut batch = ForwardBatch::default();

        assert_eq!(batch.ready_in(), None);
        assert_eq!(batch.take_if_ready().len(), 0);
    }

    #[test]
    fn messages_are_taken_together_after_a_short_wait() {
        let mut batch = ForwardBatch::default();
        batch.add(messages(2));
        batch.add(messages(1));
        assert!(batch.ready_in().is_some_and(|wait| wait > Duration::ZERO));
        assert_eq!(batch.take_if_ready().len(), 0);

        batch.since = Instant::now().checked_sub(WAIT_MAX);
        assert_eq!(batch.take_if_ready().len(), 3);
    }

    #[test]
    fn a_full_batch_is_ready_immediately() {
        let mut batch = ForwardBatch::default();
        batch.add(messages(MESSAGES_FULL));

        assert_eq!(batch.ready_in(), Some(Duration::ZERO));
        assert_eq!(batch.take_if_ready().len(), MESSAGES_FULL);
    }

    #[test]
    fn a_forced_take_does_not_wait() {
        let mut batch = ForwardBatch::default();
        batch.add(messages(1));

        assert_eq!(batch.take_now().len(), 1);
        assert_eq!(batch.ready_in(), None);
    }
}
