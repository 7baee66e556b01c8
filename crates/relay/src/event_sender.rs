use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use broker::{BrokerError, EventRoutes, Management, OutgoingMessage, PublishError, SeparatePublisher};

use crate::refused_events::RefusedEvents;

/// Publishes events of types that one subscriber's queue does not accept, so that the other queues still receive them.
///
/// A full queue refuses a message at once. But a queue without a leader is silent: it keeps RabbitMQ from handling
/// anything else on the same channel for over a minute, and some healthy queues get the message only afterwards.
/// Messages are therefore divided into groups (`Group`), each with a channel of its own:
///
/// - Normally, the new events of one type form a group.
/// - If a queue of the type is silent, each queue of the type gets a copy directly, bypassing the exchange. That needs
///   the management API, which lists the queues, and the right to publish to queues.
/// - Without these two, each event has a channel of its own, and may be a minute late.
pub(crate) struct EventSender {
    pub(crate) publisher: SeparatePublisher,
    pub(crate) management: Option<Arc<Management>>,
    pub(crate) vhost: String,
    pub(crate) refused: RefusedEvents,
    /// False once the broker has refused the right to publish to queues.
    pub(crate) may_send_directly: bool,
    /// Queues that did not respond when they were sent an event directly. They get none for a while.
    pub(crate) silent_queues: BTreeMap<String, Instant>,
}

/// Time for which a queue that did not respond gets no events directly.
const SILENT_QUEUE_INTERVAL: Duration = Duration::from_mins(5);

/// Messages that share a channel.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Group {
    /// New events of a type.
    Type(String),
    /// Events of a type that were sent before.
    Again(String),
    /// Copies of events that are sent directly to the queue with this name.
    Queue(String),
    /// The single event with this index in the batch.
    Event(usize),
}

/// Messages, each with its place: its index in the batch.
type Messages = Vec<(usize, OutgoingMessage)>;

/// Result of a message, and `is_routed`: true if the queues that respond certainly receive the message, even if another
/// queue did not confirm it.
pub(crate) type SentMessage = (Result<(), PublishError>, bool);

/// Maximum number of events with a channel of their own that are sent together. These channels stay open for a minute.
const OWN_CHANNELS_MAX: usize = 32;

impl EventSender {
    /// Publishes the messages, waits up to `limit` for their confirms, and returns one result per message. The first
    /// `repeated` messages were sent before. A message that goes to several queues directly fails if one of its copies
    /// fails.
    pub(crate) async fn publish(
        &mut self,
        limit: Duration,
        messages: &[OutgoingMessage],
        repeated: usize,
    ) -> Vec<SentMessage> {
        let new_types: BTreeSet<&str> = messages[repeated..].iter().map(OutgoingMessage::routing_key).collect();
        let silent = self.refused.with_types(|types| {
            new_types
                .into_iter()
                .filter(|event_type| types.is_silent(event_type))
                .collect::<BTreeSet<&str>>()
        });
        let routes = if silent.is_empty() { None } else { self.routes().await };
        self.silent_queues.retain(|_, at| at.elapsed() < SILENT_QUEUE_INTERVAL);
        // A message that gets no group, because `OWN_CHANNELS_MAX` is reached, keeps this initial result, so its row is
        // claimed again. Messages with a group count as confirmed until an error below replaces that result.
        let unconfirmed = PublishError::Unconfirmed(limit.as_millis());
        let mut sent = vec![(Err(unconfirmed.clone()), false); messages.len()];
        let (mut keys, mut places, mut groups) = (Vec::new(), Vec::new(), Vec::new());
        for (group, messages) in into_groups(messages, repeated, &silent, routes.as_ref()) {
            let (own_places, messages): (Vec<usize>, Vec<OutgoingMessage>) = messages.into_iter().unzip();
            own_places.iter().for_each(|place| sent[*place] = (Ok(()), true));
            keys.push(group);
            places.push(own_places);
            groups.push(messages);
        }
        // Nothing is sent to a queue that was silent recently. Its copies count as unconfirmed without the wait.
        let is_silent = |group: &Group| matches!(group, Group::Queue(queue) if self.silent_queues.contains_key(queue));
        let unsent: Vec<bool> = keys.iter().map(is_silent).collect();
        for (group, _) in groups.iter_mut().zip(&unsent).filter(|(_, is_unsent)| **is_unsent) {
            group.clear();
        }
        let results = self.publisher.publish(limit, &groups).await;
        for (((group, places), results), is_unsent) in keys.into_iter().zip(places).zip(results).zip(unsent) {
            let results = if is_unsent {
                vec![Err(unconfirmed.clone()); places.len()]
            } else {
                results
            };
            for (place, result) in places.into_iter().zip(results) {
                let Err(error) = result else { continue };
                let is_routed = sent[place].1 && self.is_routed(&group, &error);
                // If the right to publish to queues is missing, the event counts as unconfirmed, so that it is sent
                // again through the exchange.
                let is_right_missing = matches!(group, Group::Queue(_)) && !self.may_send_directly;
                sent[place] = (
                    Err(if is_right_missing { unconfirmed.clone() } else { error }),
                    is_routed,
                );
            }
        }
        sent
    }

    /// Returns true if the queues that respond certainly receive an event of this group in spite of the error. Also
    /// notes a missing right in `may_send_directly`, and a silent queue in `silent_queues`.
    fn is_routed(&mut self, group: &Group, error: &PublishError) -> bool {
        match (group, error) {
            (Group::Type(_), _) => false,
            (Group::Queue(_), PublishError::Broker(BrokerError::AccessRefused(_))) => {
                self.may_send_directly = false;
                false
            }
            (Group::Queue(queue), PublishError::Unconfirmed(_)) => {
                self.silent_queues.entry(queue.clone()).or_insert_with(Instant::now);
                true
            }
            _ => true,
        }
    }

    /// Returns the queues of each event type, or `None` if events cannot be sent to queues directly.
    async fn routes(&self) -> Option<EventRoutes> {
        let management = self.management.as_ref().filter(|_| self.may_send_directly)?;
        EventRoutes::load(management, &self.vhost).await.ok()
    }
}

/// Divides messages into groups. `silent` has the types with a queue that does not respond.
fn into_groups(
    messages: &[OutgoingMessage],
    repeated: usize,
    silent: &BTreeSet<&str>,
    routes: Option<&EventRoutes>,
) -> BTreeMap<Group, Messages> {
    let mut groups: BTreeMap<Group, Messages> = BTreeMap::new();
    let mut own_channels = 0;
    for (place, message) in messages.iter().enumerate() {
        let event_type = message.routing_key();
        let mut add = |group, message| groups.entry(group).or_default().push((place, message));
        let queues = routes
            .and_then(|routes| routes.queues(event_type))
            .filter(|queues| !queues.is_empty());
        match queues {
            _ if place < repeated => add(Group::Again(event_type.to_owned()), message.clone()),
            _ if !silent.contains(event_type) => add(Group::Type(event_type.to_owned()), message.clone()),
            Some(queues) => {
                for queue in queues {
                    add(Group::Queue(queue.to_owned()), message.clone().directly_to(queue));
                }
            }
            None if own_channels < OWN_CHANNELS_MAX => {
                own_channels += 1;
                add(Group::Event(place), message.clone());
            }
            None => {}
        }
    }
    groups
}
