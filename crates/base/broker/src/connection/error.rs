//! Errors of the broker, their conversion from those of the AMQP library, and which of them are temporary outages.

use std::io;

use lapin::protocol::{AMQPErrorKind, AMQPHardError, AMQPSoftError};
use lapin::{ChannelState, ErrorKind};

/// The reason why the broker could not be used.
#[derive(Debug, Clone, thiserror::Error)]
pub enum BrokerError {
    /// The URL, or a parameter in it, is invalid.
    #[error("the broker's URL is not valid: {0}")]
    BadUrl(String),
    /// A file for TLS, which the URL or the settings name, is invalid.
    #[error("cannot use the certificates in {path}: {reason}")]
    BadCertificates {
        /// Path of the file.
        path: String,
        /// Description of the error.
        reason: String,
    },
    /// The broker did not reply in time.
    #[error("the broker at {address} did not respond within {timeout_ms} ms")]
    Timeout {
        /// Host and port.
        address: String,
        /// The time that was allowed.
        timeout_ms: u128,
    },
    /// No connection could be opened, or it broke.
    #[error("cannot reach the broker at {address}: {reason}")]
    Unreachable {
        /// Host and port.
        address: String,
        /// Error of the operating system, or the reason why the connection ended.
        reason: String,
    },
    /// A request found its channel closed. The AMQP library does not say whether the broker had rejected an earlier
    /// request, or closed the whole connection.
    #[error("the broker at {address} has closed the channel")]
    ChannelClosed {
        /// Host and port.
        address: String,
    },
    /// The broker's certificate is not trusted, or it rejected this client's.
    #[error("cannot reach the broker at {address}: {reason}")]
    NotTrusted {
        /// Host and port.
        address: String,
        /// Error of TLS.
        reason: String,
    },
    /// The broker rejected the login, or the user lacks a permission.
    #[error("the broker refused access: {0}")]
    AccessRefused(String),
    /// The virtual host, the user or the node has as many connections as the broker allows.
    #[error(
        "the broker accepts no more connections: {0}. A process of Overdue needs up to {CONNECTIONS_MAX} \
         connections: close some of other programs, run fewer processes, or raise the limit"
    )]
    ConnectionLimit(String),
    /// The virtual host has as many queues as the broker allows.
    #[error(
        "the broker accepts no more queues: {0}. Raise the limit, or start OVERDUE_PAYMENT_TIMEOUTS with `few,` \
         for every process and command; docs/operations/capacity.md#small-rabbitmq-plans has the numbers"
    )]
    QueueLimit(String),
    /// The broker has accepted a new queue, but could not start it.
    #[error(
        "the broker cannot start a queue: {0}. Check that its nodes run and are not overloaded, then repeat the command"
    )]
    QueueNotStarted(String),
    /// An object of the topology is missing, or has other arguments.
    #[error(
        "the broker's topology does not match: {0}; `overdue topology verify` lists the differences, `overdue \
         topology declare` creates missing objects"
    )]
    Topology(String),
    /// The broker accepts no messages at the moment.
    #[error("the broker blocks publishers: it is low on memory or disk")]
    Blocked,
    /// Any other error of the broker or the AMQP library.
    #[error("AMQP: {0}")]
    Protocol(String),
}

/// Number of connections that a process with all roles needs: for consumers, for publishers, for events, and for a
/// check. After a queue has rejected messages or not responded, the relay opens more (`SeparatePublisher`).
const CONNECTIONS_MAX: usize = 4;

impl BrokerError {
    pub(crate) fn from_lapin(error: &lapin::Error, address: &str) -> Self {
        let unreachable = |reason: String| Self::Unreachable {
            address: address.to_owned(),
            reason,
        };

        match error.kind() {
            ErrorKind::ProtocolError(amqp) => {
                let text = amqp.get_message().as_str().to_owned();
                match amqp.kind() {
                    // The two limits are recognised by their text, because RabbitMQ has no error codes for them (see
                    // its modules `rabbit_reader` and `rabbit_channel`).
                    _ if text.contains("connection limit") => Self::ConnectionLimit(text),
                    _ if text.contains("queue limit") => Self::QueueLimit(text),
                    // The usual reason is `cluster_not_formed`. With long node names, it is cut off at 255 bytes.
                    _ if text.starts_with("INTERNAL_ERROR - Cannot declare") => Self::QueueNotStarted(text),
                    // NOT_ALLOWED is the reply if the virtual host does not exist, or the user has no access to it.
                    AMQPErrorKind::Soft(AMQPSoftError::ACCESSREFUSED)
                    | AMQPErrorKind::Hard(AMQPHardError::NOTALLOWED) => Self::AccessRefused(text),
                    AMQPErrorKind::Soft(AMQPSoftError::NOTFOUND | AMQPSoftError::PRECONDITIONFAILED) => {
                        Self::Topology(text)
                    }
                    AMQPErrorKind::Hard(AMQPHardError::CONNECTIONFORCED) => unreachable(text),
                    _ => Self::Protocol(text),
                }
            }
            // Errors of rustls have this kind.
            ErrorKind::IOError(io) if io.kind() == io::ErrorKind::InvalidData => Self::NotTrusted {
                address: address.to_owned(),
                reason: io.to_string(),
            },
            ErrorKind::IOError(io) => unreachable(io.to_string()),
            // The library's thread noticed the end of the connection before the request was made.
            ErrorKind::InvalidConnectionState(_) | ErrorKind::InvalidChannelState(ChannelState::Error, _) => {
                unreachable("the connection was closed".to_owned())
            }
            ErrorKind::InvalidChannelState(..) => Self::ChannelClosed {
                address: address.to_owned(),
            },
            ErrorKind::MissingHeartbeatError => unreachable(error.to_string()),
            ErrorKind::ParsingError(_) => Self::Protocol(format!(
                "the reply of {address} is not AMQP; if the port expects TLS, start the URL with amqps://"
            )),
            _ => Self::Protocol(error.to_string()),
        }
    }

    /// Returns true if the broker is unavailable for a while, and nothing has to be changed before it can be used.
    #[must_use]
    pub fn is_outage(&self) -> bool {
        match self {
            Self::Timeout { .. }
            | Self::Unreachable { .. }
            | Self::ChannelClosed { .. }
            | Self::ConnectionLimit(_)
            | Self::QueueNotStarted(_)
            | Self::Blocked => true,
            // RabbitMQ also reports NOT_FOUND for a queue that exists, but has no leader or is on a node that does not
            // run. Only the text shows the difference.
            Self::Topology(text) => text.contains("due to timeout") || text.contains("is down or inaccessible"),
            // The virtual host is down.
            Self::Protocol(text) => text.starts_with("INTERNAL_ERROR"),
            Self::BadUrl(_)
            | Self::BadCertificates { .. }
            | Self::NotTrusted { .. }
            | Self::AccessRefused(_)
            | Self::QueueLimit(_) => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use lapin::ConnectionState;
    use lapin::protocol::AMQPError;

    use super::*;

    fn io_error(kind: io::ErrorKind) -> ErrorKind {
        ErrorKind::IOError(Arc::new(kind.into()))
    }

    fn amqp_error(kind: impl Into<AMQPErrorKind>, text: &str) -> ErrorKind {
        ErrorKind::ProtocolError(AMQPError::new(kind.into(), text.into()))
    }

    #[test]
    fn a_lost_connection_is_reported_with_the_address_however_it_was_noticed() {
        for kind in [
            io_error(io::ErrorKind::ConnectionRefused),
            io_error(io::ErrorKind::UnexpectedEof),
            ErrorKind::MissingHeartbeatError,
            ErrorKind::InvalidConnectionState(ConnectionState::Closed),
            ErrorKind::InvalidConnectionState(ConnectionState::Error),
            ErrorKind::InvalidChannelState(ChannelState::Error, "tx.rollback"),
            amqp_error(AMQPHardError::CONNECTIONFORCED, "CONNECTION_FORCED - shutdown"),
        ] {
            let error = BrokerError::from_lapin(&kind.into(), "here");

            assert!(
                error.to_string().starts_with("cannot reach the broker at here: "),
                "{error}"
            );
            assert!(error.is_outage(), "{error}");
        }
    }

    #[test]
    fn a_closed_channel_is_an_outage_and_is_reported_with_the_address() {
        for state in [ChannelState::Closing, ChannelState::Closed] {
            let error = BrokerError::from_lapin(&ErrorKind::InvalidChannelState(state, "basic.ack").into(), "here");

            assert_eq!(error.to_string(), "the broker at here has closed the channel");
            assert!(error.is_outage());
        }
    }

    #[test]
    fn temporary_unavailability_is_an_outage() {
        let no_leader = "NOT_FOUND - failed to perform operation on queue 'a' in vhost 'b' due to timeout";
        let vhost_down = "INTERNAL_ERROR - access to vhost 'a' refused for user 'b': vhost 'a' is down";

        for kind in [
            amqp_error(AMQPHardError::INTERNALERROR, vhost_down),
            amqp_error(
                AMQPHardError::NOTALLOWED,
                "NOT_ALLOWED - connection limit (1) is reached",
            ),
            amqp_error(AMQPSoftError::NOTFOUND, no_leader),
        ] {
            let error = BrokerError::from_lapin(&kind.clone().into(), "here");
            assert!(error.is_outage(), "{kind:?}: {error}");
        }
    }

    #[test]
    fn a_queue_that_did_not_start_is_recognized_even_if_the_reason_is_cut_off() {
        for text in [
            "INTERNAL_ERROR - Cannot declare a queue 'queue 'a' in vhost 'b'' on node 'c': cluster_not_formed",
            "INTERNAL_ERROR - Cannot declare quorum queue 'a' in vhost 'b' on node 'c' with leader on node 'rabbit@...",
        ] {
            let error = BrokerError::from_lapin(&amqp_error(AMQPHardError::INTERNALERROR, text).into(), "here");

            assert!(matches!(error, BrokerError::QueueNotStarted(_)), "{error}");
            assert!(error.is_outage());
        }
    }

    #[test]
    fn configuration_errors_are_not_outages() {
        for kind in [
            io_error(io::ErrorKind::InvalidData),
            amqp_error(AMQPHardError::NOTALLOWED, "NOT_ALLOWED - vhost shop not found"),
            amqp_error(AMQPSoftError::ACCESSREFUSED, "ACCESS_REFUSED - Login was refused"),
            amqp_error(
                AMQPSoftError::NOTFOUND,
                "NOT_FOUND - no queue 'overdue.v1.parked' in vhost 'shop'",
            ),
        ] {
            let error = BrokerError::from_lapin(&kind.clone().into(), "here");
            assert!(!error.is_outage(), "{kind:?}: {error}");
        }
    }
}
