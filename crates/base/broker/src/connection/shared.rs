//! Connections that the consumers of a process share, and those that its publishers share, because hosted brokers allow
//! only a few connections. Each consumer and publisher has a dedicated channel, with its own prefetch, confirms and
//! errors.

use std::collections::HashMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use lapin::{Channel, Connection};
use parking_lot::Mutex;
use tokio::time::{Instant, timeout};

use super::error::BrokerError;

/// The shared connections of a process, by purpose. Clones refer to the same connections.
#[derive(Clone, Default)]
pub(crate) struct SharedConnections(Arc<Mutex<HashMap<&'static str, Slot<SharedConnection>>>>);

/// The connection that new channels for one purpose use. The slot holds only a weak reference, so that the connection
/// closes when its last channel is dropped. `C` is `SharedConnection`, except in the test.
pub(crate) struct Slot<C>(Arc<tokio::sync::Mutex<State<C>>>);

struct State<C> {
    connection: Weak<C>,
    /// Time at which an attempt to connect last failed, and its error.
    failure: Option<(Instant, BrokerError)>,
}

/// A connection that several channels share.
pub(crate) struct SharedConnection {
    pub(super) connection: Connection,
    /// True if a request has failed or timed out, so that the connection may be dead although the library shows it as
    /// connected. New channels then use another connection.
    is_suspect: AtomicBool,
}

/// A channel of a shared connection.
pub(crate) struct SharedChannel {
    pub(crate) connection: Arc<SharedConnection>,
    pub(crate) channel: Channel,
}

/// AMQP's reply code for a normal close.
pub(crate) const REPLY_SUCCESS: u16 = 200;

/// Maximum time to close a channel. The connection may be dead without any error.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(2);

impl SharedConnections {
    pub(crate) fn slot(&self, purpose: &'static str) -> Slot<SharedConnection> {
        self.0.lock().entry(purpose).or_default().clone()
    }
}

impl<C> Default for Slot<C> {
    fn default() -> Self {
        Self(Arc::new(tokio::sync::Mutex::new(State {
            connection: Weak::new(),
            failure: None,
        })))
    }
}

impl<C> Clone for Slot<C> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

impl<C> Slot<C> {
    /// Returns the open connection, or opens one if there is none or it is unusable. Callers that wait for the same
    /// attempt get its result, also if it fails.
    pub(crate) async fn connection(
        &self,
        is_usable: impl Fn(&C) -> bool,
        connect: impl AsyncFnOnce() -> Result<C, BrokerError>,
    ) -> Result<Arc<C>, BrokerError> {
        let called_at = Instant::now();
        let mut state = self.0.lock().await;

        if let Some(connection) = state.connection.upgrade().filter(|connection| is_usable(connection)) {
            return Ok(connection);
        }

        // An attempt that failed while this caller waited for the lock also counts as this caller's attempt.
        if let Some((at, error)) = &state.failure
            && *at > called_at
        {
            return Err(error.clone());
        }

        match connect().await {
            Ok(connection) => {
                let connection = Arc::new(connection);
                state.connection = Arc::downgrade(&connection);
                Ok(connection)
            }
            Err(error) => {
                state.failure = Some((Instant::now(), error.clone()));
                Err(error)
            }
        }
    }
}

impl SharedConnection {
    pub(crate) fn new(connection: Connection) -> Self {
        Self {
            connection,
            is_suspect: AtomicBool::new(false),
        }
    }

    pub(crate) fn is_usable(&self) -> bool {
        self.connection.status().connected() && !self.is_suspect.load(Ordering::Relaxed)
    }

    /// Returns true while the broker reads nothing from this connection, because it is low on memory or disk.
    pub(crate) fn is_blocked(&self) -> bool {
        self.connection.status().blocked()
    }

    pub(crate) fn frame_bytes_max(&self) -> u32 {
        self.connection.configuration().frame_max()
    }

    /// Makes new channels use another connection. Those that are open stay, and fail by themselves if this one is dead.
    /// A blocked connection is kept, because each new one would be blocked as well.
    pub(crate) fn mark_suspect(&self) {
        if !self.is_blocked() {
            self.is_suspect.store(true, Ordering::Relaxed);
        }
    }
}

impl SharedChannel {
    /// Closes the channel, and its connection if no other channel uses it. On a suspect or broken connection, both are
    /// only dropped, because the broker would probably not reply.
    pub(crate) async fn close(self) {
        let Self { connection, channel } = self;
        if connection.is_usable()
            && timeout(CLOSE_TIMEOUT, channel.close(REPLY_SUCCESS, "OK".into()))
                .await
                .is_err()
        {
            connection.mark_suspect();
        }
        drop(channel);

        if let Some(last) = Arc::into_inner(connection).filter(SharedConnection::is_usable) {
            close(&last.connection).await;
        }
    }
}

/// Closes a connection. It waits at most two seconds for the broker's reply, because the connection may already be
/// dead.
pub(crate) async fn close(connection: &Connection) {
    let _ = timeout(CLOSE_TIMEOUT, connection.close(REPLY_SUCCESS, "OK".into())).await;
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use futures_util::future::join_all;

    use super::*;

    #[tokio::test]
    async fn concurrent_callers_share_one_connection_attempt() {
        // Numbers stand in for connections. Those below 10 are usable.
        let slot = Slot::<u32>::default();
        let attempts = Cell::new(0);
        let open = async |outcome: Result<u32, BrokerError>| {
            let connect = async || {
                attempts.set(attempts.get() + 1);
                tokio::time::sleep(Duration::from_millis(1)).await;
                outcome
            };
            slot.connection(|number| *number < 10, connect).await
        };

        let failures = join_all((0..9).map(|_| open(Err(BrokerError::Blocked)))).await;
        assert!(failures.iter().all(Result::is_err));
        assert_eq!(
            attempts.get(),
            1,
            "a broker that is down is not tried once per consumer"
        );

        let shared = join_all((0..9).map(|_| open(Ok(7)))).await;
        assert!(shared.iter().all(|connection| **connection.as_ref().unwrap() == 7));
        assert_eq!(attempts.get(), 2);

        drop(shared);
        let unusable = open(Ok(10)).await.unwrap();
        assert_eq!(*unusable, 10);
        assert_eq!(attempts.get(), 3, "the previous connection was dropped");

        let replacement = open(Ok(8)).await.unwrap();
        assert_eq!(*replacement, 8);
        assert_eq!(attempts.get(), 4, "an unusable connection is replaced");
    }
}
