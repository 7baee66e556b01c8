//! The AMQP consumer on which `Session`, `BatchQueue` and `WebhookQueue` are built.

use std::time::Duration;

use futures_util::StreamExt;
use lapin::Consumer;
use lapin::message::Delivery;
use lapin::options::{BasicAckOptions, BasicCancelOptions, BasicConsumeOptions, BasicQosOptions};
use lapin::types::{AMQPValue, FieldTable};
use tokio::time::timeout;
use uuid::Uuid;

use crate::connection::shared::SharedChannel;
use crate::{Broker, BrokerError};

/// A consumer of one queue, with a dedicated channel. Messages that were not acknowledged return to
/// the queue when the subscription is closed, or when the program dies.
pub(crate) struct Subscription {
    pub(super) broker: Broker,
    shared: SharedChannel,
    consumer: Consumer,
    /// The reason for the end, or `None` while the subscription lasts. It is stored because the library reports the end
    /// only once, possibly in the middle of a batch, whose messages the caller returns first.
    pub(super) end: Option<SubscriptionEnd>,
}

/// The reason for the end of a subscription.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum SubscriptionEnd {
    /// The broker has cancelled only the consumer, without a reason. The channel is still open.
    Cancelled,
    /// The channel or the connection was closed, for this reason.
    Closed(String),
}

/// The reason that is reported if the broker gives none.
pub(crate) const NO_REASON: &str = "the subscription has ended";

/// Prefix of the tags of Overdue's consumers. Foreign consumers are recognised by its absence.
pub(crate) const CONSUMER_TAG: &str = "overdue-";

/// Time after which the broker considers unacknowledged messages lost: 30 minutes, the default of RabbitMQ. As an
/// argument of the consumer it takes precedence over all other settings in RabbitMQ 4.3 and later; earlier versions
/// ignore it (<https://www.rabbitmq.com/docs/consumers#acknowledgement-timeout>).
const CONSUMER_TIMEOUT_MS: i64 = 30 * 60 * 1000;

/// Maximum time to hand an acknowledgement to the connection. On a channel that the broker closes at this moment, the
/// library may never return.
const ACK_TIMEOUT: Duration = Duration::from_secs(5);

/// Maximum time to cancel the consumer. The connection may be dead without any error.
const CANCEL_TIMEOUT: Duration = Duration::from_secs(2);

impl Subscription {
    /// Subscribes to the queue, which must exist. `prefetch` is the maximum number of unacknowledged messages that the
    /// broker sends.
    pub(crate) async fn open(broker: &Broker, queue: &str, prefetch: u16) -> Result<Self, BrokerError> {
        let shared = broker.consumer_channel().await?;
        let channel = &shared.channel;
        let error = |error: lapin::Error| broker.error(&error);

        channel
            .basic_qos(prefetch, BasicQosOptions::default())
            .await
            .map_err(error)?;

        let tag = format!("{CONSUMER_TAG}{}", Uuid::now_v7());
        let mut arguments = FieldTable::default();
        arguments.insert("x-consumer-timeout".into(), AMQPValue::LongLongInt(CONSUMER_TIMEOUT_MS));
        let consumer = channel
            .basic_consume(
                queue.into(),
                tag.as_str().into(),
                BasicConsumeOptions::default(),
                arguments,
            )
            .await
            .map_err(error)?;

        Ok(Self {
            broker: broker.clone(),
            shared,
            consumer,
            end: None,
        })
    }

    /// Waits for one message. Returns `None` if the subscription has ended.
    ///
    /// The future is cancel-safe: dropping it loses no message.
    pub(crate) async fn next(&mut self) -> Option<Delivery> {
        if self.end.is_some() {
            return None;
        }

        // The stream always ends after an error, so both mean the end of the subscription.
        let end = match self.consumer.next().await {
            Some(Ok(delivery)) => return Some(delivery),
            Some(Err(error)) => SubscriptionEnd::Closed(self.broker.error(&error).to_string()),
            None if self.shared.channel.status().connected() => SubscriptionEnd::Cancelled,
            None => SubscriptionEnd::Closed(NO_REASON.to_owned()),
        };

        self.end = Some(end);
        None
    }

    /// Acknowledges the message with this tag: the broker removes it from the queue.
    pub(crate) async fn ack(&self, tag: u64) -> Result<(), BrokerError> {
        self.ack_with(tag, BasicAckOptions { multiple: false }).await
    }

    /// Acknowledges the message with this tag and all before it.
    pub(crate) async fn ack_up_to(&self, tag: u64) -> Result<(), BrokerError> {
        self.ack_with(tag, BasicAckOptions { multiple: true }).await
    }

    async fn ack_with(&self, tag: u64, options: BasicAckOptions) -> Result<(), BrokerError> {
        match timeout(ACK_TIMEOUT, self.shared.channel.basic_ack(tag, options)).await {
            Ok(acked) => acked.map_err(|error| self.broker.error(&error)),
            Err(_) => Err(BrokerError::Timeout {
                address: self.broker.address().to_owned(),
                timeout_ms: ACK_TIMEOUT.as_millis(),
            }),
        }
    }

    /// Ends the subscription. The broker returns all messages that were not acknowledged to the queue.
    pub(crate) async fn close(self) {
        let cancel = self
            .shared
            .channel
            .basic_cancel(self.consumer.tag(), BasicCancelOptions::default());
        if timeout(CANCEL_TIMEOUT, cancel).await.is_err() {
            self.shared.connection.mark_suspect();
        }

        self.shared.close().await;
    }
}
