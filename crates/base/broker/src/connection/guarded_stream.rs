//! A connection whose incoming bytes pass through [`FrameGuard`].

use std::io;
use std::net::SocketAddr;
use std::os::fd::{AsFd, AsRawFd};
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::{Duration, Instant};

use async_rs::traits::Reactor;
use async_rs::util::RuntimeParts;
use async_rs::{Runtime, Tokio};
use futures_util::Stream;
use futures_util::io::{AsyncRead, AsyncWrite};
use lapin::tcp::AsyncTcpStream;
use lapin::uri::{AMQPScheme, AMQPUri};

use super::frame_guard::FrameGuard;
use super::tls::Tls;

/// The runtime that the AMQP library needs for a guarded connection.
pub(crate) type GuardedRuntime = Runtime<RuntimeParts<Tokio, GuardedReactor>>;

/// Tokio's reactor, with [`GuardedStream`] as the type of connections. It exists because the AMQP library takes the
/// type of its stream from the reactor. All methods delegate to Tokio.
#[derive(Debug, Clone)]
pub(crate) struct GuardedReactor(Tokio);

/// A stream with or without TLS.
trait Duplex: AsyncRead + AsyncWrite + Send + Unpin {}

impl<S: AsyncRead + AsyncWrite + Send + Unpin> Duplex for S {}

/// A stream that passes written bytes on as they are, and read bytes through the guard.
pub(crate) struct GuardedStream {
    inner: Box<dyn Duplex>,
    guard: FrameGuard,
    /// Buffer for the bytes from the socket, before they pass through the guard.
    input: Vec<u8>,
    /// Output of the guard.
    output: Vec<u8>,
    /// Number of bytes of `output` that the library has read.
    consumed: usize,
}

/// Maximum number of bytes per read.
const READ_BYTES: usize = 64 * 1024;

/// Returns the runtime, based on the caller's Tokio runtime.
pub(crate) fn guarded_runtime() -> GuardedRuntime {
    let tokio = Tokio::current();
    Runtime::new(RuntimeParts::new(tokio.clone(), GuardedReactor(tokio)))
}

/// Connects, with TLS for `amqps://`.
pub(crate) async fn connect(uri: &AMQPUri, tls: &Tls, guard: FrameGuard) -> io::Result<AsyncTcpStream<GuardedStream>> {
    let runtime = Runtime::tokio_current();
    let host = uri.authority.host.clone();
    let port = uri.authority.port;
    let plain = runtime
        .tcp_connect(runtime.to_socket_addrs((host.clone(), port)))
        .await?;

    let inner: Box<dyn Duplex> = match uri.scheme {
        AMQPScheme::AMQP => Box::new(plain),
        AMQPScheme::AMQPS => Box::new(tls.secure(&host, plain).await?),
    };

    // The stream is `Plain` for the library even with TLS, because the guard needs the decrypted bytes, so TLS lies
    // below it.
    Ok(AsyncTcpStream::Plain(GuardedStream::new(inner, guard)))
}

impl GuardedStream {
    fn new(inner: Box<dyn Duplex>, guard: FrameGuard) -> Self {
        Self {
            inner,
            guard,
            input: vec![0; READ_BYTES],
            output: Vec::new(),
            consumed: 0,
        }
    }
}

impl AsyncRead for GuardedStream {
    fn poll_read(self: Pin<&mut Self>, context: &mut Context<'_>, buffer: &mut [u8]) -> Poll<io::Result<usize>> {
        let this = self.get_mut();

        // The guard outputs nothing while a frame is incomplete, so the socket may have to be read several times.
        while this.consumed == this.output.len() {
            this.output.clear();
            this.consumed = 0;

            let count = ready!(Pin::new(&mut this.inner).poll_read(context, &mut this.input))?;
            if count == 0 {
                return Poll::Ready(Ok(0));
            }
            this.guard.filter(&this.input[..count], &mut this.output);
        }

        let unread = &this.output[this.consumed..];
        let count = unread.len().min(buffer.len());
        buffer[..count].copy_from_slice(&unread[..count]);
        this.consumed += count;

        Poll::Ready(Ok(count))
    }
}

impl AsyncWrite for GuardedStream {
    fn poll_write(self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.get_mut().inner).poll_write(context, bytes)
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        parts: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.get_mut().inner).poll_write_vectored(context, parts)
    }

    fn poll_flush(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().inner).poll_flush(context)
    }

    fn poll_close(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().inner).poll_close(context)
    }
}

impl Reactor for GuardedReactor {
    type TcpStream = GuardedStream;
    type Sleep = <Tokio as Reactor>::Sleep;

    fn register<H: io::Read + io::Write + AsFd + AsRawFd + Send + 'static>(
        &self,
        socket: H,
    ) -> io::Result<impl AsyncRead + AsyncWrite + Send + Unpin + 'static> {
        self.0.register(socket)
    }

    fn sleep(&self, duration: Duration) -> Self::Sleep {
        self.0.sleep(duration)
    }

    fn interval(&self, duration: Duration) -> impl Stream<Item = Instant> + Send + 'static {
        self.0.interval(duration)
    }

    fn tcp_connect_addr(
        &self,
        address: SocketAddr,
    ) -> impl Future<Output = io::Result<GuardedStream>> + Send + 'static {
        let connecting = self.0.tcp_connect_addr(address);
        async move { Ok(GuardedStream::new(Box::new(connecting.await?), FrameGuard::new(0))) }
    }
}
