//! Limits for the time that a client may take between requests and for a request's head. hyper has one limit for both,
//! but they must differ: load balancers keep idle connections for a minute, whereas a client that sends a head slowly
//! must not occupy a connection for so long. `server.rs` wraps each connection in a `ClientTimeout`.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll};
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::{Instant, Sleep, sleep};

/// Connection whose reads fail with `TimedOut` if the client takes too long. It waits for a head (`Wait::Head`), serves
/// the request (`Wait::Nothing`), waits for the next request (`Wait::Request`), and then for that request's head.
pub(crate) struct ClientTimeout<S, F> {
    stream: S,
    requests: RequestState,
    limits: ClientLimits<F>,
    wait: Wait,
    timer: Pin<Box<Sleep>>,
}

/// Maximum times that a client may take.
pub(crate) struct ClientLimits<F> {
    /// Time for sending the head of a request. It counts from the first byte, or, for the first request, from the
    /// opening of the connection.
    pub(crate) head: Duration,
    /// Function that returns how long the connection may stay idle between two requests. It is called each time,
    /// because the limit depends on the number of open connections.
    pub(crate) idle: F,
}

/// Flag that is set while a request is being served. A connection's service and its [`ClientTimeout`] share it.
#[derive(Clone, Default)]
pub(crate) struct RequestState {
    is_serving: Arc<AtomicBool>,
}

/// Marks a request as being served until it is dropped.
pub(crate) struct ServedRequest(RequestState);

/// The event for which the server waits, and whose time the timer limits.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Wait {
    /// Nothing: a request is being served.
    Nothing,
    /// The first byte of the next request.
    Request,
    /// The end of a request's head.
    Head,
}

impl RequestState {
    /// Marks a request as being served until the returned value is dropped.
    pub(crate) fn serve(&self) -> ServedRequest {
        self.is_serving.store(true, Ordering::Relaxed);
        ServedRequest(self.clone())
    }
}

impl Drop for ServedRequest {
    fn drop(&mut self) {
        self.0.is_serving.store(false, Ordering::Relaxed);
    }
}

impl<S, F> ClientTimeout<S, F> {
    pub(crate) fn new(stream: S, requests: RequestState, limits: ClientLimits<F>) -> Self {
        let timer = Box::pin(sleep(limits.head));
        Self {
            stream,
            requests,
            limits,
            wait: Wait::Head,
            timer,
        }
    }

    fn start_timer(&mut self, wait: Wait, timeout: Duration) {
        self.wait = wait;
        self.timer.as_mut().reset(Instant::now() + timeout);
    }
}

impl<S: AsyncRead + Unpin, F: Fn() -> Duration + Unpin> AsyncRead for ClientTimeout<S, F> {
    fn poll_read(self: Pin<&mut Self>, context: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        let read = Pin::new(&mut this.stream).poll_read(context, buffer);

        if this.requests.is_serving.load(Ordering::Relaxed) {
            this.wait = Wait::Nothing;
            return read;
        }

        // The first bytes of a request start the timer for its head. Further bytes do not restart it.
        if read.is_ready() {
            if this.wait != Wait::Head {
                this.start_timer(Wait::Head, this.limits.head);
            }
            return read;
        }

        // No bytes have arrived. If the last request has just ended, the idle time starts.
        if this.wait == Wait::Nothing {
            let timeout = (this.limits.idle)();
            this.start_timer(Wait::Request, timeout);
        }

        this.timer
            .as_mut()
            .poll(context)
            .map(|()| Err(io::ErrorKind::TimedOut.into()))
    }
}

impl<S: AsyncWrite + Unpin, F: Unpin> AsyncWrite for ClientTimeout<S, F> {
    fn poll_write(self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        let this = self.get_mut();
        // The time between two requests starts when the response is written.
        this.wait = Wait::Nothing;
        Pin::new(&mut this.stream).poll_write(context, bytes)
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        parts: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let this = self.get_mut();
        this.wait = Wait::Nothing;
        Pin::new(&mut this.stream).poll_write_vectored(context, parts)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().stream).poll_flush(context)
    }

    fn poll_shutdown(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().stream).poll_shutdown(context)
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    use super::*;

    #[tokio::test]
    async fn more_header_bytes_do_not_restart_the_timeout() {
        let (mut client, server) = tokio::io::duplex(64);
        let limits = ClientLimits {
            head: Duration::from_hours(1),
            idle: || Duration::from_hours(2),
        };
        let mut server = ClientTimeout::new(server, RequestState::default(), limits);
        let deadline = server.timer.deadline();

        for byte in *b"GET" {
            client.write_u8(byte).await.unwrap();
            assert_eq!(server.read_u8().await.unwrap(), byte);
        }

        assert_eq!(server.timer.deadline(), deadline);
    }
}
