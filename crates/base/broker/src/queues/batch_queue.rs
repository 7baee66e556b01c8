//! Consumers of the queue of timer commands and of the parked queue, which both work in batches.

use std::time::Duration;

use futures_util::FutureExt;
use lapin::message::Delivery;
use tokio::time::timeout;

use super::subscription::Subscription;
use crate::topology::{COMMANDS_QUEUE, PARKED_QUEUE};
use crate::{Broker, BrokerError, CommandMessage, IdFields, ParkedMessage};

/// A consumer that receives and acknowledges the messages of its queue in batches.
pub struct BatchQueue<M> {
    subscription: Subscription,
    /// Size at which a batch of messages is complete.
    batch_bytes: usize,
    /// Function that decodes a delivery.
    read: fn(Delivery, &IdFields) -> M,
    /// Function that returns a message's delivery tag, by which it is acknowledged.
    tag: fn(&M) -> u64,
}

/// A consumer of the queue of timer commands.
pub type CommandQueue = BatchQueue<CommandMessage>;

/// A consumer of the parked queue.
pub type ParkedQueue = BatchQueue<ParkedMessage>;

/// Maximum numbers of unacknowledged messages that the broker sends. The number for parked messages is lower, because
/// they may be large.
const COMMANDS_PREFETCH: u16 = 256;
const PARKED_PREFETCH: u16 = 64;

const MIB: usize = 1024 * 1024;

impl CommandQueue {
    /// Subscribes. The queue must exist.
    pub async fn open(broker: &Broker) -> Result<Self, BrokerError> {
        let subscription = Subscription::open(broker, COMMANDS_QUEUE, COMMANDS_PREFETCH).await?;
        let read = |delivery, _: &IdFields| CommandMessage::read(delivery);
        Ok(Self {
            subscription,
            batch_bytes: MIB,
            read,
            tag: |message| message.tag,
        })
    }
}

impl ParkedQueue {
    /// Subscribes. The queue must exist.
    pub async fn open(broker: &Broker) -> Result<Self, BrokerError> {
        let subscription = Subscription::open(broker, PARKED_QUEUE, PARKED_PREFETCH).await?;
        Ok(Self {
            subscription,
            batch_bytes: 4 * MIB,
            read: ParkedMessage::read,
            tag: |message| message.tag,
        })
    }
}

impl<M> BatchQueue<M> {
    /// Waits for a message and receives with it the others that have arrived. Returns `None` if the subscription has
    /// ended.
    ///
    /// The future is cancel-safe: dropping it loses no message.
    pub async fn receive(&mut self) -> Option<Vec<M>> {
        let mut delivery = self.subscription.next().await?;
        let mut messages = Vec::new();
        let mut bytes = 0;

        loop {
            bytes += delivery.data.len();
            messages.push((self.read)(delivery, self.subscription.broker.id_fields()));
            if bytes >= self.batch_bytes {
                return Some(messages);
            }

            match self.subscription.next().now_or_never().flatten() {
                Some(next) => delivery = next,
                None => return Some(messages),
            }
        }
    }

    /// Like [`Self::receive`], but returns no messages if none arrives within `wait`.
    pub async fn receive_within(&mut self, wait: Duration) -> Option<Vec<M>> {
        timeout(wait, self.receive()).await.unwrap_or_else(|_| Some(Vec::new()))
    }

    /// Acknowledges these messages and all before them. If that fails, the broker delivers them again.
    pub async fn ack(&self, messages: &[M]) -> Result<(), BrokerError> {
        let Some(last) = messages.last().map(self.tag) else {
            return Ok(());
        };

        self.subscription.ack_up_to(last).await
    }

    /// Ends the subscription. The broker returns all messages that were not acknowledged to the queue.
    pub async fn close(self) {
        self.subscription.close().await;
    }
}
