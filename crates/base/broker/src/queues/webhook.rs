//! The consumer through which the role `webhooks` receives the events of one endpoint.

use super::subscription::Subscription;
use crate::topology::routing::webhook_queue;
use crate::{Broker, BrokerError, WebhookMessage};

/// A consumer of the queue of an endpoint, in which events wait until they are delivered.
pub struct WebhookQueue {
    subscription: Subscription,
    endpoint: String,
}

impl WebhookQueue {
    /// Subscribes. `prefetch` is the maximum number of unacknowledged events that the broker sends. The queue must
    /// exist.
    pub async fn open(broker: &Broker, endpoint: &str, prefetch: u16) -> Result<Self, BrokerError> {
        let subscription = Subscription::open(broker, &webhook_queue(endpoint), prefetch).await?;
        Ok(Self {
            subscription,
            endpoint: endpoint.to_owned(),
        })
    }

    /// Waits for an event. Returns `None` if the subscription has ended.
    ///
    /// The future is cancel-safe: dropping it loses no event.
    pub async fn receive(&mut self) -> Option<WebhookMessage> {
        let delivery = self.subscription.next().await?;
        Some(WebhookMessage::read(delivery, &self.endpoint))
    }

    /// Acknowledges an event. If that fails, the broker delivers the event again.
    pub async fn ack(&self, message: &WebhookMessage) -> Result<(), BrokerError> {
        self.subscription.ack(message.tag).await
    }

    /// Ends the subscription. The broker returns all events that were not acknowledged to the queue.
    pub async fn close(self) {
        self.subscription.close().await;
    }
}
