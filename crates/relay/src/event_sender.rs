use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use broker::{BrokerError, EventRoutes, Management, OutgoingMessage, PublishError, SeparatePublisher};

use crate::refused_events::RefusedEvents;

/// Sends events of types that a queue does not accept, so that they reach the other queues.
///
/// A queue that is full refuses a message at once. But one without a leader keeps RabbitMQ from handling anything else on
/// the same channel for over a minute, and some queues get the message only afterwards. Each type therefore has a channel
/// of its own. If a queue of the type does not respond, each queue gets its events directly. That needs the management
/// API and the right to publish to queues. Otherwise, each event has a channel of its own, and may be a minute late.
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
    /// Events for a single queue.
    Queue(String),
    /// One event.
    Event(usize),
}

/// Messages with their places in the batch.
type Messages = Vec<(usize, OutgoingMessage)>;

/// Result of a message, and `is_routed`: true if the queues that respond certainly receive the message, even if another
/// queue did not confirm it.
pub(crate) type SentMessage = (Result<(), PublishError>, bool);

/// Maximum number of events with a channel of their own that are sent together. These channels stay open for a minute.
const OWN_CHANNELS_MAX: usize = 32;

impl EventSender {
    /// Publishes the messages. The first `repeated` of them were sent before.
    pub(crate) async fn publish(
        &mut self,
        limit: Duration,
        messages: &[OutgoingMessage],
        repeated: usize,
    ) -> Vec<SentMessage> {
        let new_types: BTreeSet<&str> = messages[repeated..].iter().map(OutgoingMessage::routing_key).collect();
        let silent = self.refused.with_types(|types| {
            new_types.into_iter().filter(|event_type| types.is_silent(event_type)).collect::<BTreeSet<&str>>()
        });
        let routes = if silent.is_empty() { None } else { self.routes().await };
        self.silent_queues.retain(|_, at| at.elapsed() < SILENT_QUEUE_INTERVAL);
        // Messages without a group are sent later.
        let unconfirmed = PublishError::Unconfirmed(limit.as_millis());
        let mut sent = vec![(Err(unconfirmed.clone()), false); messages.len()];
        let (mut keys, mut places, mut groups) = (Vec::new(), Vec::new(), Vec::new());
        for (group, messages) in group(messages, repeated, &silent, routes.as_ref()) {
            let (own_places, messages): (Vec<usize>, Vec<OutgoingMessage>) = messages.into_iter().unzip();
            own_places.iter().for_each(|place| sent[*place] = (Ok(()), true));
            keys.push(group);
            places.push(own_places);
            groups.push(messages);
        }
        let is_silent = |group: &Group| matches!(group, Group::Queue(queue) if self.silent_queues.contains_key(queue));
        let unsent: Vec<bool> = keys.iter().map(is_silent).collect();
        for (group, _) in groups.iter_mut().zip(&unsent).filter(|(_, is_unsent)| **is_unsent) {
            group.clear();
        }
        let results = self.publisher.publish(limit, &groups).await;
        for (((group, places), results), is_unsent) in keys.into_iter().zip(places).zip(results).zip(unsent) {
            let results = if is_unsent { vec![Err(unconfirmed.clone()); places.len()] } else { results };
            for (place, result) in places.into_iter().zip(results) {
                let Err(error) = result else { continue };
                let is_routed = sent[place].1 && self.is_routed(&group, &error);
                // An event that this process may not send directly is sent in another way.
                let is_right_missing = matches!(group, Group::Queue(_)) && !self.may_send_directly;
                sent[place] = (Err(if is_right_missing { unconfirmed.clone() } else { error }), is_routed);
            }
        }
        sent
    }

    /// Returns true if the queues that respond certainly receive an event of this group in spite of the error.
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

    async fn routes(&self) -> Option<EventRoutes> {
        let management = self.management.as_ref().filter(|_| self.may_send_directly)?;
        EventRoutes::load(management, &self.vhost).await.ok()
    }
}

/// Divides messages into groups. `silent` has the types with a queue that does not respond.
fn group(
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
        let queues = routes.and_then(|routes| routes.queues(event_type)).filter(|queues| !queues.is_empty());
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
