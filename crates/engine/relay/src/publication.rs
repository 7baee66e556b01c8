//! Publications, which are outbox rows with their messages, and the decision what happens to the rows after the broker
//! has responded ([`PublicationOutcome`]). The trail is the history of orders for operators (`trail.rs`).

use std::collections::BTreeMap;

use broker::{OutgoingMessage, PublishError};

use crate::row_kind::RowKind;
use crate::trail::TrailEntry;

/// Rows of the outbox and the messages that carry them. The rows are deleted when all messages are confirmed.
pub(crate) struct Publication {
    pub(crate) rows: Vec<i64>,
    pub(crate) messages: Vec<OutgoingMessage>,
    /// Entries for the trail, written after the messages were confirmed.
    pub(crate) trail: Vec<TrailEntry>,
    /// Set if only one of the row's events is sent.
    pub(crate) probe: Option<Probe>,
}

/// A single event that is sent to test whether a queue accepts events again.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Probe {
    /// Index of the event in its row.
    index: usize,
    /// Number of events in the row.
    events: usize,
}

/// Result of publishing one message.
#[derive(Clone)]
pub(crate) struct SentMessage {
    pub(crate) result: Result<(), PublishError>,
    /// True if every responsive queue receives the message, even if another queue did not confirm it. False if the
    /// message may be stuck behind another one on the same channel.
    pub(crate) is_routed: bool,
}

/// Publication that was sent.
pub(crate) struct SentPublication<'a> {
    rows: Vec<i64>,
    messages: &'a [OutgoingMessage],
    trail: Vec<TrailEntry>,
    probe: Option<Probe>,
    /// Result of each message.
    results: &'a [SentMessage],
}

/// Next step for the rows of a sent publication.
enum PublicationOutcome {
    /// All messages were confirmed, so the rows are deleted.
    Published,
    /// The messages may not have reached even the healthy queues, so the rows are retried immediately.
    Unpublished,
    /// The lane did not respond, so the rows are retried after a long delay.
    TimeoutUnconfirmed,
    /// The lane rejected the message, so the rows are retried after a short delay.
    TimeoutRejected,
    /// Some events were rejected, or only a probe was sent. The row waits for the retry schedule.
    EventsRemain,
}

/// Row with events that a queue has not accepted.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct RejectedRow {
    pub(crate) id: i64,
    /// Type of one of these events.
    pub(crate) event_type: String,
    /// Positions of these events in the row, from 1 as in SQL. `None` means all events of the row.
    pub(crate) positions: Option<Vec<i32>>,
}

/// Rows of several publications, sorted by the result of publishing them.
#[derive(Default)]
pub(crate) struct PublicationResults {
    /// Rows whose messages were all confirmed.
    pub(crate) published: Vec<i64>,
    /// Number of confirmed messages.
    pub(crate) published_messages: usize,
    /// Trail entries of the confirmed messages.
    pub(crate) trail: Vec<TrailEntry>,
    /// Rows with a timeout that its lane rejected.
    pub(crate) rejected: Vec<i64>,
    /// Rows that are sent later: a lane did not confirm their timeout, or too many events of rejected types wait.
    pub(crate) postponed: Vec<i64>,
    /// Rows with events that one queue did not accept, while the other queues have received them.
    pub(crate) rejected_events: Vec<RejectedRow>,
    /// Rows that have to be published again now.
    pub(crate) unpublished: Vec<i64>,
    /// Routing keys of the messages that a queue did not accept, each with an error.
    pub(crate) rejected_keys: BTreeMap<String, PublishError>,
    /// Routing keys of the confirmed messages, each with their number.
    pub(crate) accepted_keys: BTreeMap<String, usize>,
    /// Last error of the connection to the broker.
    pub(crate) failure: Option<PublishError>,
}

impl Publication {
    /// Reduces the publication of a row to one of its events: that with the index `number`, modulo the number of
    /// events.
    pub(crate) fn into_probe(mut self, number: usize) -> Self {
        let events = self.messages.len();
        if events > 1 {
            let index = number % events;
            self.messages = self.messages.drain(index..=index).collect();
            self.trail = self.trail.drain(..).skip(index).take(1).collect();
            self.probe = Some(Probe { index, events });
        }

        self
    }
}

impl SentMessage {
    pub(crate) fn on_shared_channel(result: Result<(), PublishError>) -> Self {
        Self {
            result,
            is_routed: false,
        }
    }

    pub(crate) fn is_unconfirmed(&self) -> bool {
        matches!(self.result, Err(PublishError::Unconfirmed(_)))
    }
}

impl<'a> SentPublication<'a> {
    /// Combines a publication with the messages that were taken out of it for sending, and with their results.
    pub(crate) fn new(publication: Publication, messages: &'a [OutgoingMessage], results: &'a [SentMessage]) -> Self {
        Self {
            rows: publication.rows,
            messages,
            trail: publication.trail,
            probe: publication.probe,
            results,
        }
    }

    pub(crate) fn errors(&self) -> impl Iterator<Item = &PublishError> {
        self.results.iter().filter_map(|message| message.result.as_ref().err())
    }

    fn outcome(&self, kind: RowKind) -> PublicationOutcome {
        if self.errors().next().is_none() && self.probe.is_none() {
            return PublicationOutcome::Published;
        }

        let is_unconfirmed = self.results.iter().any(SentMessage::is_unconfirmed);
        let is_routed = self.results.iter().all(|message| message.is_routed);
        if is_unconfirmed && !is_routed {
            return PublicationOutcome::Unpublished;
        }

        match kind {
            RowKind::Timeouts if is_unconfirmed => PublicationOutcome::TimeoutUnconfirmed,
            RowKind::Timeouts => PublicationOutcome::TimeoutRejected,
            RowKind::Events | RowKind::RejectedEvents => PublicationOutcome::EventsRemain,
        }
    }

    /// Returns the positions of the row's events that were not confirmed or not sent, or `None` for all events.
    fn remaining_positions(&self) -> Option<Vec<i32>> {
        let events = self.probe.map_or(self.messages.len(), |probe| probe.events);
        let is_confirmed = |index: usize| match self.probe {
            Some(probe) => index == probe.index && self.results[0].result.is_ok(),
            None => self.results[index].result.is_ok(),
        };

        let positions: Vec<i32> = (0..events)
            .filter(|index| !is_confirmed(*index))
            .map(|index| index as i32 + 1)
            .collect();

        (positions.len() < events).then_some(positions)
    }
}

impl PublicationResults {
    /// Adds the rows of a sent publication to the list for their outcome.
    pub(crate) fn add(&mut self, kind: RowKind, sent: SentPublication<'_>) {
        let connection_error = sent.errors().find(|error| !is_caused_by_queue(error));
        if let Some(error) = connection_error {
            self.failure = Some(error.clone());
            self.unpublished.extend(sent.rows);
            return;
        }

        let outcome = sent.outcome(kind);

        // An unpublished timeout shared its channel with other lanes, any of which may have blocked it. The next
        // attempt uses a channel per lane (`timeout_sender.rs`), which shows whether its own lane is the cause.
        let is_inconclusive = kind == RowKind::Timeouts && matches!(outcome, PublicationOutcome::Unpublished);
        if !is_inconclusive {
            self.count_messages(&sent);
        }

        match outcome {
            PublicationOutcome::Published => {
                self.published.extend(sent.rows);
                self.trail.extend(sent.trail);
            }
            PublicationOutcome::Unpublished => self.unpublished.extend(sent.rows),
            PublicationOutcome::TimeoutUnconfirmed => self.postponed.extend(sent.rows),
            PublicationOutcome::TimeoutRejected => self.rejected.extend(sent.rows),
            PublicationOutcome::EventsRemain => self.add_remaining_events(sent),
        }
    }

    /// Records the result of each message under its routing key.
    fn count_messages(&mut self, sent: &SentPublication<'_>) {
        for (message, SentMessage { result, .. }) in sent.messages.iter().zip(sent.results) {
            let key = message.routing_key();
            if let Err(error) = result {
                self.rejected_keys.insert(key.to_owned(), error.clone());
                continue;
            }

            self.published_messages += 1;
            if let Some(count) = self.accepted_keys.get_mut(key) {
                *count += 1;
            } else {
                self.accepted_keys.insert(key.to_owned(), 1);
            }
        }
    }

    /// Records which events of the row must stay in the outbox, and keeps the trail entries of the confirmed ones.
    fn add_remaining_events(&mut self, sent: SentPublication<'_>) {
        let positions = sent.remaining_positions();
        let first_rejected = sent.results.iter().position(|message| message.result.is_err());
        let event_type = sent.messages[first_rejected.unwrap_or(0)].routing_key();

        for id in sent.rows {
            self.rejected_events.push(RejectedRow {
                id,
                event_type: event_type.to_owned(),
                positions: positions.clone(),
            });
        }

        for (entry, message) in sent.trail.into_iter().zip(sent.results) {
            if message.result.is_ok() {
                self.trail.push(entry);
            }
        }
    }
}

/// Returns true for an error of one queue, and false for an error of the whole connection.
fn is_caused_by_queue(error: &PublishError) -> bool {
    matches!(
        error,
        PublishError::Unroutable(_) | PublishError::Rejected | PublishError::Unconfirmed(_)
    )
}

#[cfg(test)]
mod tests {
    use broker::Event;
    use order::{Deadline, OrderId};
    use serde_json::value::RawValue;

    use super::*;

    fn event(kind: &str) -> OutgoingMessage {
        let subject = OrderId::new("A-1").unwrap();
        let data = RawValue::from_string("{}".to_owned()).unwrap();
        let time = "2026-11-22T08:00:00Z".parse::<Deadline>().unwrap();

        Event {
            id: "e",
            source: "/overdue",
            kind,
            subject: &subject,
            time,
            data: &data,
            traceparent: None,
        }
        .into()
    }

    fn routed(result: Result<(), PublishError>) -> SentMessage {
        SentMessage {
            result,
            is_routed: true,
        }
    }

    /// Adds a row with events of these types, which were sent with these results.
    fn add_row(results: &mut PublicationResults, id: i64, events: &[(&str, SentMessage)]) {
        let messages: Vec<OutgoingMessage> = events.iter().map(|(kind, _)| event(kind)).collect();
        let outcomes: Vec<SentMessage> = events.iter().map(|(_, result)| result.clone()).collect();

        let sent = SentPublication {
            rows: vec![id],
            messages: &messages,
            trail: Vec::new(),
            probe: None,
            results: &outcomes,
        };
        results.add(RowKind::Events, sent);
    }

    #[test]
    fn only_events_that_were_not_accepted_are_sent_again() {
        let mut results = PublicationResults::default();
        let accepted = || ("order.closed", routed(Ok(())));
        let rejected = || ("order.paid", routed(Err(PublishError::Rejected)));

        add_row(&mut results, 1, &[accepted(), rejected(), accepted()]);
        add_row(&mut results, 2, &[rejected()]);
        add_row(&mut results, 3, &[accepted()]);

        let row = |id, positions| RejectedRow {
            id,
            event_type: "order.paid".to_owned(),
            positions,
        };
        assert_eq!(results.rejected_events, [row(1, Some(vec![2])), row(2, None)]);
        assert_eq!(results.published, vec![3]);
        assert_eq!(results.published_messages, 3);
        assert_eq!(results.accepted_keys, BTreeMap::from([("order.closed".to_owned(), 3)]));
    }

    #[test]
    fn events_that_may_have_missed_the_healthy_queues_are_retried_immediately() {
        let mut results = PublicationResults::default();
        let unconfirmed = routed(Err(PublishError::Unconfirmed(1)));
        let possibly_stuck = SentMessage::on_shared_channel(Err(PublishError::Unconfirmed(1)));
        let unsent = routed(Err(PublishError::Unsent(1)));

        add_row(&mut results, 1, &[("order.closed", unconfirmed)]);
        add_row(&mut results, 2, &[("order.closed", possibly_stuck)]);
        add_row(&mut results, 3, &[("order.closed", unsent)]);

        assert_eq!(results.rejected_events.len(), 1);
        assert_eq!(results.unpublished, vec![2, 3]);
        assert!(matches!(results.failure, Some(PublishError::Unsent(_))));
    }

    #[test]
    fn after_an_accepted_probe_the_other_events_of_its_row_remain() {
        let messages = ["a", "b", "c"].map(event).into();
        let publication = Publication {
            rows: vec![1],
            messages,
            trail: Vec::new(),
            probe: None,
        }
        .into_probe(4);
        let messages = publication.messages.clone();
        let keys: Vec<_> = messages.iter().map(OutgoingMessage::routing_key).collect();
        assert_eq!(keys, ["b"]);

        let accepted = [routed(Ok(()))];
        let sent = SentPublication::new(publication, &messages, &accepted);
        let mut results = PublicationResults::default();
        results.add(RowKind::RejectedEvents, sent);

        let rest = RejectedRow {
            id: 1,
            event_type: "b".to_owned(),
            positions: Some(vec![1, 3]),
        };
        assert_eq!(results.rejected_events, [rest]);
        assert!(results.published.is_empty());
    }
}
