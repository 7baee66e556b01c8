use std::convert::Infallible;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use http::{HeaderMap, Request, Response};
use http_body_util::combinators::UnsyncBoxBody;
use http_body_util::{BodyExt, Limited, StreamBody};
use hyper::body::{Bytes, Frame, Incoming};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use percent_encoding::percent_decode_str;
use serde_json::Value;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc::UnboundedReceiver;
use tokio::task::JoinHandle;

use crate::message::{Reply, SimRequest};
use crate::shared::{Shared, Statistics};
use crate::{
    ALIPAY_APP_ID, API_V3_KEY, APPID, HookCounts, Keys, Ledger, MCHID, MERCHANT_SERIAL, Mishap, SERVICE_KEY, Signer,
    alipay, control, service, wechat,
};

/// Simulated gateway, which serves on 127.0.0.1 until it is dropped.
pub struct Simulator {
    address: SocketAddr,
    shared: Arc<Shared>,
    task: JoinHandle<()>,
}

/// Maximum size of a request in bytes.
const REQUEST_BYTES_MAX: usize = 64 * 1024;

impl Simulator {
    /// Starts serving on this port of 127.0.0.1; 0 chooses a free one.
    pub async fn start(port: u16, keys: Keys) -> anyhow::Result<Self> {
        let shared = Arc::new(Shared::new(keys)?);
        let listener = TcpListener::bind(("127.0.0.1", port)).await.with_context(|| format!("port {port}"))?;
        let address = listener.local_addr()?;
        let task = tokio::spawn(serve(listener, Arc::clone(&shared)));
        Ok(Self { address, shared, task })
    }

    /// Returns the URL of WeChat Pay's API.
    #[must_use]
    pub fn url(&self) -> String {
        format!("http://{}", self.address)
    }

    /// Returns the URL of the signed HTTP contract.
    #[must_use]
    pub fn service_url(&self) -> String {
        format!("http://{}/service", self.address)
    }

    /// Returns the URL of Alipay's gateway.
    #[must_use]
    pub fn alipay_url(&self) -> String {
        format!("http://{}/alipay/gateway.do", self.address)
    }

    /// Returns the settings with which `overdue` uses the gateways: names and values of environment variables.
    #[must_use]
    pub fn settings(&self) -> Vec<(&'static str, String)> {
        let keys = self.keys();
        let file = |path: PathBuf| path.display().to_string();
        vec![
            ("OVERDUE_WECHAT_BASE_URL", self.url()),
            ("OVERDUE_WECHAT_MCHID", MCHID.to_owned()),
            ("OVERDUE_WECHAT_APPID", APPID.to_owned()),
            ("OVERDUE_WECHAT_SERIAL_NO", MERCHANT_SERIAL.to_owned()),
            ("OVERDUE_WECHAT_PRIVATE_KEY_FILE", file(keys.merchant_key_file())),
            ("OVERDUE_WECHAT_API_V3_KEY", API_V3_KEY.to_owned()),
            ("OVERDUE_WECHAT_CERTIFICATE_FILES", file(keys.certificate_file(Signer::Certificate1))),
            ("OVERDUE_WECHAT_MIN_CLOSE_AGE", "0s".to_owned()),
            ("OVERDUE_ALIPAY_APP_ID", ALIPAY_APP_ID.to_owned()),
            ("OVERDUE_ALIPAY_PRIVATE_KEY_FILE", file(keys.merchant_key_file())),
            ("OVERDUE_ALIPAY_PUBLIC_KEY_FILE", file(keys.public_key_file(Signer::PublicKey))),
            ("OVERDUE_ALIPAY_BASE_URL", self.alipay_url()),
            ("OVERDUE_HTTP_GATEWAY_URL", self.service_url()),
            ("OVERDUE_HTTP_GATEWAY_KEY_ID", SERVICE_KEY.0.to_owned()),
            ("OVERDUE_HTTP_GATEWAY_SECRET", SERVICE_KEY.1.to_owned()),
        ]
    }

    /// Returns the ledger, which has the true state of trades and refunds.
    #[must_use]
    pub fn ledger(&self) -> &Ledger {
        &self.shared.ledger
    }

    /// Returns the keys.
    #[must_use]
    pub fn keys(&self) -> &Keys {
        &self.shared.keys
    }

    /// Returns the number of webhooks that `/hooks` has received.
    #[must_use]
    pub fn hooks(&self) -> HookCounts {
        self.shared.hooks.counts()
    }

    /// Returns the events that `/hooks` accepts from now on, each once.
    #[must_use]
    pub fn events(&self) -> UnboundedReceiver<Value> {
        self.shared.hooks.events()
    }

    /// Signs all further responses and notifications of WeChat Pay with this key.
    pub fn sign_with(&self, signer: Signer) {
        self.shared.knobs().signer = signer;
    }

    /// Delays all further calls by this time.
    pub fn delay(&self, delay: Duration) {
        self.shared.knobs().delay = delay;
    }

    /// Applies a mishap to all further queries, closes and refunds. `None` ends that.
    pub fn outage(&self, mishap: Option<Mishap>) {
        self.shared.knobs().outage = mishap;
    }

    /// Returns statistics about the calls so far.
    #[must_use]
    pub fn statistics(&self) -> Statistics {
        self.shared.statistics()
    }

    /// Returns a notification of WeChat Pay about a trade in its current state: headers and body.
    #[must_use]
    pub fn notification(&self, trade_no: &str) -> (HeaderMap, Vec<u8>) {
        wechat::notification(&self.shared, trade_no)
    }

    /// Returns a notification of Alipay about a trade in its current state: headers and body.
    #[must_use]
    pub fn alipay_notification(&self, trade_no: &str) -> (HeaderMap, Vec<u8>) {
        alipay::notification(&self.shared, trade_no, false)
    }

    /// Returns the same notification of Alipay in GBK, which Alipay uses for some merchants.
    #[must_use]
    pub fn alipay_notification_in_gbk(&self, trade_no: &str) -> (HeaderMap, Vec<u8>) {
        alipay::notification(&self.shared, trade_no, true)
    }

    /// Returns a notification of WeChat Pay about a refund in its current state: headers and body.
    #[must_use]
    pub fn refund_notification(&self, refund_no: &str) -> (HeaderMap, Vec<u8>) {
        wechat::refund_notification(&self.shared, refund_no)
    }

    /// Returns a notification of the signed HTTP contract about a trade in its current state: headers and body.
    #[must_use]
    pub fn service_notification(&self, trade_no: &str) -> (HeaderMap, Vec<u8>) {
        service::notification(&self.shared, trade_no)
    }
}

impl Drop for Simulator {
    fn drop(&mut self) {
        self.task.abort();
    }
}

async fn serve(listener: TcpListener, state: Arc<Shared>) {
    // The set closes all connections when the simulator is dropped.
    let mut connections = tokio::task::JoinSet::new();
    loop {
        tokio::select! {
            accepted = listener.accept() => {
                let Ok((stream, _)) = accepted else { continue };
                connections.spawn(connection(stream, Arc::clone(&state)));
            }
            Some(_) = connections.join_next() => {}
        }
    }
}

async fn connection(stream: TcpStream, state: Arc<Shared>) {
    let _ = stream.set_nodelay(true);
    let service = service_fn(move |request| answer(request, Arc::clone(&state)));
    let _ = http1::Builder::new().serve_connection(TokioIo::new(stream), service).await;
}

/// Handles a request. An error makes hyper close the connection without a response.
async fn answer(
    request: Request<Incoming>,
    state: Arc<Shared>,
) -> Result<Response<UnsyncBoxBody<Bytes, Infallible>>, std::io::Error> {
    let hung_up = || std::io::Error::from(std::io::ErrorKind::ConnectionReset);
    let (parts, body) = request.into_parts();
    let body = Limited::new(body, REQUEST_BYTES_MAX).collect().await.map_err(|_| hung_up())?.to_bytes().to_vec();
    let request = SimRequest { method: parts.method, uri: parts.uri, headers: parts.headers, body };
    let path: Vec<String> = request
        .uri
        .path()
        .trim_matches('/')
        .split('/')
        .map(|segment| percent_decode_str(segment).decode_utf8_lossy().into_owned())
        .collect();
    let path: Vec<&str> = path.iter().map(String::as_str).collect();
    let reply = match path.as_slice() {
        ["sim", rest @ ..] => Some(control::answer(&state, &request, rest)),
        ["hooks"] => Some(state.hooks.answer(&request)),
        ["alipay", "gateway.do"] => state.counted(alipay::answer(&state, &request)).await,
        ["service", rest @ ..] => state.counted(service::answer(&state, &request, rest)).await,
        rest => state.counted(wechat::answer(&state, &request, rest)).await,
    };
    let reply = reply.ok_or_else(hung_up)?;
    let mut response = Response::builder().status(reply.status);
    for (name, value) in &reply.headers {
        response = response.header(*name, value);
    }
    response.body(body_of(reply)).map_err(|_| hung_up())
}

fn body_of(reply: Reply) -> UnsyncBoxBody<Bytes, Infallible> {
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
