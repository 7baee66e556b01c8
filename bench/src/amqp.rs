use anyhow::Result;
use lapin::options::ConfirmSelectOptions;
use lapin::{Channel, Connection, ConnectionProperties};

/// Delivery mode of messages that the broker writes to disk.
pub(crate) const PERSISTENT: u8 = 2;

/// Reply code for closing a connection normally.
pub(crate) const REPLY_SUCCESS: u16 = 200;

/// Opens a channel with publisher confirms, using a plain AMQP client that shares no code with Overdue.
pub(crate) async fn channel(url: &str) -> Result<(Connection, Channel)> {
    let connection = Connection::connect(url, ConnectionProperties::default()).await?;
    let channel = connection.create_channel().await?;
    channel.confirm_select(ConfirmSelectOptions::default()).await?;

    Ok((connection, channel))
}
