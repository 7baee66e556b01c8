use std::collections::BTreeMap;
use std::time::Duration;

use broker::TimeoutMessage;
use order::{Attempts, Deadline, TimeoutId};
use time::OffsetDateTime;

use super::due_buffer::{BufferedOrder, SessionBuffer};
use super::outbox_writer::is_early;

/// Received messages that were not buffered, sorted by their next step. Sorting reads only the messages themselves, so
/// it costs no query.
#[derive(Default)]
pub(crate) struct SortedMessages {
    /// Messages to be handled now, because their orders are due or because they state no deadline.
    pub(crate) due: Vec<TimeoutMessage>,
    /// Messages that go on to another lane, because their deadline is too far ahead for the buffer.
    pub(crate) forward: Vec<TimeoutMessage>,
    /// Messages that left their lane too early.
    pub(crate) early: Vec<TimeoutMessage>,
}

/// Decides which messages are buffered until they are due.
#[derive(Debug, Clone, Copy)]
pub(crate) enum BufferLimit {
    /// Buffers messages that are due within this time.
    DueWithin(Duration),
    /// Buffers nothing. While a session takes one message at a time (see `poison_guard`), a buffered message would
    /// block all messages behind it.
    Nothing,
}

/// Replaces the usual limit while the buffer is full. Messages that are due so soon would be late if they were
/// forwarded.
pub(crate) const DUE_WITHIN_WHEN_FULL: Duration = Duration::from_secs(2);

impl SortedMessages {
    /// Sorts messages and puts those within the limit into the buffer.
    pub(crate) fn sort(
        messages: Vec<TimeoutMessage>,
        now: OffsetDateTime,
        limit: BufferLimit,
        buffer: &mut SessionBuffer,
    ) -> Self {
        let mut sorted = Self::default();
        for message in messages {
            let due = earliest_deadline(&message);
            let is_past = due.is_none_or(|due| due.is_past(now));

            match (due, limit) {
                // Retried orders are past their deadline, but their message can still leave its lane too early.
                _ if is_past && is_early(&message, now) => sorted.early.push(message),
                (Some(due), BufferLimit::DueWithin(limit)) if due.remaining(now) <= limit => buffer.add(message),
                _ if is_past => sorted.due.push(message),
                _ if is_early(&message, now) => sorted.early.push(message),
                _ => sorted.forward.push(message),
            }
        }

        sorted
    }

    /// Returns the orders of all messages that go on to another lane.
    pub(crate) fn orders_to_forward(&self) -> Vec<(TimeoutId, Deadline)> {
        let orders = self.forward.iter().filter_map(TimeoutMessage::deadlines).flatten();
        orders.map(|(id, due)| (id.clone(), due)).collect()
    }
}

/// Returns each order once, with the fewest attempts that any of its messages counts. A forged message can therefore
/// not use up the attempts of an order.
pub(super) fn due_orders(messages: &[TimeoutMessage], buffered: &[BufferedOrder]) -> BTreeMap<TimeoutId, Attempts> {
    let received = messages.iter().flat_map(|message| {
        let orders = message.content.iter().flat_map(|content| &content.ids);
        orders.map(move |id| (id, message))
    });

    let mut due: BTreeMap<TimeoutId, Attempts> = BTreeMap::new();
    for (id, message) in received.chain(buffered.iter().filter_map(BufferedOrder::id_and_message)) {
        let attempts = message.attempts();
        match due.get_mut(id) {
            Some(fewest) if fewest.made <= attempts.made => {}
            Some(fewest) => *fewest = attempts,
            None => {
                due.insert(id.clone(), attempts);
            }
        }
    }
    due
}

/// Returns the earliest deadline of the message's orders, or `None` if the message is to be handled on arrival: its
/// kind is `gateway`, which is never buffered, or a foreign publisher wrote it, whose deadlines are not trusted.
fn earliest_deadline(message: &TimeoutMessage) -> Option<Deadline> {
    let deadlines = message.deadlines()?;
    if !message.kind().is_held() {
        return None;
    }

    deadlines.map(|(_, due)| due).min()
}

#[cfg(test)]
mod tests {
    use prometheus_client::metrics::gauge::Gauge;

    use super::*;
    use crate::fakes::{id, now, relay_message};
    use crate::receive::due_buffer::DueBuffer;

    const LIMIT: BufferLimit = BufferLimit::DueWithin(Duration::from_secs(10));

    fn message(tag: u64, due_in_s: u64) -> TimeoutMessage {
        let due = Deadline::at(now() + Duration::from_secs(due_in_s));
        relay_message(tag, &[(id(&format!("o-{tag}")), due)])
    }

    fn buffer() -> (SessionBuffer, Gauge) {
        let buffered_orders = Gauge::default();
        (DueBuffer::new(buffered_orders.clone()).join(), buffered_orders)
    }

    #[derive(Debug, Default, PartialEq)]
    struct Counts {
        due: usize,
        forward: usize,
        early: usize,
        buffered: i64,
    }

    fn counts(sorted: &SortedMessages, buffered_orders: &Gauge) -> Counts {
        Counts {
            due: sorted.due.len(),
            forward: sorted.forward.len(),
            early: sorted.early.len(),
            buffered: buffered_orders.get(),
        }
    }

    #[test]
    fn a_retry_that_leaves_its_lane_early_is_early_although_its_order_is_due() {
        let (mut buffer, buffered_orders) = buffer();
        let retry = message(1, 0).leaving_lane_at(now() + Duration::from_secs(30));

        let sorted = SortedMessages::sort(vec![retry], now(), LIMIT, &mut buffer);

        let expected = Counts {
            early: 1,
            ..Counts::default()
        };
        assert_eq!(counts(&sorted, &buffered_orders), expected);
    }

    #[test]
    fn messages_due_soon_are_buffered_and_others_forwarded() {
        let (mut buffer, buffered_orders) = buffer();
        let early = message(4, 60).leaving_lane_at(now() + Duration::from_secs(50));
        let slightly_early = message(5, 9).leaving_lane_at(now() + Duration::from_secs(8));
        let messages = vec![message(1, 0), message(2, 10), message(3, 11), early, slightly_early];

        let sorted = SortedMessages::sort(messages, now(), LIMIT, &mut buffer);

        let expected = Counts {
            due: 0,
            forward: 1,
            early: 1,
            buffered: 3,
        };
        assert_eq!(counts(&sorted, &buffered_orders), expected);
        assert_eq!(sorted.orders_to_forward()[0].0, id("o-3").into());
    }

    #[test]
    fn deadlines_of_foreign_publishers_are_ignored() {
        let (mut buffer, buffered_orders) = buffer();
        let body = br#"{"v":1,"orders":[{"id":"a","due":"2999-01-01T00:00:00Z"}]}"#;
        let messages = vec![TimeoutMessage::for_test("30m.payment", body)];

        let sorted = SortedMessages::sort(messages, now(), LIMIT, &mut buffer);

        let expected = Counts {
            due: 1,
            ..Counts::default()
        };
        assert_eq!(counts(&sorted, &buffered_orders), expected);
    }

    #[test]
    fn nothing_is_buffered_in_single_mode() {
        let (mut buffer, buffered_orders) = buffer();
        let messages = vec![message(1, 0), message(2, 1)];

        let sorted = SortedMessages::sort(messages, now(), BufferLimit::Nothing, &mut buffer);

        let expected = Counts {
            due: 1,
            forward: 1,
            ..Counts::default()
        };
        assert_eq!(counts(&sorted, &buffered_orders), expected);
    }
}
