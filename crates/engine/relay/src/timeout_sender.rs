use std::collections::BTreeMap;
use std::time::Duration;

use broker::{OutgoingMessage, PublishError, Publisher, SeparatePublisher};

use crate::publication::SentMessage;

/// Sends timeouts to their lanes. If a lane does not respond, RabbitMQ handles nothing else on the same channel, so
/// each lane then gets a separate channel.
pub(crate) struct TimeoutSender {
    publisher: Publisher,
    separate: SeparatePublisher,
    /// Maximum time that the broker may take to confirm a batch.
    confirm_timeout: Duration,
    mode: Mode,
}

#[derive(Clone, Copy)]
enum Mode {
    /// All lanes respond, and share the channel of `publisher`.
    SharedChannel,
    /// The last batch had an unconfirmed message. The next one waits at most `limit` for its confirms.
    ChannelPerLane { limit: Duration },
}

/// Initial limit of [`Mode::ChannelPerLane`]. It is short, because each batch waits for the unresponsive lane.
const SHORT_TIMEOUT: Duration = Duration::from_secs(2);

impl TimeoutSender {
    pub(crate) fn new(publisher: Publisher, separate: SeparatePublisher, confirm_timeout: Duration) -> Self {
        Self {
            publisher,
            separate,
            confirm_timeout,
            mode: Mode::SharedChannel,
        }
    }

    /// Publishes the messages and returns their results in the same order.
    pub(crate) async fn publish(&mut self, messages: &[OutgoingMessage]) -> Vec<SentMessage> {
        let sent = match self.mode {
            Mode::SharedChannel => {
                let results = self.publisher.publish(messages).await;
                results.into_iter().map(SentMessage::on_shared_channel).collect()
            }
            Mode::ChannelPerLane { limit } => self.publish_by_lane(limit, messages).await,
        };

        self.mode = self.next_mode(&sent);
        sent
    }

    fn next_mode(&self, sent: &[SentMessage]) -> Mode {
        if !sent.iter().any(SentMessage::is_unconfirmed) {
            return Mode::SharedChannel;
        }

        let any_confirmed = sent.iter().any(|message| message.result.is_ok());
        let limit = match self.mode {
            Mode::SharedChannel => SHORT_TIMEOUT,
            Mode::ChannelPerLane { .. } if any_confirmed => SHORT_TIMEOUT.min(self.confirm_timeout),
            // No lane has confirmed, so the whole broker may be slow, and the next batch gets more time.
            Mode::ChannelPerLane { limit } => (limit * 2).min(self.confirm_timeout),
        };

        Mode::ChannelPerLane { limit }
    }

    async fn publish_by_lane(&mut self, limit: Duration, messages: &[OutgoingMessage]) -> Vec<SentMessage> {
        let mut indexes_by_lane: BTreeMap<&str, Vec<usize>> = BTreeMap::new();
        for (index, message) in messages.iter().enumerate() {
            indexes_by_lane.entry(message.routing_key()).or_default().push(index);
        }

        let groups: Vec<Vec<OutgoingMessage>> = indexes_by_lane
            .values()
            .map(|indexes| indexes.iter().map(|index| messages[*index].clone()).collect())
            .collect();
        let results = self.separate.publish(limit, &groups).await;

        // Put the results back into the order of `messages`.
        let placeholder = SentMessage {
            result: Err(PublishError::Unsent(0)),
            is_routed: true,
        };
        let mut sent = vec![placeholder; messages.len()];
        let indexes = indexes_by_lane.into_values().flatten();
        for (index, result) in indexes.zip(results.into_iter().flatten()) {
            sent[index].result = result;
        }

        sent
    }

    pub(crate) async fn close(self) {
        self.publisher.close().await;
        self.separate.close().await;
    }
}
