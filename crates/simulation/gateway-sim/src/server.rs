//! HTTP server of the simulator, which accepts connections with and without TLS on one port and routes their requests.

use std::convert::Infallible;
use std::sync::Arc;

use http::{Request, Response};
use http_body_util::combinators::UnsyncBoxBody;
use http_body_util::{BodyExt, Limited, StreamBody};
use hyper::body::{Bytes, Frame, Incoming};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use percent_encoding::percent_decode_str;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::TlsAcceptor;

use crate::merchants::Merchants;
use crate::message::{Connection, Reply, SimRequest};
use crate::{alipay, control, service, stripe, tls, wechat};

/// Maximum size of a request in bytes.
const REQUEST_BYTES_MAX: usize = 64 * 1024;

/// Serves connections until the task is aborted.
pub(crate) async fn serve(listener: TcpListener, acceptor: TlsAcceptor, merchants: Arc<Merchants>) {
    // The set closes all connections when the simulator is dropped.
    let mut connections = tokio::task::JoinSet::new();

    loop {
        tokio::select! {
            accepted = listener.accept() => {
                let Ok((stream, _)) = accepted else { continue };
                connections.spawn(accept_connection(stream, acceptor.clone(), Arc::clone(&merchants)));
            }
            Some(_) = connections.join_next() => {}
        }
    }
}

async fn accept_connection(stream: TcpStream, acceptor: TlsAcceptor, merchants: Arc<Merchants>) {
    let _ = stream.set_nodelay(true);

    if !tls::starts_with_handshake(&stream).await {
        serve_http(stream, Connection::default(), merchants).await;
    } else if let Ok(stream) = acceptor.accept(stream).await {
        let (_, session) = stream.get_ref();
        let connection = Connection {
            is_tls: true,
            has_client_certificate: session.peer_certificates().is_some(),
        };
        serve_http(stream, connection, merchants).await;
    }
}

async fn serve_http(stream: impl AsyncRead + AsyncWrite + Unpin, connection: Connection, merchants: Arc<Merchants>) {
    let service = service_fn(move |request| handle(request, connection, Arc::clone(&merchants)));
    let _ = http1::Builder::new()
        .serve_connection(TokioIo::new(stream), service)
        .await;
}

/// Handles a request. An error makes hyper close the connection without a response.
async fn handle(
    request: Request<Incoming>,
    connection: Connection,
    merchants: Arc<Merchants>,
) -> Result<Response<UnsyncBoxBody<Bytes, Infallible>>, std::io::Error> {
    let connection_reset = || std::io::Error::from(std::io::ErrorKind::ConnectionReset);

    let (parts, body) = request.into_parts();
    let body = Limited::new(body, REQUEST_BYTES_MAX)
        .collect()
        .await
        .map_err(|_| connection_reset())?
        .to_bytes()
        .to_vec();
    let request = SimRequest {
        method: parts.method,
        uri: parts.uri,
        headers: parts.headers,
        body,
        connection,
    };

    let path: Vec<String> = request
        .uri
        .path()
        .trim_matches('/')
        .split('/')
        .map(|segment| percent_decode_str(segment).decode_utf8_lossy().into_owned())
        .collect();
    let path: Vec<&str> = path.iter().map(String::as_str).collect();
    let (state, path) = merchants.select(&request, &path);

    let reply = match path.as_slice() {
        ["sim", rest @ ..] => Some(control::handle(&state, &request, rest).await),
        ["hooks"] => Some(state.hooks.handle(&request)),
        ["alipay", "gateway.do"] => state.track_call(alipay::handle(&state, &request)).await,
        ["alipay", "downloadBillFile.resource"] => Some(state.downloads.reply(&request.parameter("token"))),
        ["v1", rest @ ..] => state.track_call(stripe::handle(&state, &request, rest)).await,
        ["service", rest @ ..] => state.track_call(service::handle(&state, &request, rest)).await,
        rest @ ["pay" | "secapi", ..] => state.track_call(wechat::v2::handle(&state, &request, rest)).await,
        rest => state.track_call(wechat::v3::handle(&state, &request, rest)).await,
    };

    let reply = reply.ok_or_else(connection_reset)?;
    let mut response = Response::builder().status(reply.status);
    for (name, value) in &reply.headers {
        response = response.header(*name, value);
    }
    response.body(response_body(reply)).map_err(|_| connection_reset())
}

/// Returns the body of a reply, which is sent one byte at a time if the reply has `drip`.
fn response_body(reply: Reply) -> UnsyncBoxBody<Bytes, Infallible> {
    let Some(pause) = reply.drip else {
        return http_body_util::Full::new(Bytes::from(reply.body)).boxed_unsync();
    };

    let bytes = futures_util::stream::unfold(reply.body.into_iter(), move |mut bytes| async move {
        tokio::time::sleep(pause).await;
        let byte = bytes.next()?;
        Some((Ok(Frame::data(Bytes::from(vec![byte]))), bytes))
    });
    StreamBody::new(bytes).boxed_unsync()
}
