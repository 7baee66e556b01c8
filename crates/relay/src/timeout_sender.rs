use std::collections::BTreeMap;
use std::time::Duration;

use broker::{OutgoingMessage, PublishError, Publisher, SeparatePublisher};

use crate::event_sender::SentMessage;

/// Sends timeouts to their lanes. If a lane does not respond, RabbitMQ handles nothing else on the same channel, so
/// each lane then gets a channel of its own.
pub(crate) struct TimeoutSender {
    publisher: Publisher,
    separate: SeparatePublisher,
    /// Maximum time that the broker may take to confirm a batch.
    confirm_timeout: Duration,
    /// Maximum wait for confirms while each lane has a channel of its own. `None` means that all lanes respond, and
    /// share the channel of `publisher`.
    short_timeout: Option<Duration>,
}

/// Initial value of `short_timeout`. It is short, because the next batch waits for the lane that does not respond.
const SHORT_TIMEOUT: Duration = Duration::from_secs(2);

impl TimeoutSender {
    pub(crate) fn new(publisher: Publisher, separate: SeparatePublisher, confirm_timeout: Duration) -> Self {
        Self {
            publisher,
            separate,
            confirm_timeout,
            short_timeout: None,
        }
    }

    /// Returns the result of each message with its flag `is_routed` (`SentMessage`). The flag is false on the shared
    /// channel, where a message may be stuck behind that of another lane. An unconfirmed message switches to a channel
    /// per lane, and a batch without one switches back.
    pub(crate) async fn publish(&mut self, messages: &[OutgoingMessage]) -> Vec<SentMessage> {
        let is_unconfirmed = |(result, _): &SentMessage| matches!(result, Err(PublishError::Unconfirmed(_)));
        let Some(limit) = self.short_timeout else {
            let results = self.publisher.publish(messages).await;
            let sent: Vec<SentMessage> = results.into_iter().map(|result| (result, false)).collect();
            self.short_timeout = sent.iter().any(is_unconfirmed).then_some(SHORT_TIMEOUT);
            return sent;
        };
        let sent = self.publish_by_lane(limit, messages).await;
        self.short_timeout = match sent.iter().any(is_unconfirmed) {
            false => None,
            true if sent.iter().any(|(result, _)| result.is_ok()) => Some(SHORT_TIMEOUT),
            // No lane has confirmed, so the whole broker may be slow, and the next batch gets more time.
            true => Some(limit * 2),
        }
        .map(|limit| limit.min(self.confirm_timeout));
        sent
    }

    async fn publish_by_lane(&mut self, limit: Duration, messages: &[OutgoingMessage]) -> Vec<SentMessage> {
        let mut places: BTreeMap<&str, Vec<usize>> = BTreeMap::new();
        for (place, message) in messages.iter().enumerate() {
            places.entry(message.routing_key()).or_default().push(place);
        }
        let lane = |places: &Vec<usize>| places.iter().map(|place| messages[*place].clone()).collect();
        let lanes: Vec<Vec<OutgoingMessage>> = places.values().map(lane).collect();
        let results = self.separate.publish(limit, &lanes).await;
        // `Unsent` is a placeholder, which the loop replaces for every message.
        let mut sent = vec![(Err(PublishError::Unsent(0)), true); messages.len()];
        for (place, result) in places.into_values().flatten().zip(results.into_iter().flatten()) {
            sent[place].0 = result;
        }
        sent
    }

    pub(crate) async fn close(self) {
        self.publisher.close().await;
        self.separate.close().await;
    }
}
