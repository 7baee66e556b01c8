//! Publishes events while one subscriber's queue does not accept them, so that the other queues still receive them.
//!
//! A full queue rejects a message immediately. But a queue without a leader is *unresponsive*: it keeps RabbitMQ from
//! handling anything else on the same channel for over a minute, and some healthy queues get the message only
//! afterwards. A batch is therefore divided into groups, each with a separate channel:
//!
//! | Event                                               | Channel       | Route                         |
//! | --------------------------------------------------- | ------------- | ----------------------------- |
//! | a retry                                             | one per type  | the exchange                  |
//! | new, and all its queues respond                     | one per type  | the exchange                  |
//! | new, and a queue is unresponsive                    | one per queue | a copy directly to each queue |
//! | the same, but direct publishing is not available    | one per event | the exchange, possibly late   |
//!
//! Direct publishing needs the management API, which lists the queues, and the permission to publish to queues.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use broker::{BrokerError, EventRoutes, Management, OutgoingMessage, PublishError, SeparatePublisher};

use crate::publication::SentMessage;
use crate::rejected::RejectedEvents;

/// Publisher for the event types that a queue currently rejects.
pub(crate) struct EventSender {
    pub(crate) publisher: SeparatePublisher,
    pub(crate) management: Option<Arc<Management>>,
    pub(crate) vhost: String,
    pub(crate) rejected: RejectedEvents,
    /// False once the broker has denied the permission to publish to queues.
    pub(crate) may_send_directly: bool,
    /// Queues that did not respond when they were sent an event directly. They get none for a while.
    pub(crate) unresponsive_queues: BTreeMap<String, Instant>,
}

/// Time for which a queue that did not respond gets no events directly.
const UNRESPONSIVE_QUEUE_PAUSE: Duration = Duration::from_mins(5);

/// Messages that share a channel.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Group {
    /// New events of this type.
    NewEvents(String),
    /// Events of this type that were sent before.
    Retries(String),
    /// Copies of events that are sent directly to the queue with this name.
    Queue(String),
    /// The single event with this index in the batch.
    SingleEvent(usize),
}

/// Messages of one group.
#[derive(Default)]
struct Members {
    messages: Vec<OutgoingMessage>,
    /// Index of each message in the batch.
    indexes: Vec<usize>,
    /// True if the messages are not sent, because their queue was unresponsive recently.
    is_skipped: bool,
}

/// Maximum number of [`Group::SingleEvent`] channels per batch. These channels stay open for a minute.
const SINGLE_EVENT_CHANNELS_MAX: usize = 32;

impl EventSender {
    /// Publishes the messages, waits up to `limit` for their confirms, and returns one result per message. The first
    /// `retried` messages were sent before. A message that goes to several queues directly fails if one of its copies
    /// fails.
    pub(crate) async fn publish(
        &mut self,
        limit: Duration,
        messages: &[OutgoingMessage],
        retried: usize,
    ) -> Vec<SentMessage> {
        let mut groups = self.plan_groups(messages, retried).await;
        self.skip_unresponsive_queues(&mut groups);

        let outgoing: Vec<Vec<OutgoingMessage>> = groups
            .values_mut()
            .map(|members| std::mem::take(&mut members.messages))
            .collect();
        let group_results = self.publisher.publish(limit, &outgoing).await;

        let mut sent = initial_results(&groups, messages.len(), limit);
        for ((group, members), mut results) in groups.into_iter().zip(group_results) {
            if members.is_skipped {
                results = vec![Err(unconfirmed(limit)); members.indexes.len()];
            }

            for (index, result) in members.indexes.into_iter().zip(results) {
                if let Err(error) = result {
                    self.record_failure(&mut sent[index], &group, error, limit);
                }
            }
        }

        sent
    }

    /// Divides the messages into groups. Queries the management API only if a new event has an unresponsive queue.
    async fn plan_groups(&mut self, messages: &[OutgoingMessage], retried: usize) -> BTreeMap<Group, Members> {
        let mut unresponsive_types: BTreeSet<&str> =
            messages[retried..].iter().map(OutgoingMessage::routing_key).collect();
        self.rejected
            .with_schedule(|schedule| unresponsive_types.retain(|event_type| schedule.is_unresponsive(event_type)));

        let routes = if unresponsive_types.is_empty() {
            None
        } else {
            self.routes().await
        };

        into_groups(messages, retried, &unresponsive_types, routes.as_ref())
    }

    /// Empties the groups of the queues that were unresponsive recently.
    fn skip_unresponsive_queues(&mut self, groups: &mut BTreeMap<Group, Members>) {
        self.unresponsive_queues
            .retain(|_, since| since.elapsed() < UNRESPONSIVE_QUEUE_PAUSE);

        for (group, members) in groups {
            if let Group::Queue(queue) = group
                && self.unresponsive_queues.contains_key(queue)
            {
                members.messages.clear();
                members.is_skipped = true;
            }
        }
    }

    /// Updates the result of a message whose copy in `group` has failed. Also remembers a missing permission or an
    /// unresponsive queue for the next batches.
    ///
    /// `is_routed` stays true if the healthy queues receive the event despite the failure. Otherwise an unconfirmed
    /// event is sent again immediately, instead of waiting for the failing queue to recover.
    fn record_failure(&mut self, message: &mut SentMessage, group: &Group, error: PublishError, limit: Duration) {
        if message.is_routed {
            match (group, &error) {
                // The event may be stuck behind another one on the same channel.
                (Group::NewEvents(_), _) => message.is_routed = false,
                (Group::Queue(_), PublishError::Broker(BrokerError::AccessRefused(_))) => {
                    self.may_send_directly = false;
                    message.is_routed = false;
                }
                // Only this queue is affected, because the others have separate copies.
                (Group::Queue(queue), PublishError::Unconfirmed(_)) => {
                    self.unresponsive_queues
                        .entry(queue.clone())
                        .or_insert_with(Instant::now);
                }
                _ => {}
            }
        }

        // Without the permission to publish to queues, the event counts as unconfirmed, so that it is sent again
        // through the exchange.
        let lacks_permission = matches!(group, Group::Queue(_)) && !self.may_send_directly;
        message.result = if lacks_permission {
            Err(unconfirmed(limit))
        } else {
            Err(error)
        };
    }

    /// Returns the queues of each event type, or `None` if events cannot be sent to queues directly.
    async fn routes(&self) -> Option<EventRoutes> {
        if !self.may_send_directly {
            return None;
        }

        let management = self.management.as_ref()?;
        EventRoutes::load(management, &self.vhost).await.ok()
    }
}

/// Divides messages into groups. Messages beyond `SINGLE_EVENT_CHANNELS_MAX` are left out.
fn into_groups(
    messages: &[OutgoingMessage],
    retried: usize,
    unresponsive_types: &BTreeSet<&str>,
    routes: Option<&EventRoutes>,
) -> BTreeMap<Group, Members> {
    let mut groups: BTreeMap<Group, Members> = BTreeMap::new();
    let mut single_event_channels = 0;

    for (index, message) in messages.iter().enumerate() {
        let event_type = message.routing_key();
        let queues = routes.and_then(|routes| routes.queues(event_type)).unwrap_or_default();
        let mut add = |group, message| {
            let members = groups.entry(group).or_default();
            members.messages.push(message);
            members.indexes.push(index);
        };

        if index < retried {
            add(Group::Retries(event_type.to_owned()), message.clone());
        } else if !unresponsive_types.contains(event_type) {
            add(Group::NewEvents(event_type.to_owned()), message.clone());
        } else if !queues.is_empty() {
            for queue in queues {
                add(Group::Queue(queue.to_owned()), message.clone().directly_to(queue));
            }
        } else if single_event_channels < SINGLE_EVENT_CHANNELS_MAX {
            single_event_channels += 1;
            add(Group::SingleEvent(index), message.clone());
        }
    }

    groups
}

/// Returns the result of each message before failures are recorded: confirmed if it is in a group. The others were not
/// sent, and count as unconfirmed, so that their rows are claimed again.
fn initial_results(groups: &BTreeMap<Group, Members>, count: usize, limit: Duration) -> Vec<SentMessage> {
    let not_sent = SentMessage {
        result: Err(unconfirmed(limit)),
        is_routed: false,
    };
    let mut results = vec![not_sent; count];

    for &index in groups.values().flat_map(|members| &members.indexes) {
        results[index] = SentMessage {
            result: Ok(()),
            is_routed: true,
        };
    }

    results
}

fn unconfirmed(limit: Duration) -> PublishError {
    PublishError::Unconfirmed(limit.as_millis())
}
