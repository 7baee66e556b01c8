//! The HTTP server below the router: accepts connections, limits their number and idle time, and completes open
//! requests at shutdown.

use std::collections::HashMap;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use http::Request;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::{Service as _, service_fn};
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::server::graceful::{GracefulConnection, GracefulShutdown};
use hyper_util::service::TowerToHyperService;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, watch};
use tokio_io_timeout::TimeoutStream;
use tokio_util::sync::CancellationToken;
use trace::Throttle;

use crate::client_timeout::{ClientLimits, ClientTimeout, RequestState};
use crate::router::not_ready;

/// Open port that accepts connections. It closes when its last clone is dropped.
#[derive(Clone)]
pub struct Listener(Arc<TcpListener>);

/// Maximum number of connections. Further ones wait until they are accepted.
const CONNECTIONS_MAX: usize = 1024;

/// Maximum number of connections from one address. Further ones are closed, so that no client can occupy the whole
/// port.
const CONNECTIONS_PER_PEER_MAX: usize = CONNECTIONS_MAX / 2;

/// Time after which a connection is closed if the client reads none of the response.
const WRITE_TIMEOUT: Duration = Duration::from_secs(10);

/// Maximum time for receiving the head of a request.
const HEADER_TIMEOUT: Duration = Duration::from_secs(10);

/// Time for which a connection is kept between two requests. Load balancers keep theirs for a minute by default, and
/// this time must be longer, because a request fails if it is sent just as the server closes the connection.
const IDLE_TIMEOUT: Duration = Duration::from_secs(75);

/// Replaces `IDLE_TIMEOUT` while more than half of the connections are in use, so that idle ones do not keep new
/// clients waiting.
const IDLE_TIMEOUT_WHEN_CROWDED: Duration = Duration::from_secs(10);

/// Maximum time for completing open requests after the shutdown began.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(10);

/// Pause after a connection could not be accepted.
const ACCEPT_RETRY_DELAY: Duration = Duration::from_millis(100);

impl Listener {
    /// Opens a port at this address.
    pub async fn bind(address: SocketAddr) -> io::Result<Self> {
        Ok(Self(Arc::new(TcpListener::bind(address).await?)))
    }

    /// Returns the address of the port.
    pub fn address(&self) -> io::Result<SocketAddr> {
        self.0.local_addr()
    }
}

/// Serves requests until `shutdown`, then completes the open ones. Each request has the address of its client, an
/// [`IpAddr`], as an extension.
pub async fn serve(listener: Listener, router: Router, shutdown: CancellationToken) {
    let connections = accept_until(&listener, &router, &shutdown).await;
    drop(listener);
    let _ = tokio::time::timeout(DRAIN_TIMEOUT, connections.shutdown()).await;
}

/// Serves the port while the process starts: `/healthz` succeeds, and `/readyz` fails with the current value of
/// `reason`, until `has_started` is cancelled. The connections are closed then, and the port stays open for [`serve`].
pub async fn serve_not_ready(listener: &Listener, reason: watch::Receiver<String>, has_started: &CancellationToken) {
    let connections = accept_until(listener, &not_ready(reason), has_started).await;
    tokio::spawn(tokio::time::timeout(DRAIN_TIMEOUT, connections.shutdown()));
}

/// Accepts connections until `shutdown`, and serves each in a separate task. Returns the handle with which the caller
/// ends the connections that are still open.
async fn accept_until(listener: &Listener, router: &Router, shutdown: &CancellationToken) -> GracefulShutdown {
    let permits = Arc::new(Semaphore::new(CONNECTIONS_MAX));
    let mut peers = PeerPermits::default();
    let warnings = Throttle::default();
    let graceful = GracefulShutdown::new();

    loop {
        let accepted = tokio::select! {
            accepted = accept(&listener.0, &permits) => accepted,
            () = shutdown.cancelled() => break,
        };
        let (stream, peer, permit) = match accepted {
            Ok(accepted) => accepted,
            Err(error) => {
                // The likely cause is a lack of file descriptors, so an immediate retry would fail as well.
                tracing::warn!(%error, "the server cannot accept a connection");
                tokio::time::sleep(ACCEPT_RETRY_DELAY).await;
                continue;
            }
        };

        let Some(peer_permit) = peers.try_acquire(peer) else {
            if let Some(more) = warnings.lets_through("peer") {
                tracing::warn!(%peer, more, "an address has too many connections; further ones are closed");
            }
            continue;
        };

        let shared_permits = Arc::clone(&permits);
        let idle = move || idle_timeout(shared_permits.available_permits());
        let limits = ClientLimits {
            head: HEADER_TIMEOUT,
            idle,
        };
        let connection = graceful.watch(serve_connection(stream, peer, router.clone(), limits));

        tokio::spawn(async move {
            // Errors of a connection are the client's: it disconnected, or does not use HTTP.
            let _ = connection.await;
            drop((permit, peer_permit));
        });
    }
    graceful
}

/// Returns the time for which an idle connection is kept while `free` further connections can be accepted.
fn idle_timeout(free: usize) -> Duration {
    if free < CONNECTIONS_MAX / 2 {
        IDLE_TIMEOUT_WHEN_CROWDED
    } else {
        IDLE_TIMEOUT
    }
}

/// Returns the future that serves HTTP/1.1 on one connection, within the client's time limits.
fn serve_connection<S: AsyncRead + AsyncWrite + Send + Unpin + 'static>(
    stream: S,
    peer: IpAddr,
    router: Router,
    limits: ClientLimits<impl Fn() -> Duration + Send + Unpin + 'static>,
) -> impl GracefulConnection<Error = hyper::Error> + Send {
    let requests = RequestState::default();
    let mut stream = TimeoutStream::new(ClientTimeout::new(stream, requests.clone(), limits));
    stream.set_write_timeout(Some(WRITE_TIMEOUT));

    let inner = TowerToHyperService::new(router);
    let service = service_fn(move |mut request: Request<Incoming>| {
        // The console reads the client's address (`console/src/router.rs`).
        request.extensions_mut().insert(peer);

        let served = requests.serve();
        let response = inner.call(request);
        async move {
            let response = response.await;
            drop(served);
            response
        }
    });

    // `ClientTimeout` enforces its limits only during reads, and hyper reads between requests only if it has a timeout
    // of its own. hyper therefore gets one, which is so long that the limits of `ClientTimeout` expire first.
    let head_timeout = IDLE_TIMEOUT + HEADER_TIMEOUT;
    let mut http = http1::Builder::new();
    http.timer(TokioTimer::new()).header_read_timeout(head_timeout);
    http.serve_connection(TokioIo::new(Box::pin(stream)), service)
}

async fn accept(
    listener: &TcpListener,
    permits: &Arc<Semaphore>,
) -> io::Result<(TcpStream, IpAddr, OwnedSemaphorePermit)> {
    let permit = Arc::clone(permits).acquire_owned().await.map_err(io::Error::other)?;
    let (stream, peer) = listener.accept().await?;
    stream.set_nodelay(true)?;
    Ok((stream, peer.ip(), permit))
}

/// Permits for connections, per address.
#[derive(Default)]
struct PeerPermits(HashMap<IpAddr, Arc<Semaphore>>);

impl PeerPermits {
    /// Returns `None` if the address has the maximum number of connections already.
    fn try_acquire(&mut self, peer: IpAddr) -> Option<OwnedSemaphorePermit> {
        // Addresses without connections are removed now and then, so that the map stays small.
        if self.0.len() >= 2 * CONNECTIONS_MAX {
            self.0
                .retain(|_, permits| permits.available_permits() < CONNECTIONS_PER_PEER_MAX);
        }

        let permits = self
            .0
            .entry(peer)
            .or_insert_with(|| Arc::new(Semaphore::new(CONNECTIONS_PER_PEER_MAX)));
        Arc::clone(permits).try_acquire_owned().ok()
    }
}

#[cfg(test)]
mod tests {
    use axum::routing::get;
    use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream};

    use super::*;

    const SHORT: Duration = Duration::from_millis(100);
    const LONG: Duration = Duration::from_hours(1);

    /// Returns the client's side of a connection with these limits.
    fn connect(head: Duration, idle: Duration) -> DuplexStream {
        let (client, server) = tokio::io::duplex(4096);
        // The handler takes longer than the client's limits, which must not apply while a request is served.
        let slow = async || {
            tokio::time::sleep(2 * SHORT).await;
            "done"
        };
        let router = Router::new().route("/", get(slow));
        let limits = ClientLimits {
            head,
            idle: move || idle,
        };
        tokio::spawn(serve_connection(server, IpAddr::from([127, 0, 0, 1]), router, limits));
        client
    }

    async fn request(client: &mut DuplexStream) {
        client.write_all(b"GET / HTTP/1.1\r\nHost: x\r\n\r\n").await.unwrap();
        let mut response = Vec::new();

        while !response.ends_with(b"done") {
            assert_ne!(
                client.read_buf(&mut response).await.unwrap(),
                0,
                "the connection is closed"
            );
        }
    }

    async fn wait_for_close(client: &mut DuplexStream) {
        let _ = client.read_to_end(&mut Vec::new()).await;
    }

    #[tokio::test]
    async fn header_timeout_closes_slow_connections_but_not_idle_ones() {
        let mut idle = connect(SHORT, LONG);
        request(&mut idle).await;

        let mut slow = connect(SHORT, LONG);
        request(&mut slow).await;
        slow.write_all(b"GET / HT").await.unwrap();

        let mut silent = connect(SHORT, LONG);

        wait_for_close(&mut silent).await;
        wait_for_close(&mut slow).await;
        request(&mut idle).await;
    }

    #[tokio::test]
    async fn idle_timeout_closes_the_connection() {
        let mut idle = connect(LONG, SHORT);
        request(&mut idle).await;
        wait_for_close(&mut idle).await;
    }

    #[test]
    fn idle_timeout_exceeds_a_minute_unless_the_server_is_crowded() {
        assert!(idle_timeout(CONNECTIONS_MAX / 2) > Duration::from_mins(1));
        assert_eq!(idle_timeout(CONNECTIONS_MAX / 2 - 1), IDLE_TIMEOUT_WHEN_CROWDED);
    }

    #[test]
    fn unused_addresses_are_evicted_when_the_map_is_full() {
        let peer = |number: usize| IpAddr::from([127, 0, (number / 256) as u8, number as u8]);
        let mut peers = PeerPermits::default();
        let _open = peers.try_acquire(peer(0)).unwrap();

        for number in 1..2 * CONNECTIONS_MAX {
            drop(peers.try_acquire(peer(number)));
        }
        assert_eq!(
            peers.0.len(),
            2 * CONNECTIONS_MAX,
            "the map is not searched for each connection"
        );

        drop(peers.try_acquire(peer(1)));
        assert_eq!(peers.0.len(), 2);
        assert!(peers.0.contains_key(&peer(0)));
    }
}
