//! Everything that is needed to log in to the broker, as read from the URL and the certificate files.

use std::path::PathBuf;
use std::time::Duration;

use lapin::uri::{AMQPScheme, AMQPUri};
use secrecy::{ExposeSecret, SecretString};

use super::amqp_url::AmqpUrl;
use super::tls::Tls;
use crate::BrokerError;

/// Nodes, login and certificates with which `Broker` connects. It is replaced if the URL's file or a certificate
/// changes.
pub(crate) struct Access {
    /// The URL with the first node. `Broker` replaces its host and port for each node that it tries.
    pub(crate) uri: AMQPUri,
    /// Hosts and ports of the nodes.
    pub(crate) nodes: Vec<(String, u16)>,
    pub(crate) tls: Tls,
    pub(crate) connect_timeout: Option<Duration>,
    /// Contents of the URL and the certificates, by which a change is detected.
    pub(crate) sources: Vec<Vec<u8>>,
}

/// Seconds without traffic after which both sides close a connection. RabbitMQ's default of 60 is long for orders that
/// fall due every second, and values below 5 are known for false alarms (<https://www.rabbitmq.com/docs/heartbeats>).
const HEARTBEAT_S: u16 = 15;

impl Access {
    /// Reads the URL and the certificates that it names. `ca_file` contains CA certificates that are trusted in
    /// addition to those in the URL's `cacertfile`.
    pub(crate) fn new(url: &SecretString, ca_file: Option<&PathBuf>) -> Result<Self, BrokerError> {
        let AmqpUrl {
            mut uri,
            hosts: nodes,
            ca_file: url_ca_file,
            identity_files,
            connect_timeout,
        } = url.expose_secret().parse().map_err(BrokerError::BadUrl)?;
        uri.query.heartbeat.get_or_insert(HEARTBEAT_S);

        let mut tls = Tls::default();
        let ca_files = [url_ca_file.as_ref(), ca_file].into_iter().flatten();
        for file in ca_files.clone() {
            tls.trust(file)?;
        }
        if let Some((certificate, key)) = &identity_files {
            tls.set_identity(certificate, key)?;
        }
        if uri.scheme == AMQPScheme::AMQPS {
            tls.check_ca_certificates()?;
        }

        let identity = identity_files.iter().flat_map(|(certificate, key)| [certificate, key]);
        let mut sources = vec![url.expose_secret().as_bytes().to_vec()];
        for file in ca_files.chain(identity) {
            // `tls` has just read these files without an error. A file that has vanished since counts as empty.
            sources.push(std::fs::read(file).unwrap_or_default());
        }

        Ok(Self {
            uri,
            nodes,
            tls,
            connect_timeout,
            sources,
        })
    }
}
