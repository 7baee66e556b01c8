//! The delay queue of most tutorials: messages with a TTL, dead-lettered through the default exchange.

use anyhow::Result;
use lapin::options::QueueDeclareOptions;
use lapin::types::{AMQPValue, FieldTable};

use crate::amqp::{REPLY_SUCCESS, channel};

/// The queue in which messages wait. They expire only at its head, so a long TTL blocks the shorter ones behind it.
pub(crate) const WAIT: &str = "plain.wait";

/// The queue that receives expired messages.
pub(crate) const DUE: &str = "plain.due";

pub(crate) async fn declare(amqp_url: &str) -> Result<()> {
    let (connection, channel) = channel(amqp_url).await?;
    let options = QueueDeclareOptions {
        durable: true,
        ..QueueDeclareOptions::default()
    };
    channel
        .queue_declare(DUE.into(), options, FieldTable::default())
        .await?;

    let mut arguments = FieldTable::default();
    arguments.insert("x-dead-letter-exchange".into(), AMQPValue::LongString("".into()));
    arguments.insert("x-dead-letter-routing-key".into(), AMQPValue::LongString(DUE.into()));
    channel.queue_declare(WAIT.into(), options, arguments).await?;

    connection.close(REPLY_SUCCESS, "".into()).await?;
    Ok(())
}
