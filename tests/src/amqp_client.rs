use std::time::Duration;

use lapin::options::{
    BasicGetOptions, BasicPublishOptions, ConfirmSelectOptions, QueueBindOptions, QueueDeclareOptions,
};
use lapin::types::{AMQPValue, FieldTable};
use lapin::{BasicProperties, Channel, Confirmation, Connection, ConnectionProperties, Queue};
use order::Lane;
use tokio::time::{Instant, sleep};

use crate::eventually;

/// AMQP delivery mode of messages that survive a broker restart.
const PERSISTENT: u8 = 2;

/// A plain AMQP client that shares no code with Overdue. It plays a third-party publisher or consumer.
pub struct AmqpClient {
    _connection: Connection,
    /// A channel with publisher confirms enabled.
    pub channel: Channel,
}

/// A message that was taken out of a queue.
#[derive(Debug)]
pub struct QueueMessage {
    /// The raw body.
    pub body: Vec<u8>,
    /// The application headers.
    pub headers: FieldTable,
    /// The routing key that the message arrived with.
    pub routing_key: String,
}

impl AmqpClient {
    pub(crate) async fn connect(url: &str) -> Self {
        let connection = Connection::connect(url, ConnectionProperties::default())
            .await
            .expect("the broker is reachable");

        let channel = connection.create_channel().await.expect("a channel");
        channel
            .confirm_select(ConfirmSelectOptions::default())
            .await
            .expect("confirm mode");

        Self {
            _connection: connection,
            channel,
        }
    }

    /// Publishes a persistent message and waits for the confirm.
    pub async fn publish(&self, exchange: &str, routing_key: &str, body: &[u8], properties: BasicProperties) {
        let properties = properties.with_delivery_mode(PERSISTENT);
        let confirmation = self.try_publish(exchange, routing_key, body, properties).await;

        assert!(confirmation.is_ack());
    }

    /// Publishes to a lane until it rejects messages because it is full.
    pub async fn wait_until_lane_rejects(&self, lane: Lane) {
        let routing_key = format!("{lane}.payment");

        eventually(&format!("the lane {lane} rejects messages"), async || {
            self.try_publish("overdue.lanes", &routing_key, b"842317", BasicProperties::default())
                .await
                .is_nack()
        })
        .await;
    }

    /// Publishes a body, usually a bare order ID, directly to the due queue.
    pub async fn publish_due(&self, body: &[u8]) {
        self.publish("overdue.due", "30m.payment", body, BasicProperties::default())
            .await;
    }

    /// Declares a queue and binds it to the events whose type matches `pattern`.
    pub async fn subscribe(&self, queue: &str, pattern: &str) {
        let durable = QueueDeclareOptions {
            durable: true,
            ..Default::default()
        };
        self.channel
            .queue_declare(queue.into(), durable, FieldTable::default())
            .await
            .expect("a queue");

        self.channel
            .queue_bind(
                queue.into(),
                "overdue.events".into(),
                pattern.into(),
                QueueBindOptions::default(),
                FieldTable::default(),
            )
            .await
            .expect("a binding");
    }

    /// Takes messages out of the parked queue until there are `count`; fails if there are more.
    pub async fn take_parked(&self, count: usize) -> Vec<QueueMessage> {
        self.take("overdue.v1.parked", count).await
    }

    /// Takes messages out of a queue until there are `count`; fails if there are more.
    pub async fn take(&self, queue: &str, count: usize) -> Vec<QueueMessage> {
        let messages = self.take_at_least(queue, count).await;
        assert_eq!(messages.len(), count, "{messages:?}");
        messages
    }

    /// Takes messages out of a queue until it is empty and there were at least `count`.
    pub async fn take_at_least(&self, queue: &str, count: usize) -> Vec<QueueMessage> {
        let mut messages = Vec::new();
        let deadline = Instant::now() + Duration::from_secs(60);

        loop {
            while let Some(message) = self.take_one(queue).await {
                messages.push(message);
            }
            if messages.len() >= count {
                return messages;
            }

            assert!(Instant::now() < deadline, "{queue} had fewer than {count} messages");
            sleep(Duration::from_millis(20)).await;
        }
    }

    /// Returns the number of ready messages in a queue. Unacknowledged deliveries do not count.
    pub async fn message_count(&self, queue: &str) -> u32 {
        self.inspect(queue).await.message_count()
    }

    /// Waits until a queue has a consumer.
    pub async fn wait_for_consumer(&self, queue: &str) {
        eventually(&format!("{queue} has a consumer"), async || {
            self.inspect(queue).await.consumer_count() > 0
        })
        .await;
    }

    /// Waits until a queue has exactly `count` ready messages.
    pub async fn wait_for_message_count(&self, queue: &str, count: u32) {
        eventually(&format!("{queue} has {count} messages"), async || {
            self.message_count(queue).await == count
        })
        .await;
    }

    /// Returns the message and consumer counts of an existing queue.
    pub(crate) async fn inspect(&self, queue: &str) -> Queue {
        let passive = QueueDeclareOptions {
            passive: true,
            ..Default::default()
        };

        self.channel
            .queue_declare(queue.into(), passive, FieldTable::default())
            .await
            .expect("the queue exists")
    }

    async fn try_publish(&self, exchange: &str, key: &str, body: &[u8], properties: BasicProperties) -> Confirmation {
        let options = BasicPublishOptions::default();
        let confirm = self
            .channel
            .basic_publish(exchange.into(), key.into(), options, body, properties)
            .await
            .expect("the message is published");

        confirm.await.expect("the broker acks or nacks the message")
    }

    async fn take_one(&self, queue: &str) -> Option<QueueMessage> {
        let message = self
            .channel
            .basic_get(queue.into(), BasicGetOptions { no_ack: true })
            .await
            .expect("basic.get")?;

        Some(QueueMessage {
            routing_key: message.delivery.routing_key.as_str().to_owned(),
            headers: message.delivery.properties.headers().clone().unwrap_or_default(),
            body: message.delivery.data,
        })
    }
}

impl QueueMessage {
    /// Returns the value of a string header.
    #[must_use]
    pub fn header(&self, name: &str) -> Option<String> {
        match self.headers.inner().get(name) {
            Some(AMQPValue::LongString(text)) => Some(text.to_string()),
            _ => None,
        }
    }

    /// Returns the reason why the message was parked.
    #[must_use]
    pub fn reason(&self) -> String {
        self.header("x-overdue-reason").unwrap_or_default()
    }
}
