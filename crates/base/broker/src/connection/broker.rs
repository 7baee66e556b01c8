//! `Broker` opens all connections and channels to RabbitMQ. Checks and `SeparatePublisher` get a dedicated connection.
//! Consumers and other publishers get a channel of a shared connection (`shared.rs`).

use std::path::PathBuf;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use lapin::uri::AMQPUri;
use lapin::{Channel, Connection, ConnectionProperties};
use secrecy::SecretString;
use support::boxed;
use support::reloadable::{Reloadable, Verdict};
use support::text;
use tokio::time::timeout;

use super::access::Access;
use super::frame_guard::FrameGuard;
use super::guarded_stream::{self, GuardedRuntime, guarded_runtime};
use super::shared::{SharedChannel, SharedConnection, SharedConnections, close};
use super::tls::Tls;
use crate::{BrokerError, IdFields};

/// Settings of the connections to RabbitMQ.
#[derive(Debug, Clone)]
pub struct BrokerSettings {
    /// `amqp://user:password@host:port/vhost`, or `amqps://` for TLS. The nodes of a cluster are separated by commas.
    /// Certificates are query parameters, as in RabbitMQ's own clients: `cacertfile`, `certfile`, `keyfile`.
    pub url: SecretString,
    /// File with CA certificates (PEM) that are trusted in addition to the system's and to `cacertfile`.
    pub ca_file: Option<PathBuf>,
    /// Name of the connections in RabbitMQ's lists, for example `overdue-worker`.
    pub name: String,
    /// Fields in which foreign publishers' messages name their order.
    pub id_fields: IdFields,
}

/// A virtual host of RabbitMQ. Clones share the connections of their consumers and publishers.
#[derive(Clone)]
pub struct Broker {
    /// Nodes, login and certificates. They are replaced when the URL's file, or a certificate, has changed.
    access: Arc<Reloadable<Access>>,
    settings: Arc<BrokerSettings>,
    /// File that contains the URL, if it comes from one.
    url_file: Option<PathBuf>,
    /// Index of the node that accepted the last connection. Processes start with different nodes, so that they spread
    /// over the cluster.
    node_index: Arc<AtomicUsize>,
    connect_timeout: Duration,
    vhost: String,
    address: String,
    shared: SharedConnections,
    version: Arc<OnceLock<String>>,
}

/// Maximum time to connect, including TLS and login, unless the URL sets `connection_timeout`.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// Maximum frame size of connections that consume: RabbitMQ's default. The AMQP library allocates 64 times as much.
const CONSUMER_FRAME_BYTES: u32 = 128 * 1024;

/// Maximum frame size of connections that declare or query. They receive no messages with large headers.
const QUERY_FRAME_BYTES: u32 = 32 * 1024;

impl Broker {
    /// Checks the settings and reads the certificates, without connecting.
    pub fn new(settings: &BrokerSettings) -> Result<Self, BrokerError> {
        let access = Access::new(&settings.url, settings.ca_file.as_ref())?;
        let address = |(host, port): &(String, u16)| {
            if host.contains(':') {
                format!("[{host}]:{port}")
            } else {
                format!("{host}:{port}")
            }
        };

        Ok(Self {
            node_index: Arc::new(AtomicUsize::new(std::process::id() as usize % access.nodes.len())),
            connect_timeout: access.connect_timeout.unwrap_or(CONNECT_TIMEOUT),
            vhost: access.uri.vhost.clone(),
            address: access.nodes.iter().map(address).collect::<Vec<_>>().join(", "),
            access: Arc::new(Reloadable::new(access)),
            settings: Arc::new(settings.clone()),
            url_file: None,
            shared: SharedConnections::default(),
            version: Arc::default(),
        })
    }

    /// Names the file that contains the URL. The file is read again when no connection can be opened, because the
    /// password may have changed.
    #[must_use]
    pub fn with_url_file(self, url_file: Option<PathBuf>) -> Self {
        Self { url_file, ..self }
    }

    /// Returns the name of the virtual host.
    #[must_use]
    pub fn vhost(&self) -> &str {
        &self.vhost
    }

    /// Returns the fields in which foreign publishers' messages name their order.
    pub(crate) fn id_fields(&self) -> &IdFields {
        &self.settings.id_fields
    }

    /// Returns the hosts and ports of the nodes, for errors and log lines.
    #[must_use]
    pub fn address(&self) -> &str {
        &self.address
    }

    /// Returns the version of the first node that was reached, or `None` if no node has reported one.
    #[must_use]
    pub fn version(&self) -> Option<&str> {
        self.version.get().map(String::as_str)
    }

    /// Returns true if all nodes run on this machine.
    #[must_use]
    pub fn is_local(&self) -> bool {
        let is_local =
            |host: &str| host == "localhost" || host.parse::<std::net::IpAddr>().is_ok_and(|ip| ip.is_loopback());
        self.access.current().nodes.iter().all(|(host, _)| is_local(host))
    }

    /// Reads the files again. Returns `None` if they are unusable, or nothing has changed since `tried` was read.
    fn changed_access(&self, tried: &Access) -> Option<Access> {
        let url = match &self.url_file {
            Some(file) => text::bare(&text::read_again(file)?).into(),
            None => self.settings.url.clone(),
        };
        let access = Access::new(&url, self.settings.ca_file.as_ref()).ok()?;

        // A new URL with another virtual host is ignored, because the messages there belong to another deployment.
        (access.sources != tried.sources && access.uri.vhost == self.vhost).then_some(access)
    }

    /// Opens a connection that declares or queries. Its owner closes it.
    pub(crate) async fn connect(&self, purpose: &str) -> Result<Connection, BrokerError> {
        self.connect_as(purpose, Some(QUERY_FRAME_BYTES)).await
    }

    /// Opens a channel on the connection that all consumers share. Nothing is published on that connection, because a
    /// broker that is low on memory or disk stops reading from a connection that publishes, and would then miss its
    /// acknowledgements, too.
    pub(crate) async fn consumer_channel(&self) -> Result<SharedChannel, BrokerError> {
        self.shared_channel("consumers", Some(CONSUMER_FRAME_BYTES)).await
    }

    /// Opens a channel on the connection that all publishers with this purpose share. It keeps the broker's frame size,
    /// so that the headers of a republished message fit into a frame.
    pub(crate) async fn publisher_channel(&self, purpose: &'static str) -> Result<SharedChannel, BrokerError> {
        self.shared_channel(purpose, None).await
    }

    /// Opens a connection for messages that must not share one with others. Its owner closes it.
    pub(crate) async fn connect_to_publish(&self, purpose: &str) -> Result<Connection, BrokerError> {
        self.connect_as(purpose, None).await
    }

    /// Opens a channel on a shared connection. Connections do not recover by themselves: when one breaks, each owner of
    /// a channel opens a new channel, so that no delivery tag of an old one can acknowledge a new message.
    async fn shared_channel(
        &self,
        purpose: &'static str,
        frame_bytes_max: Option<u32>,
    ) -> Result<SharedChannel, BrokerError> {
        let slot = self.shared.slot(purpose);
        let connect = async || {
            self.connect_as(purpose, frame_bytes_max)
                .await
                .map(SharedConnection::new)
        };

        let connection = slot.connection(SharedConnection::is_usable, connect).await?;
        if connection.is_blocked() {
            return Err(BrokerError::Blocked);
        }
        if let Ok(channel) = self.channel(&connection.connection).await {
            return Ok(SharedChannel { connection, channel });
        }

        // No channel could be opened: the connection may be dead, or have as many channels as the broker allows. It is
        // marked as suspect, so that the second attempt uses a new connection.
        connection.mark_suspect();
        let connection = slot.connection(SharedConnection::is_usable, connect).await?;
        let channel = self.channel(&connection.connection).await?;
        Ok(SharedChannel { connection, channel })
    }

    /// Connects to one of the nodes. If none accepts the connection, the URL and the certificates are read again, and
    /// if they have changed, it tries once more.
    async fn connect_as(&self, purpose: &str, frame_bytes_max: Option<u32>) -> Result<Connection, BrokerError> {
        let connect = |access| self.connect_to_any(access, purpose, frame_bytes_max);
        self.access
            .call(connect, Verdict::of_result, |tried| self.changed_access(tried))
            .await
    }

    /// Tries each node in turn. If all fail, it returns the error of the last one. The rejection of a node takes
    /// precedence over nodes that do not respond, because all nodes have the same users.
    async fn connect_to_any(
        &self,
        access: Arc<Access>,
        purpose: &str,
        frame_bytes_max: Option<u32>,
    ) -> Result<Connection, BrokerError> {
        let first = self.node_index.load(Ordering::Relaxed);
        let nodes = &access.nodes;
        let mut failure: Option<BrokerError> = None;

        for node_index in (first..first + nodes.len()).map(|node_index| node_index % nodes.len()) {
            let mut uri = access.uri.clone();
            uri.query.frame_max = uri.query.frame_max.or(frame_bytes_max);
            (uri.authority.host, uri.authority.port) = nodes[node_index].clone();

            let was_rejected = failure.as_ref().is_some_and(|failure| !failure.is_outage());
            match self.connect_to(uri, &access.tls, purpose).await {
                Ok(connection) => {
                    self.node_index.store(node_index, Ordering::Relaxed);
                    return Ok(connection);
                }
                Err(error) if error.is_outage() && was_rejected => {}
                Err(error) => failure = Some(error),
            }
        }

        Err(failure.unwrap_or_else(|| BrokerError::BadUrl("the host is missing".to_owned())))
    }

    #[boxed]
    async fn connect_to(&self, uri: AMQPUri, tls: &Tls, purpose: &str) -> Result<Connection, BrokerError> {
        let properties =
            ConnectionProperties::default().with_connection_name(format!("{} {purpose}", self.settings.name).into());
        let tls = tls.clone();
        let version = Arc::clone(&self.version);
        let dial = async move |uri: AMQPUri, _: GuardedRuntime| {
            let guard = FrameGuard::new(uri.query.frame_max.unwrap_or(0)).with_version_slot(Arc::clone(&version));
            Ok(guarded_stream::connect(&uri, &tls, guard).await?)
        };

        self.with_timeout(Connection::connector(uri, guarded_runtime(), dial, properties))
            .await
    }

    /// Opens a connection and a channel, and closes them again, to check that the broker can be used.
    pub async fn probe(&self) -> Result<(), BrokerError> {
        let connection = self.connect("probe").await?;
        self.channel(&connection).await?;
        close(&connection).await;
        Ok(())
    }

    pub(crate) async fn channel(&self, connection: &Connection) -> Result<Channel, BrokerError> {
        self.with_timeout(connection.create_channel()).await
    }

    async fn with_timeout<T>(&self, step: impl Future<Output = Result<T, lapin::Error>>) -> Result<T, BrokerError> {
        match timeout(self.connect_timeout, step).await {
            Ok(result) => result.map_err(|error| self.error(&error)),
            Err(_) => Err(BrokerError::Timeout {
                address: self.address.clone(),
                timeout_ms: self.connect_timeout.as_millis(),
            }),
        }
    }

    pub(crate) fn error(&self, error: &lapin::Error) -> BrokerError {
        BrokerError::from_lapin(error, &self.address)
    }
}
