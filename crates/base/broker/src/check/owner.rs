//! The marker that names the database to which a virtual host belongs. Two deployments in one virtual host would
//! consume each other's messages.
//!
//! The marker is a set of bindings of a queue that keeps no messages. Their routing keys contain the identity of the
//! database. AMQP cannot list bindings, so a process reads the marker by publishing an empty message with each key that
//! it expects: the broker returns the message if the key is not bound. This needs only the permission to publish to
//! `overdue.lanes`, which every role has.

use std::fmt;
use std::time::Duration;

use lapin::options::{QueueBindOptions, QueueDeleteOptions};
use lapin::types::FieldTable;
use lapin::{BasicProperties, Channel};
use serde_json::json;
use support::retry::Policy;

use super::declare::{declare_queue, retry_queue_start};
use super::inspection::inspect;
use crate::topology::{LANES_EXCHANGE, Queue};
use crate::{Broker, BrokerError, OutgoingMessage, PublishError, Publisher};

/// Queue whose bindings are the marker.
pub(crate) const OWNER_QUEUE: &str = "overdue.v1.owner";

/// Identifies the schema with the tables of a deployment. A copy of the database has another identity, and a standby
/// that takes over has the same.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DatabaseIdentity {
    /// The identifier of the PostgreSQL cluster.
    pub server: String,
    /// The OID of the database.
    pub database: i64,
    /// The OID of the schema.
    pub schema: i64,
}

/// Maximum time until the broker has replied.
const REPLY_TIMEOUT: Duration = Duration::from_secs(5);

const KEYS_PER_IDENTITY: usize = 4;

impl DatabaseIdentity {
    /// Returns the keys of the marker: for any owner, for this server, for this database, and for this schema.
    fn keys(&self) -> [String; KEYS_PER_IDENTITY] {
        let Self {
            server,
            database,
            schema,
        } = self;

        [
            "owner".to_owned(),
            format!("owner.{server}"),
            format!("owner.{server}.{database}"),
            format!("owner.{server}.{database}.{schema}"),
        ]
    }
}

impl fmt::Display for DatabaseIdentity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}/{}", self.server, self.database, self.schema)
    }
}

/// The owner of a virtual host, compared with a [`DatabaseIdentity`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum VhostOwner {
    /// The virtual host has no marker.
    Unclaimed,
    /// The marker names another server.
    OtherServer,
    /// The marker names another database of the same server.
    OtherDatabase,
    /// The marker names another schema of the same database.
    OtherSchema,
    /// The marker names this schema.
    Same,
}

/// A key that no marker has. If the broker routes it, it routes every key, for example through a binding with `#` or an
/// alternate exchange, and the marker cannot be read.
const UNBOUND: &str = "owner.of.nothing";

/// Compares the marker of the virtual host with these identities and returns the results in the same order. Returns
/// `None` if the virtual host routes every key, so that the marker cannot be read.
pub async fn compare_owner(
    broker: &Broker,
    identities: &[DatabaseIdentity],
) -> Result<Option<Vec<VhostOwner>>, PublishError> {
    let message = |routing_key| OutgoingMessage {
        exchange: LANES_EXCHANGE,
        routing_key,
        body: Vec::new(),
        properties: BasicProperties::default().with_expiration("0".into()),
        mandatory: true,
    };
    let keys = std::iter::once(UNBOUND.to_owned()).chain(identities.iter().flat_map(DatabaseIdentity::keys));
    let messages: Vec<OutgoingMessage> = keys.map(message).collect();

    let mut publisher = Publisher::new(broker.clone(), "owner", REPLY_TIMEOUT);
    let results = publisher.publish(&messages).await;
    publisher.close().await;

    let is_routed = |result| match result {
        Err(PublishError::Unroutable(_)) => Ok(false),
        result => result.map(|()| true),
    };
    let routed: Vec<bool> = results.into_iter().map(is_routed).collect::<Result<_, _>>()?;

    // The first result is that of `UNBOUND`. Four results per identity follow, in the order of
    // `DatabaseIdentity::keys`.
    match routed.as_slice() {
        [false, identity_results @ ..] => Ok(Some(identity_results.chunks(KEYS_PER_IDENTITY).map(owner).collect())),
        _ => Ok(None),
    }
}

/// Returns the owner, given which of an identity's four keys are bound. The most specific bound key decides.
fn owner(is_routed: &[bool]) -> VhostOwner {
    match is_routed {
        [_, _, _, true] => VhostOwner::Same,
        [_, _, true, _] => VhostOwner::OtherSchema,
        [_, true, ..] => VhostOwner::OtherDatabase,
        [true, ..] => VhostOwner::OtherServer,
        _ => VhostOwner::Unclaimed,
    }
}

/// Marks the virtual host as that of this database, and replaces an existing marker.
pub async fn claim_vhost(broker: &Broker, identity: &DatabaseIdentity) -> Result<(), BrokerError> {
    retry_queue_start(Policy::RECONNECT, || {
        inspect(broker, "owner", async |inspection| {
            replace_marker(&inspection.channel().await?, identity)
                .await
                .map_err(|error| broker.error(&error))
        })
    })
    .await
}

async fn replace_marker(channel: &Channel, identity: &DatabaseIdentity) -> Result<(), lapin::Error> {
    // The bindings of the old marker are deleted with the queue.
    channel
        .queue_delete(OWNER_QUEUE.into(), QueueDeleteOptions::default())
        .await?;

    let queue = Queue {
        name: OWNER_QUEUE.to_owned(),
        arguments: json!({ "x-queue-type": "quorum", "x-message-ttl": 0 }),
    };
    declare_queue(&queue, channel).await?;

    // The most specific key is bound first, so that a process of this database never reads half a marker as another's.
    for key in identity.keys().iter().rev() {
        channel
            .queue_bind(
                OWNER_QUEUE.into(),
                LANES_EXCHANGE.into(),
                key.as_str().into(),
                QueueBindOptions::default(),
                FieldTable::default(),
            )
            .await?;
    }

    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_most_specific_bound_key_names_the_owner() {
        for (is_routed, expected) in [
            ([false, false, false, false], VhostOwner::Unclaimed),
            ([true, false, false, false], VhostOwner::OtherServer),
            ([true, true, false, false], VhostOwner::OtherDatabase),
            ([true, true, true, false], VhostOwner::OtherSchema),
            ([true, true, true, true], VhostOwner::Same),
        ] {
            assert_eq!(owner(&is_routed), expected);
        }
    }
}
