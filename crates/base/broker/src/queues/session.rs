//! The consumer through which a worker receives timeout messages from a due queue, in batches, and acknowledges them.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::FutureExt;
use lapin::message::Delivery;
use order::{Shard, TimeoutKind};
use tokio::time::{Instant, sleep_until, timeout};

use super::subscription::{NO_REASON, Subscription, SubscriptionEnd};
use crate::message::timeout_message::DeliveryTag;
use crate::topology::routing::{due_queue, foreign_due_queue};
use crate::{Broker, BrokerError, TimeoutMessage};

/// A consumer of a due queue, from its subscription until that ends. The owner then opens another session, to which the
/// broker delivers the messages that were not acknowledged.
pub struct Session {
    subscription: Subscription,
    queue: String,
    route: (TimeoutKind, Shard),
    /// Messages that [`Session::receive`] has collected and not yet returned. They are kept here, so that none is lost
    /// if that call is cancelled.
    arrived: Vec<TimeoutMessage>,
    /// Messages that were received and not acknowledged, with the time of receipt.
    unacked: BTreeMap<DeliveryTag, Instant>,
    /// The longest time between receipt and acknowledgement among the messages of the last call to `ack`. `explain_end`
    /// uses it to recognise that the broker's consumer timeout has ended the session.
    last_ack_delay: Duration,
    /// `None` while the session lasts.
    end: Option<SessionEnd>,
}

/// The reason for the end of a session.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SessionEnd {
    /// Description of the reason, for the log.
    pub reason: String,
    /// The broker's limit for the time until a message is acknowledged, if that limit has ended the session, or may
    /// have.
    pub consumer_timeout: Option<Duration>,
}

/// Time allowed for the broker's reason to arrive after it has closed a channel.
const REASON_TIMEOUT: Duration = Duration::from_secs(1);

/// Time for which `receive` sleeps before it checks for further messages.
const POLL_INTERVAL: Duration = Duration::from_millis(1);

/// If the broker ends a subscription without a reason, and a message was unacknowledged for longer than this, the
/// consumer timeout is the presumed cause. RabbitMQ checks that timeout once per minute.
const CONSUMER_TIMEOUT_MIN: Duration = Duration::from_mins(1);

impl Session {
    /// Subscribes to the due queue of this kind and shard. `prefetch` is the maximum number of
    /// unacknowledged messages that the broker sends. The queue must exist.
    pub async fn open(broker: &Broker, kind: TimeoutKind, shard: Shard, prefetch: u16) -> Result<Self, BrokerError> {
        Self::consume(broker, due_queue(kind, shard), (kind, shard), prefetch).await
    }

    /// Like `Session::open`, for the due queue of messages that the shop publishes itself. The queue must exist.
    pub async fn open_foreign(
        broker: &Broker,
        kind: TimeoutKind,
        shard: Shard,
        prefetch: u16,
    ) -> Result<Self, BrokerError> {
        Self::consume(broker, foreign_due_queue(kind, shard), (kind, shard), prefetch).await
    }

    async fn consume(
        broker: &Broker,
        queue: String,
        route: (TimeoutKind, Shard),
        prefetch: u16,
    ) -> Result<Self, BrokerError> {
        let subscription = Subscription::open(broker, &queue, prefetch).await?;

        Ok(Self {
            subscription,
            queue,
            route,
            arrived: Vec::new(),
            unacked: BTreeMap::new(),
            last_ack_delay: Duration::ZERO,
            end: None,
        })
    }

    /// Waits for a message, then collects further ones for up to `linger`, until the batch has `orders_max` orders.
    ///
    /// If all messages include their deadlines, the worker can buffer them until they are due. The batch may then grow
    /// to `buffered_orders_max` orders, but only with messages that have already arrived.
    ///
    /// Returns `None` if the session has ended, because the queue was deleted or the connection was lost.
    ///
    /// The future is cancel-safe: if it is dropped, the next call returns the messages that had arrived.
    pub async fn receive(
        &mut self,
        orders_max: usize,
        buffered_orders_max: usize,
        linger: Duration,
    ) -> Option<Vec<TimeoutMessage>> {
        if self.arrived.is_empty() {
            let first = self.next().await?;
            self.arrived.push(self.read(first));
        }

        let mut orders: usize = self.arrived.iter().map(TimeoutMessage::order_count).sum();
        let mut all_have_deadlines = self.arrived.iter().all(|message| message.deadlines().is_some());
        let linger_end = Instant::now() + linger;

        while orders < orders_max || (all_have_deadlines && orders < buffered_orders_max) {
            let delivery = match self.next().now_or_never() {
                Some(Some(delivery)) => delivery,
                // The session has ended. The next call reports that.
                Some(None) => break,
                // No further message has arrived yet.
                None => {
                    if orders >= orders_max || Instant::now() >= linger_end {
                        break;
                    }

                    // The task sleeps instead of awaiting the next message, so that it is not woken once per message.
                    sleep_until(linger_end.min(Instant::now() + POLL_INTERVAL)).await;
                    continue;
                }
            };

            let message = self.read(delivery);
            orders += message.order_count();
            all_have_deadlines &= message.deadlines().is_some();
            self.arrived.push(message);
        }

        let now = Instant::now();
        self.unacked
            .extend(self.arrived.iter().map(|message| (message.tag(), now)));
        Some(std::mem::take(&mut self.arrived))
    }

    /// Returns the number of messages that were received and not acknowledged.
    #[must_use]
    pub fn unacked(&self) -> usize {
        self.unacked.len()
    }

    /// Acknowledges messages of the session. Call it only after their effects are committed and their follow-ups are
    /// confirmed. If the session has ended meanwhile, the broker delivers the messages again.
    pub async fn ack(&mut self, tags: &[DeliveryTag]) -> Result<(), BrokerError> {
        self.last_ack_delay = Duration::ZERO;
        for tag in tags {
            if let Some(received_at) = self.unacked.remove(tag) {
                self.last_ack_delay = self.last_ack_delay.max(received_at.elapsed());
            }
        }

        // One acknowledgement covers all messages before the first that stays unacknowledged. The others need one each.
        let first_unacked = self.unacked.first_key_value().map(|(tag, _)| *tag);
        let is_before = |tag: &&DeliveryTag| first_unacked.is_none_or(|first| **tag < first);
        let (before, others): (Vec<&DeliveryTag>, Vec<&DeliveryTag>) = tags.iter().partition(is_before);

        if let Some(last) = before.into_iter().max() {
            self.subscription.ack_up_to(last.0).await?;
        }
        for tag in others {
            self.subscription.ack(tag.0).await?;
        }

        Ok(())
    }

    /// Ends the session. The broker returns all messages that were not acknowledged to the queue.
    pub async fn close(self) {
        self.subscription.close().await;
    }

    async fn next(&mut self) -> Option<Delivery> {
        let delivery = self.subscription.next().await;
        if delivery.is_none() && self.end.is_none() {
            self.end = self.subscription.end.as_ref().map(|end| self.explain_end(end));
        }

        delivery
    }

    fn explain_end(&self, end: &SubscriptionEnd) -> SessionEnd {
        match end {
            // RabbitMQ 4.3 and later enforce the consumer timeout by cancelling the subscription, without a reason.
            SubscriptionEnd::Cancelled => {
                let oldest_unacked = self.unacked.values().map(Instant::elapsed).max().unwrap_or_default();
                let longest_delay = oldest_unacked.max(self.last_ack_delay);

                SessionEnd {
                    reason: NO_REASON.to_owned(),
                    consumer_timeout: (longest_delay > CONSUMER_TIMEOUT_MIN).then_some(longest_delay),
                }
            }
            SubscriptionEnd::Closed(reason) => SessionEnd {
                reason: reason.clone(),
                consumer_timeout: consumer_timeout(reason),
            },
        }
    }

    /// Returns the reason for the end after [`Session::ack`] has failed. The AMQP library reports the broker's reason
    /// only in the stream of deliveries, so this reads the stream to its end.
    pub async fn end_after(&mut self, error: &BrokerError) -> SessionEnd {
        // The remaining messages are dropped here, and redelivered to the next session.
        let drain = async { while self.next().await.is_some() {} };

        match timeout(REASON_TIMEOUT, drain).await {
            Ok(()) => self.end(),
            Err(_) => SessionEnd {
                reason: error.to_string(),
                consumer_timeout: None,
            },
        }
    }

    /// Returns the reason for the end after [`Session::receive`] has returned `None`.
    #[must_use]
    pub fn end(&self) -> SessionEnd {
        let unknown = || SessionEnd {
            reason: NO_REASON.to_owned(),
            consumer_timeout: None,
        };
        self.end.clone().unwrap_or_else(unknown)
    }

    fn read(&self, delivery: Delivery) -> TimeoutMessage {
        TimeoutMessage::read(delivery, &self.queue, self.route, self.subscription.broker.id_fields())
    }
}

/// Parses the consumer timeout from the reason with which RabbitMQ closed a channel
/// (<https://www.rabbitmq.com/docs/consumers#acknowledgement-timeout>).
fn consumer_timeout(reason: &str) -> Option<Duration> {
    let (_, after) = reason.split_once("Timeout value used: ")?;
    let digits: String = after.chars().take_while(char::is_ascii_digit).collect();
    digits.parse().ok().map(Duration::from_millis)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_limit_is_read_from_the_brokers_reason() {
        let reason = "AMQP: PRECONDITION_FAILED - delivery acknowledgement on channel 1 timed out. Timeout \
            value used: 10000 ms. This timeout value can be configured";

        assert_eq!(consumer_timeout(reason), Some(Duration::from_secs(10)));
        assert_eq!(consumer_timeout(NO_REASON), None);
    }
}
