use std::fmt::Display;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinHandle;

/// A minimal HTTP server that records requests, such as webhook deliveries. It works on raw TCP so that it can
/// misbehave.
pub struct Receiver {
    address: SocketAddr,
    state: Arc<Mutex<State>>,
    task: JoinHandle<()>,
}

/// A recorded request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Received {
    /// Path and query.
    pub target: String,
    /// Names, in lower case, and values.
    pub headers: Vec<(String, String)>,
    /// The raw body.
    pub body: Vec<u8>,
}

/// The response to a request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Reply {
    /// A status and headers with an empty body, sent after a delay.
    Status(u16, Vec<(&'static str, String)>, Duration),
    /// A status, headers and a body.
    Body(u16, Vec<(String, String)>, Vec<u8>),
    /// The connection is closed without a response.
    Disconnect,
    /// Status 200 with a body that never ends.
    EndlessBody,
}

type Handler = Box<dyn Fn(&Received) -> Reply + Send>;

struct State {
    received: Vec<Received>,
    connections: usize,
    in_flight: usize,
    in_flight_max: usize,
    handler: Handler,
}

impl Receiver {
    /// Starts a server that responds to every request with 204.
    ///
    /// # Panics
    /// If no port is free.
    pub async fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let address = listener.local_addr().expect("an address");
        let handler: Handler = Box::new(|_| Reply::status(204));
        let state = State {
            received: Vec::new(),
            connections: 0,
            in_flight: 0,
            in_flight_max: 0,
            handler,
        };
        let state = Arc::new(Mutex::new(state));

        let shared = Arc::clone(&state);
        let task = tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                shared.lock().connections += 1;
                tokio::spawn(serve(stream, Arc::clone(&shared)));
            }
        });

        Self { address, state, task }
    }

    /// Returns a webhook URL on this server, which includes a query string.
    #[must_use]
    pub fn url(&self) -> String {
        self.url_of("/hooks?key=of-the-shop")
    }

    /// Returns the URL of a path.
    #[must_use]
    pub fn url_of(&self, path: &str) -> String {
        format!("http://{}{path}", self.address)
    }

    /// Sets the handler for all further requests.
    pub fn respond_with(&self, handler: impl Fn(&Received) -> Reply + Send + 'static) {
        self.state.lock().handler = Box::new(handler);
    }

    /// Returns all requests so far.
    #[must_use]
    pub fn received(&self) -> Vec<Received> {
        self.state.lock().received.clone()
    }

    /// Returns the number of connections that were accepted.
    #[must_use]
    pub fn connection_count(&self) -> usize {
        self.state.lock().connections
    }

    /// Returns the highest number of concurrent requests.
    #[must_use]
    pub fn concurrent_requests_max(&self) -> usize {
        self.state.lock().in_flight_max
    }
}

impl Drop for Receiver {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl Reply {
    /// Returns an immediate, empty response with this status.
    #[must_use]
    pub fn status(status: u16) -> Self {
        Self::Status(status, Vec::new(), Duration::ZERO)
    }
}

impl Received {
    /// Returns the value of a header, or an empty string if it is missing.
    #[must_use]
    pub fn header(&self, name: &str) -> &str {
        self.headers
            .iter()
            .find(|(key, _)| key == name)
            .map_or("", |(_, value)| value)
    }

    /// Parses the body as a JSON event.
    ///
    /// # Panics
    /// If the body is not JSON.
    #[must_use]
    pub fn event(&self) -> serde_json::Value {
        serde_json::from_slice(&self.body).expect("an event")
    }
}

async fn serve(mut stream: TcpStream, state: Arc<Mutex<State>>) {
    let mut buffer = Vec::new();
    while let Some(received) = read_request(&mut stream, &mut buffer).await {
        let reply = {
            let mut state = state.lock();
            state.in_flight += 1;
            state.in_flight_max = state.in_flight_max.max(state.in_flight);
            let reply = (state.handler)(&received);
            state.received.push(received);
            reply
        };

        let keep_alive = write_reply(&mut stream, reply).await;
        state.lock().in_flight -= 1;
        if !keep_alive {
            return;
        }
    }
}

/// Returns true if the connection can serve another request.
pub(crate) async fn write_reply(stream: &mut TcpStream, reply: Reply) -> bool {
    match reply {
        Reply::Disconnect => false,
        Reply::Status(status, headers, delay) => {
            tokio::time::sleep(delay).await;
            let head = response_head(status, &headers, 0);
            stream.write_all(head.as_bytes()).await.is_ok()
        }
        Reply::Body(status, headers, body) => {
            let head = response_head(status, &headers, body.len());
            stream.write_all(&[head.into_bytes(), body].concat()).await.is_ok()
        }
        Reply::EndlessBody => {
            let head = "HTTP/1.1 200 OK\r\ncontent-length: 1073741824\r\n\r\n";
            if stream.write_all(head.as_bytes()).await.is_err() {
                return false;
            }

            while stream.write_all(&[b'x'; 64 * 1024]).await.is_ok() {}
            false
        }
    }
}

fn response_head(status: u16, headers: &[(impl Display, String)], content_length: usize) -> String {
    let headers: String = headers
        .iter()
        .map(|(name, value)| format!("{name}: {value}\r\n"))
        .collect();

    format!("HTTP/1.1 {status} X\r\ncontent-length: {content_length}\r\n{headers}\r\n")
}

/// Reads the next request, or `None` if the connection closes. `buffer` carries surplus bytes over to the next call.
pub async fn read_request(stream: &mut TcpStream, buffer: &mut Vec<u8>) -> Option<Received> {
    let body_start = loop {
        if let Some(position) = buffer.windows(4).position(|window| window == b"\r\n\r\n") {
            break position + 4;
        }
        if stream.read_buf(buffer).await.ok()? == 0 {
            return None;
        }
    };

    let head = String::from_utf8_lossy(&buffer[..body_start]).into_owned();
    let headers: Vec<(String, String)> = head
        .lines()
        .skip(1)
        .filter_map(|line| line.split_once(':'))
        .map(|(name, value)| (name.to_ascii_lowercase(), value.trim().to_owned()))
        .collect();

    let length: usize = headers
        .iter()
        .find(|(name, _)| name == "content-length")
        .and_then(|(_, value)| value.parse().ok())
        .unwrap_or(0);
    while buffer.len() < body_start + length {
        if stream.read_buf(buffer).await.ok()? == 0 {
            return None;
        }
    }

    let body = buffer[body_start..body_start + length].to_vec();
    buffer.drain(..body_start + length);
    Some(Received {
        target: head.split(' ').nth(1)?.to_owned(),
        headers,
        body,
    })
}
