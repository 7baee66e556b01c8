use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use url::Url;

/// A TCP proxy that injects network faults between a client and a server.
pub struct Proxy {
    address: SocketAddr,
    shared: Arc<Shared>,
}

#[derive(Default)]
struct Shared {
    /// The server's `host:port`.
    target: Mutex<String>,
    /// Latency that is added in each direction.
    delay_ms: AtomicU64,
    /// Whether new connections are closed immediately.
    is_refusing: Mutex<bool>,
    /// Number of open connections at which new ones are closed immediately.
    connections_max: Mutex<Option<usize>>,
    /// Controls the mode of each connection.
    connections: Mutex<Vec<watch::Sender<Mode>>>,
}

/// The state of one connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Mode {
    Pass,
    /// Only data from the server is forwarded.
    BlockRequests,
    /// Nothing is forwarded, but the connection stays open.
    Frozen,
    /// The connection is closed.
    Cut,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Direction {
    ToServer,
    ToClient,
}

impl Mode {
    fn blocks(self, direction: Direction) -> bool {
        match self {
            Self::Frozen => true,
            Self::BlockRequests => direction == Direction::ToServer,
            Self::Pass | Self::Cut => false,
        }
    }
}

impl Proxy {
    /// Starts a proxy on 127.0.0.1 for the server at `target`.
    pub async fn to(target: &str) -> Self {
        Self::bind("127.0.0.1", target).await
    }

    /// Starts a proxy for the server in `url`, and rewrites `url` to point to the proxy.
    ///
    /// # Panics
    /// If the URL names no host and port.
    pub async fn intercept(url: &mut String) -> Self {
        let mut parsed: Url = url.parse().expect("a URL");
        let host = parsed.host_str().expect("a host");
        let port = parsed.port().expect("a port");
        let proxy = Self::to(&format!("{host}:{port}")).await;

        parsed.set_host(Some("127.0.0.1")).expect("a host");
        parsed.set_port(Some(proxy.port())).expect("a port");
        *url = parsed.to_string();
        proxy
    }

    /// Starts a proxy on a free port of this local address, for the server at `target`.
    ///
    /// # Panics
    /// If the machine does not have the address.
    pub async fn bind(address: &str, target: &str) -> Self {
        let listener = TcpListener::bind((address, 0)).await.expect("a free port");
        let address = listener.local_addr().expect("an address");

        let shared = Arc::new(Shared {
            target: Mutex::new(target.to_owned()),
            ..Shared::default()
        });
        tokio::spawn(accept(listener, Arc::clone(&shared)));
        Self { address, shared }
    }

    /// Returns the port that the proxy listens on.
    #[must_use]
    pub fn port(&self) -> u16 {
        self.address.port()
    }

    /// Sends new connections to another server.
    pub fn set_target(&self, target: &str) {
        target.clone_into(&mut self.shared.target.lock());
    }

    /// Accepts new connections again after [`Self::cut`].
    pub fn restore(&self) {
        self.shared.set_refusing(false);
    }

    /// Refuses new connections while this many are open.
    pub fn limit_connections(&self, count: usize) {
        *self.shared.connections_max.lock() = Some(count);
    }

    /// Adds this latency in each direction.
    pub fn delay(&self, delay: Duration) {
        self.shared
            .delay_ms
            .store(u64::try_from(delay.as_millis()).unwrap_or(u64::MAX), Ordering::Relaxed);
    }

    /// Stops forwarding from client to server on the existing connections.
    pub fn block_requests(&self) {
        self.shared.set_all(Mode::BlockRequests);
    }

    /// Stops all forwarding on the existing connections, without closing them. New connections work.
    pub fn freeze(&self) {
        self.shared.set_all(Mode::Frozen);
    }

    /// Closes all connections and refuses new ones.
    pub fn cut(&self) {
        self.shared.set_refusing(true);
        self.shared.set_all(Mode::Cut);
    }
}

impl Shared {
    fn set_refusing(&self, is_refusing: bool) {
        *self.is_refusing.lock() = is_refusing;
    }

    fn set_all(&self, mode: Mode) {
        for connection in self.connections.lock().iter() {
            connection.send_replace(mode);
        }
    }

    /// Registers a new connection and returns the receiver of its mode, or `None` if it is refused.
    fn admit(&self) -> Option<watch::Receiver<Mode>> {
        // The lock is held until the connection is registered, so that a concurrent cut cannot miss it.
        let is_refusing = self.is_refusing.lock();
        if *is_refusing {
            return None;
        }

        let mut connections = self.connections.lock();
        connections.retain(|mode| !mode.is_closed());
        if self.connections_max.lock().is_some_and(|max| connections.len() >= max) {
            return None;
        }

        let (mode, receiver) = watch::channel(Mode::Pass);
        connections.push(mode);
        Some(receiver)
    }
}

async fn accept(listener: TcpListener, shared: Arc<Shared>) {
    while let Ok((client, _)) = listener.accept().await {
        let Some(mode) = shared.admit() else { continue };
        let target = shared.target.lock().clone();
        let Ok(server) = TcpStream::connect(target).await else {
            continue;
        };

        let (client_read, client_write) = client.into_split();
        let (server_read, server_write) = server.into_split();
        tokio::spawn(forward(
            client_read,
            server_write,
            mode.clone(),
            Direction::ToServer,
            Arc::clone(&shared),
        ));
        tokio::spawn(forward(
            server_read,
            client_write,
            mode,
            Direction::ToClient,
            Arc::clone(&shared),
        ));
    }
}

/// Copies one direction of a connection, as far as its mode allows.
async fn forward(
    mut from: OwnedReadHalf,
    mut to: OwnedWriteHalf,
    mut mode: watch::Receiver<Mode>,
    direction: Direction,
    shared: Arc<Shared>,
) {
    let mut cut = mode.clone();
    let copy = async {
        let mut buffer = vec![0; 64 * 1024];
        while let Ok(read @ 1..) = from.read(&mut buffer).await {
            let delay_ms = shared.delay_ms.load(Ordering::Relaxed);
            if delay_ms > 0 {
                tokio::time::sleep(Duration::from_millis(delay_ms)).await;
            }

            let unblocked = mode.wait_for(|mode| !mode.blocks(direction)).await.map(|mode| *mode);
            // Blocked data is lost when the connection is cut.
            if matches!(unblocked, Err(_) | Ok(Mode::Cut)) {
                break;
            }
            if to.write_all(&buffer[..read]).await.is_err() {
                break;
            }
        }

        // A frozen connection does not propagate a close either.
        let _ = mode.wait_for(|mode| *mode != Mode::Frozen).await;
    };

    tokio::select! {
        () = copy => {}
        _ = cut.wait_for(|mode| *mode == Mode::Cut) => {}
    }
}
