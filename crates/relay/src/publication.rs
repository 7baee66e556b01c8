//! Messages that a forwarder has made of outbox rows, and the sorting of these rows by the broker's confirms: deleted,
//! sent again now, or sent again later. The trail is the history of orders for operators (`trail.rs`).

use std::collections::BTreeMap;

use broker::{OutgoingMessage, PublishError};

use crate::refused_rows::RefusedRow;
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

/// A single event that is sent to test whether a queue accepts events again: its place in its row, from 0, and the
/// number of events in the row.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Probe {
    place: usize,
    events: usize,
}

/// Publication that was sent.
pub(crate) struct SentPublication<'a> {
    pub(crate) rows: Vec<i64>,
    pub(crate) messages: &'a [OutgoingMessage],
    pub(crate) trail: Vec<TrailEntry>,
    pub(crate) probe: Option<Probe>,
    /// Result of each message.
    pub(crate) results: Vec<Result<(), PublishError>>,
    /// True if every queue that responds has certainly received the messages, even the unconfirmed ones. False if they
    /// may be stuck behind another message on the same channel; unconfirmed rows are then sent again at once.
    pub(crate) is_routed: bool,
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
    /// Rows with a timeout that its lane refused.
    pub(crate) refused: Vec<i64>,
    /// Rows that are sent later: a lane did not confirm their timeout, or too many events of refused types wait.
    pub(crate) postponed: Vec<i64>,
    /// Rows with events that one queue did not accept, while the other queues have received them.
    pub(crate) refused_events: Vec<RefusedRow>,
    /// Rows that have to be published again now.
    pub(crate) unpublished: Vec<i64>,
    /// Routing keys of the messages that a queue did not accept, each with an error.
    pub(crate) refused_keys: BTreeMap<String, PublishError>,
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
            let place = number % events;
            self.messages = self.messages.drain(place..=place).collect();
            self.trail = self.trail.drain(..).skip(place).take(1).collect();
            self.probe = Some(Probe { place, events });
        }
        self
    }
}

impl PublicationResults {
    /// Sorts the rows of a sent publication into one of the lists, by the results of its messages. An error that is not
    /// the fault of a queue concerns the connection, and becomes `failure`.
    pub(crate) fn add(&mut self, kind: RowKind, sent: SentPublication<'_>) {
        let is_queue_fault = |error: &PublishError| {
            matches!(
                error,
                PublishError::Unroutable(_) | PublishError::Refused | PublishError::Unconfirmed(_)
            )
        };
        let errors = || sent.results.iter().filter_map(|result| result.as_ref().err());
        if let Some(error) = errors().find(|error| !is_queue_fault(error)) {
            self.failure = Some(error.clone());
            self.unpublished.extend(sent.rows);
            return;
        }
        let is_unconfirmed = errors().any(|error| matches!(error, PublishError::Unconfirmed(_)));
        if kind == RowKind::Timeouts && is_unconfirmed && !sent.is_routed {
            // The timeout shared its channel with other lanes, any of which may have blocked it. The next attempt uses
            // a channel per lane (`timeout_sender.rs`), which shows whether its own lane is at fault.
            self.unpublished.extend(sent.rows);
            return;
        }
        for (message, result) in sent.messages.iter().zip(&sent.results) {
            let key = message.routing_key();
            match (result, self.accepted_keys.get_mut(key)) {
                (Err(error), _) => drop(self.refused_keys.insert(key.to_owned(), error.clone())),
                (Ok(()), Some(count)) => *count += 1,
                (Ok(()), None) => drop(self.accepted_keys.insert(key.to_owned(), 1)),
            }
        }
        self.published_messages += sent.results.iter().filter(|result| result.is_ok()).count();
        match (kind, errors().next()) {
            // A confirmed probe goes to the last arm, because the other events of its row were not sent.
            (_, None) if sent.probe.is_none() => {
                self.published.extend(sent.rows);
                self.trail.extend(sent.trail);
            }
            _ if is_unconfirmed && !sent.is_routed => self.unpublished.extend(sent.rows),
            (RowKind::Timeouts, _) if is_unconfirmed => self.postponed.extend(sent.rows),
            (RowKind::Timeouts, _) => self.refused.extend(sent.rows),
            _ => self.add_refused_events(sent),
        }
    }

    /// Notes which events of the row must stay in the outbox: all except those that were confirmed now. After a probe,
    /// that includes the events that were not sent.
    fn add_refused_events(&mut self, sent: SentPublication<'_>) {
        let (first, events) = sent
            .probe
            .map_or((0, sent.messages.len()), |probe| (probe.place, probe.events));
        let is_accepted = |place: &usize| {
            place
                .checked_sub(first)
                .and_then(|place| sent.results.get(place))
                .is_some_and(Result::is_ok)
        };
        // `RefusedRow` counts places from 1, as SQL does.
        let places: Vec<i32> = (0..events)
            .filter(|place| !is_accepted(place))
            .map(|place| place as i32 + 1)
            .collect();
        let refused = sent
            .messages
            .iter()
            .zip(&sent.results)
            .find(|(_, result)| result.is_err());
        let event_type = refused
            .map_or(&sent.messages[0], |(message, _)| message)
            .routing_key()
            .to_owned();
        let accepted = sent
            .trail
            .into_iter()
            .zip(&sent.results)
            .filter(|(_, result)| result.is_ok());
        self.trail.extend(accepted.map(|(entry, _)| entry));
        let places = (places.len() < events).then_some(places);
        self.refused_events.extend(sent.rows.iter().map(|id| RefusedRow {
            id: *id,
            event_type: event_type.clone(),
            places: places.clone(),
        }));
    }
}

#[cfg(test)]
mod tests {
    use broker::Event;
    use order::{Deadline, OrderId};
    use serde_json::value::RawValue;

    use super::*;

    fn event(kind: &str) -> OutgoingMessage {
        let (subject, data) = (
            OrderId::new("A-1").unwrap(),
            RawValue::from_string("{}".to_owned()).unwrap(),
        );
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

    /// Adds a row with these events, whose queues return these results.
    fn add(results: &mut PublicationResults, id: i64, events: &[(&str, Result<(), PublishError>)], is_routed: bool) {
        let messages: Vec<OutgoingMessage> = events.iter().map(|(kind, _)| event(kind)).collect();
        let outcomes = events.iter().map(|(_, result)| result.clone()).collect();
        let (rows, trail) = (vec![id], Vec::new());
        let sent = SentPublication {
            rows,
            messages: &messages,
            trail,
            probe: None,
            results: outcomes,
            is_routed,
        };
        results.add(RowKind::Events, sent);
    }

    #[test]
    fn only_events_that_were_not_accepted_are_sent_again() {
        let mut results = PublicationResults::default();
        let refused = || Err(PublishError::Refused);
        add(
            &mut results,
            1,
            &[
                ("order.closed", Ok(())),
                ("order.paid", refused()),
                ("order.closed", Ok(())),
            ],
            true,
        );
        add(&mut results, 2, &[("order.paid", refused())], true);
        add(&mut results, 3, &[("order.closed", Ok(()))], true);
        let row = |id, places| RefusedRow {
            id,
            event_type: "order.paid".to_owned(),
            places,
        };
        assert_eq!(results.refused_events, [row(1, Some(vec![2])), row(2, None)]);
        assert_eq!((results.published, results.published_messages), (vec![3], 3));
        assert_eq!(results.accepted_keys, BTreeMap::from([("order.closed".to_owned(), 3)]));
    }

    #[test]
    fn events_that_may_not_have_reached_the_healthy_queues_are_sent_again_at_once() {
        let mut results = PublicationResults::default();
        let unconfirmed = || Err(PublishError::Unconfirmed(1));
        add(&mut results, 1, &[("order.closed", unconfirmed())], true);
        add(&mut results, 2, &[("order.closed", unconfirmed())], false);
        add(&mut results, 3, &[("order.closed", Err(PublishError::Unsent(1)))], true);
        assert_eq!((results.refused_events.len(), results.unpublished), (1, vec![2, 3]));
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
        assert_eq!(
            publication
                .messages
                .iter()
                .map(OutgoingMessage::routing_key)
                .collect::<Vec<_>>(),
            ["b"]
        );
        let Publication {
            rows,
            messages,
            trail,
            probe,
        } = publication;
        let sent = SentPublication {
            rows,
            messages: &messages,
            trail,
            probe,
            results: vec![Ok(())],
            is_routed: true,
        };
        let mut results = PublicationResults::default();
        results.add(RowKind::RefusedEvents, sent);
        let rest = RefusedRow {
            id: 1,
            event_type: "b".to_owned(),
            places: Some(vec![1, 3]),
        };
        assert_eq!((results.refused_events, results.published), (vec![rest], vec![]));
    }
}
