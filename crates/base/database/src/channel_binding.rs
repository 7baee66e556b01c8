//! Implementation of `channel_binding=require` for sqlx, which does not support it. Channel binding ties the login to
//! the TLS connection, which prevents man-in-the-middle attacks. URLs with `sslrootcert` take the same path, so that
//! only their CA is trusted.
//!
//! tokio-postgres logs in, and this module takes the TLS stream away from it. sqlx then connects to a Unix-domain
//! socket that accepts only this process. There this module plays the server's part of a successful login, and
//! afterwards copies all bytes between that socket and the TLS stream.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use futures_util::FutureExt;
use futures_util::future::{BoxFuture, try_join};
use parking_lot::Mutex;
use sqlx::postgres::{PgConnectOptions, PgSslMode};
use sqlx::{ConnectOptions as _, PgConnection};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, ReadBuf, copy, split};
use tokio::net::{TcpStream, UnixListener, UnixStream};
use tokio_postgres::tls::{ChannelBinding, MakeTlsConnect, TlsConnect, TlsStream};
use tokio_postgres::{Config, Error};
use tokio_postgres_rustls::MakeRustlsConnect;
use uuid::Uuid;

/// TLS stream that tokio-postgres and `log_in` both own, so that it stays open when the driver is dropped.
struct SharedStream<S>(Arc<Mutex<S>>);

/// TLS connector that stores a second reference to its stream in `captured`, because tokio-postgres does not give the
/// stream back.
struct CapturingConnector<C, S> {
    connector: C,
    captured: Arc<Mutex<Option<SharedStream<S>>>>,
}

type Tls = <MakeRustlsConnect as MakeTlsConnect<TcpStream>>::Stream;

/// Logs in with `config`, and hands the connection over to sqlx.
pub(crate) async fn connect(
    config: &Config,
    tls: &MakeRustlsConnect,
    host: &str,
    port: u16,
    options: PgConnectOptions,
) -> Result<PgConnection, BindingError> {
    let (server, version) = log_in(config, tls, host, port).await?;

    // A name that starts with a null byte is an abstract socket, so no writable directory is needed.
    let directory = format!("\0overdue-{}", Uuid::now_v7().simple());
    let listener = UnixListener::bind(format!("{directory}/.s.PGSQL.{port}"))?;
    let accepting = async {
        loop {
            let (mut driver, _) = listener.accept().await?;
            if driver.peer_cred()?.pid() == i32::try_from(std::process::id()).ok() {
                confirm_login(&mut driver, &version).await?;
                return Ok(driver);
            }
        }
    };

    let options = options.socket(directory).port(port).ssl_mode(PgSslMode::Disable);
    let connecting = async { options.connect().await.map_err(BindingError::from) };
    let (driver, connection) = try_join(accepting, connecting).await?;

    // Errors of the connection appear in the calls that use it.
    tokio::spawn(copy_both_ways(driver, server));
    Ok(connection)
}

/// Copies data in both directions until one side closes.
async fn copy_both_ways(driver: UnixStream, server: Tls) {
    let (mut from_driver, mut to_driver) = split(driver);
    let (mut from_server, mut to_server) = split(server);

    tokio::select! {
        _ = copy(&mut from_driver, &mut to_server) => {}
        _ = copy(&mut from_server, &mut to_driver) => {}
    }
}

/// Failure to connect with channel binding.
#[derive(Debug, thiserror::Error)]
pub(crate) enum BindingError {
    #[error(transparent)]
    Login(#[from] Error),
    #[error(transparent)]
    Socket(#[from] io::Error),
    #[error(transparent)]
    Sqlx(#[from] sqlx::Error),
}

/// Returns an idle connection after the login, and the version of the server.
async fn log_in(
    config: &Config,
    tls: &MakeRustlsConnect,
    host: &str,
    port: u16,
) -> Result<(Tls, String), BindingError> {
    let stream = TcpStream::connect((host, port)).await?;
    stream.set_nodelay(true)?;

    let Ok(connector) = MakeTlsConnect::<TcpStream>::make_tls_connect(&mut tls.clone(), host);
    let captured = Arc::new(Mutex::new(None));
    let capturing = CapturingConnector {
        connector,
        captured: Arc::clone(&captured),
    };
    let (client, connection) = config.connect_raw(stream, capturing).await?;
    let version = connection.parameter("server_version").unwrap_or_default().to_owned();

    // The connection's future is dropped without being polled, so that it never sends the `Terminate` message that
    // would end the session on the server.
    drop((client, connection));

    let stream = captured
        .lock()
        .take()
        .and_then(|SharedStream(stream)| Arc::into_inner(stream))
        .ok_or_else(|| io::Error::other("the connection has no TLS"))?;
    Ok((stream.into_inner(), version))
}

/// Sends the messages with which a server confirms a login to a driver that has just connected
/// (<https://www.postgresql.org/docs/current/protocol-flow.html#PROTOCOL-FLOW-START-UP>).
async fn confirm_login(driver: &mut UnixStream, version: &str) -> io::Result<()> {
    // The driver's start-up message is read and discarded. Its length includes the four bytes of the length itself.
    let length = driver.read_u32().await?.saturating_sub(4);
    let mut startup = driver.take(length.into());
    tokio::io::copy(&mut startup, &mut tokio::io::sink()).await?;

    let mut response = Vec::new();
    let parameter = [b"server_version\0", version.as_bytes(), b"\0"].concat();
    // The messages are `AuthenticationOk`, `ParameterStatus`, and `ReadyForQuery` with the status idle.
    for (kind, body) in [(b'R', &[0; 4][..]), (b'S', &parameter), (b'Z', b"I")] {
        response.push(kind);
        response.extend_from_slice(&u32::try_from(body.len() + 4).unwrap_or(u32::MAX).to_be_bytes());
        response.extend_from_slice(body);
    }

    driver.write_all(&response).await
}

impl<C> TlsConnect<TcpStream> for CapturingConnector<C, C::Stream>
where
    C: TlsConnect<TcpStream> + Send + 'static,
    C::Stream: Send + 'static,
    C::Future: Send,
{
    type Stream = SharedStream<C::Stream>;
    type Error = C::Error;
    type Future = BoxFuture<'static, Result<Self::Stream, C::Error>>;

    fn connect(self, stream: TcpStream) -> Self::Future {
        let connecting = self.connector.connect(stream);
        let connect = async move {
            let shared = Arc::new(Mutex::new(connecting.await?));
            *self.captured.lock() = Some(SharedStream(Arc::clone(&shared)));
            Ok(SharedStream(shared))
        };
        connect.boxed()
    }
}

impl<S: Unpin> SharedStream<S> {
    fn with<T>(&self, work: impl FnOnce(Pin<&mut S>) -> T) -> T {
        work(Pin::new(&mut *self.0.lock()))
    }
}

impl<S: TlsStream + Unpin> TlsStream for SharedStream<S> {
    fn channel_binding(&self) -> ChannelBinding {
        self.with(|stream| stream.channel_binding())
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for SharedStream<S> {
    fn poll_read(self: Pin<&mut Self>, context: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        self.with(|stream| stream.poll_read(context, buffer))
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for SharedStream<S> {
    fn poll_write(self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.with(|stream| stream.poll_write(context, bytes))
    }

    fn poll_flush(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.with(|stream| stream.poll_flush(context))
    }

    fn poll_shutdown(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.with(|stream| stream.poll_shutdown(context))
    }
}
