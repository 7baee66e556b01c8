//! Publishing on one channel, and the broker's confirms of the messages.

use std::collections::{HashMap, VecDeque};
use std::time::{SystemTime, UNIX_EPOCH};

use futures_util::FutureExt as _;
use futures_util::future::join_all;
use lapin::options::{BasicPublishOptions, ConfirmSelectOptions};
use lapin::{Channel, Confirmation, PublisherConfirm};
use uuid::Uuid;

use crate::message::headers::APP_ID;
use crate::message::republish::fit_into_frame;
use crate::{Broker, BrokerError, OutgoingMessage};

/// The reason why a message does not count as published. It may have arrived anyway, so publish it again:
/// duplicates are harmless.
#[derive(Debug, Clone, thiserror::Error)]
pub enum PublishError {
    /// No queue is bound for this exchange and routing key.
    #[error("no queue is bound for {0}")]
    Unroutable(String),
    /// The broker rejected the message, for example because a queue is full.
    #[error("the broker rejected the message")]
    Rejected,
    /// The broker did not confirm the message in time. If it has confirmed others, a queue of this message does not
    /// respond, for example because most of its nodes are down.
    #[error("not confirmed within {0} ms")]
    Unconfirmed(u128),
    /// The message could not be sent in time, because the broker did not read.
    #[error("not sent within {0} ms")]
    Unsent(u128),
    /// The broker reads nothing from publishers until it has memory and disk again. The message may not have arrived.
    #[error("the broker blocks publishers: it is low on memory or disk")]
    Blocked,
    /// No connection could be opened, or it broke before the confirm.
    #[error(transparent)]
    Broker(#[from] BrokerError),
}

/// Delivery mode 2: the message survives a restart of the broker, also after it was dead-lettered.
const PERSISTENT: u8 = 2;

/// Maximum number of messages that are sent and not yet confirmed.
const UNCONFIRMED_MAX: usize = 1024;

/// Number of messages that share a write to the socket. If they were sent one by one, each message would wake the AMQP
/// library's thread, and then the publishing task again.
const MESSAGES_PER_WRITE: usize = 30;

/// Makes the broker confirm the messages of a new channel.
pub(super) async fn enable_confirms(broker: &Broker, channel: &Channel) -> Result<(), BrokerError> {
    channel
        .confirm_select(ConfirmSelectOptions::default())
        .await
        .map_err(|error| broker.error(&error))
}

/// Publishes messages on a channel, and waits until all are confirmed.
pub(super) async fn publish_on(
    channel: &Channel,
    broker: &Broker,
    frame_bytes_max: u32,
    messages: &[OutgoingMessage],
    batch: &mut Batch,
) -> Result<(), BrokerError> {
    for group in messages.chunks(MESSAGES_PER_WRITE) {
        while batch.confirms.len() + group.len() > UNCONFIRMED_MAX {
            batch.confirm_next(broker).await?;
        }

        // The group is published concurrently, because each publish completes only when its frames are written. The
        // order of the messages is kept, because `join_all` polls the futures in order, and the first poll queues the
        // frames.
        let sent = join_all(
            group
                .iter()
                .map(|message| publish_one(channel, message, frame_bytes_max)),
        );
        for (message_id, confirm) in sent.await {
            batch.add_sent(message_id, confirm.map_err(|error| broker.error(&error))?);
        }
    }

    while !batch.confirms.is_empty() {
        batch.confirm_next(broker).await?;
    }
    Ok(())
}

/// Sends a message, and returns its ID and its outstanding confirm.
async fn publish_one(
    channel: &Channel,
    message: &OutgoingMessage,
    frame_bytes_max: u32,
) -> (String, lapin::Result<PublisherConfirm>) {
    let message_id = Uuid::now_v7().to_string();
    let properties = fit_into_frame(message.properties.clone(), frame_bytes_max)
        .with_delivery_mode(PERSISTENT)
        .with_timestamp(unix_seconds())
        .with_app_id(APP_ID.into())
        .with_message_id(message_id.as_str().into());
    let options = BasicPublishOptions {
        mandatory: message.mandatory,
        ..BasicPublishOptions::default()
    };

    let exchange = message.exchange.into();
    let key = message.routing_key.as_str().into();
    let confirm = channel
        .basic_publish(exchange, key, options, &message.body, properties)
        .await;

    (message_id, confirm)
}

/// The messages of one call, and their results so far. `publish_on` fills the batch. After an error or a timeout, the
/// caller calls `fail_rest`. In every case, it ends with `into_results`.
#[derive(Default)]
pub(super) struct Batch {
    /// The result of each message, or `None` until it is confirmed.
    results: Vec<Option<Result<(), PublishError>>>,
    /// Confirms that have not arrived, oldest first. The first belongs to the message at position `confirmed`.
    confirms: VecDeque<PublisherConfirm>,
    /// Number of messages, counted from the start of the batch, whose confirm has arrived.
    confirmed: usize,
    /// Positions by message ID. A returned message arrives with whichever confirm comes next, so only its ID identifies
    /// it.
    positions: HashMap<String, usize>,
    /// Positions of the messages that the broker has returned as unroutable. The broker confirms these too, so
    /// `into_results` overwrites their results.
    returned: Vec<usize>,
}

impl Batch {
    pub(super) fn new(count: usize) -> Self {
        Self {
            results: vec![None; count],
            positions: HashMap::with_capacity(count),
            ..Self::default()
        }
    }

    fn add_sent(&mut self, message_id: String, confirm: PublisherConfirm) {
        self.positions.insert(message_id, self.confirmed + self.confirms.len());
        self.confirms.push_back(confirm);
    }

    /// Waits for the oldest confirm, which stays in its place until it has arrived, so that a timeout loses nothing.
    async fn confirm_next(&mut self, broker: &Broker) -> Result<(), BrokerError> {
        let Some(confirm) = self.confirms.front_mut() else {
            return Ok(());
        };
        let confirmation = confirm.await.map_err(|error| broker.error(&error))?;

        self.confirms.pop_front();
        self.record_confirm(self.confirmed, confirmation);
        self.confirmed += 1;
        Ok(())
    }

    /// Records the confirm of the message at this position.
    fn record_confirm(&mut self, position: usize, confirmation: Confirmation) {
        self.results[position] = Some(match &confirmation {
            Confirmation::Ack(_) => Ok(()),
            // `NotRequested` means that the channel is not in confirm mode, which would be a bug here.
            Confirmation::Nack(_) | Confirmation::NotRequested => Err(PublishError::Rejected),
        });

        if let Some(returned) = confirmation.take_message()
            && let Some(id) = returned.delivery.properties.message_id()
            && let Some(returned_position) = self.positions.get(id.as_str())
        {
            self.returned.push(*returned_position);
        }
    }

    /// Ends the batch early. Messages that the broker has confirmed although an earlier one is outstanding count as
    /// confirmed. The others get this error. If it is `Unconfirmed`, messages that were never sent get `Unsent`
    /// instead.
    pub(super) fn fail_rest(&mut self, error: &PublishError) {
        for (position, confirm) in (self.confirmed..).zip(std::mem::take(&mut self.confirms)) {
            match confirm.now_or_never() {
                Some(Ok(confirmation)) => self.record_confirm(position, confirmation),
                _ => self.results[position] = Some(Err(error.clone())),
            }
        }

        let unsent = if let PublishError::Unconfirmed(ms) = error {
            &PublishError::Unsent(*ms)
        } else {
            error
        };
        for result in self.results.iter_mut().filter(|result| result.is_none()) {
            *result = Some(Err(unsent.clone()));
        }
    }

    pub(super) fn into_results(mut self, messages: &[OutgoingMessage]) -> Vec<Result<(), PublishError>> {
        for position in self.returned {
            let message = &messages[position];
            let route = format!("{} with key {}", message.exchange, message.routing_key);
            self.results[position] = Some(Err(PublishError::Unroutable(route)));
        }

        // Every message has a result here. If one had none, it would count as not published.
        self.results
            .into_iter()
            .map(|result| result.unwrap_or(Err(PublishError::Rejected)))
            .collect()
    }
}

fn unix_seconds() -> u64 {
    SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .map_or(0, |elapsed| elapsed.as_secs())
}
