//! Delivery of notifications to a shop on this machine. Each is sent once, without retries.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, ensure};
use futures_util::StreamExt;
use http::uri::Scheme;
use http::{HeaderMap, Request, Uri};
use http_body_util::{BodyExt, Full, Limited};
use hyper::body::Bytes;
use hyper_util::rt::TokioIo;
use serde_json::{Value, json};
use tokio::net::TcpStream;
use tokio::sync::mpsc::UnboundedReceiver;

use crate::alipay::Encoding;
use crate::message::{Format, Notification, Subject};
use crate::shared::Shared;
use crate::stripe_entry::trade_no_of;
use crate::wechat::v2::SignType;
use crate::wechat::{v2, v3};
use crate::{alipay, service, stripe};

const TIMEOUT: Duration = Duration::from_secs(30);
const RESPONSE_BYTES_MAX: usize = 64 * 1024;

/// Sends the queued notifications concurrently.
pub(crate) async fn run(mut queue: UnboundedReceiver<Notification>, state: Arc<Shared>) {
    let notifications = futures_util::stream::poll_fn(|context| queue.poll_recv(context));

    // `send` records failures for `GET /sim/notifications`.
    notifications
        .for_each_concurrent(None, |notification| async {
            let _ = send(&state, notification).await;
        })
        .await;
}

/// Sends a notification and records the outcome. Returns the status and body of the shop's response.
pub(crate) async fn send(state: &Shared, notification: Notification) -> anyhow::Result<Value> {
    let outcome = tokio::time::timeout(TIMEOUT, post(state, &notification))
        .await
        .context("the shop did not respond")
        .flatten();

    let mut delivery = json!(notification);
    match &outcome {
        Ok(response) => delivery["response"] = response.clone(),
        Err(error) => delivery["error"] = json!(format!("{error:#}")),
    }
    state.deliveries.lock().push(delivery);

    outcome
}

async fn post(state: &Shared, notification: &Notification) -> anyhow::Result<Value> {
    let url: Uri = notification.recipient.url.parse().context("invalid URL")?;
    let addresses = loopback_addresses(&url).context("the URL must have http:// and a loopback address")?;

    let (headers, body) = encode(state, notification)?;
    let path = match url.query() {
        Some(query) => format!("{}?{query}", url.path()),
        None => url.path().to_owned(),
    };
    let host = url.authority().map_or("", |authority| authority.as_str());
    let mut request = Request::post(path)
        .header("host", host)
        .body(Full::new(Bytes::from(body)))?;
    request.headers_mut().extend(headers);

    let stream = TcpStream::connect(addresses.as_slice())
        .await
        .context("cannot connect to the shop")?;
    let (mut sender, connection) = hyper::client::conn::http1::handshake(TokioIo::new(stream)).await?;
    tokio::spawn(connection);

    let (head, body) = sender.send_request(request).await?.into_parts();
    let body = Limited::new(body, RESPONSE_BYTES_MAX)
        .collect()
        .await
        .map_err(anyhow::Error::from_boxed)?;

    Ok(json!({ "status": head.status.as_u16(), "body": String::from_utf8_lossy(&body.to_bytes()) }))
}

/// Returns the addresses of an HTTP URL on this machine. Names are not resolved, so that a shop that is tested with its
/// production `notify_url` sends nothing there.
fn loopback_addresses(url: &Uri) -> Option<Vec<SocketAddr>> {
    if url.scheme() != Some(&Scheme::HTTP) {
        return None;
    }

    let host = url.host()?;
    let port = url.port_u16().unwrap_or(80);

    if host == "localhost" {
        return Some(vec![
            (Ipv4Addr::LOCALHOST, port).into(),
            (Ipv6Addr::LOCALHOST, port).into(),
        ]);
    }

    let address: IpAddr = host.trim_matches(['[', ']']).parse().ok()?;
    address.is_loopback().then(|| vec![(address, port).into()])
}

fn encode(state: &Shared, notification: &Notification) -> anyhow::Result<(HeaderMap, Vec<u8>)> {
    let format = notification.recipient.format;

    match &notification.subject {
        Subject::Trade(trade_no) => {
            ensure!(
                state.ledger.trade(&trade_no_of(trade_no)).is_some(),
                "there is no such trade"
            );
            Ok(encode_trade(state, trade_no, format))
        }
        Subject::Refund(refund_no) => {
            // Gateways notify only of finished refunds, and the query finishes a refund in progress.
            let refund = state
                .ledger
                .query_refund(refund_no)
                .context("there is no such refund")?;
            Ok(match format {
                Format::WechatV2 | Format::WechatV2Hmac => v2::refund_notification(state, refund_no),
                Format::WechatV3 => v3::refund_notification(state, refund_no),
                Format::Stripe => stripe::events::refund_notification(state, refund_no),
                Format::Alipay | Format::Http => encode_trade(state, &refund.trade_no, format),
            })
        }
    }
}

fn encode_trade(state: &Shared, trade_no: &str, format: Format) -> (HeaderMap, Vec<u8>) {
    match format {
        Format::WechatV2 => v2::notification(state, trade_no, SignType::Md5),
        Format::WechatV2Hmac => v2::notification(state, trade_no, SignType::HmacSha256),
        Format::WechatV3 => v3::notification(state, trade_no),
        Format::Alipay => alipay::notification(state, trade_no, Encoding::Utf8),
        Format::Stripe => stripe::events::notification(state, trade_no),
        Format::Http => service::notification(state, trade_no),
    }
}

#[cfg(test)]
mod tests {
    use http::Uri;

    use super::loopback_addresses;

    #[test]
    fn only_http_urls_on_this_machine_are_accepted() {
        for url in [
            "http://127.0.0.1:8080/notify",
            "http://localhost/notify",
            "http://[::1]:8080",
        ] {
            assert!(loopback_addresses(&Uri::from_static(url)).is_some(), "{url}");
        }

        for url in [
            "http://192.0.2.1/",
            "http://localhost.example/",
            "http://127.0.0.1@shop.example/",
            "https://localhost/",
            "/notify",
        ] {
            assert_eq!(loopback_addresses(&Uri::from_static(url)), None, "{url}");
        }
    }
}
