//! Download of a bill. The file has neither a signature nor a hash, so only TLS authenticates it.

use http::Request;
use serde::Deserialize;
use serde_json::json;
use time::{Date, Duration};

use super::client::Client;
use super::codes::Rejection;
use crate::download::bills::{Bills, Download};
use crate::download::location::trusted_url;
use crate::download::transfer;
use crate::gateway::parse::parse_json;
use crate::gateway::{GatewayError, Pacer, StatementError};

pub(super) const BILLS: Bills = Bills {
    gateway: "alipay",
    // Alipay documents 09:00, and the extra hour is a margin.
    ready_after: Duration::hours(10),
    kept_for: Duration::days(6 * 365),
    may_be_late_for: Duration::DAY,
};

/// Domains of Alipay and its sandbox.
const DOMAINS: [&str; 2] = ["alipay.com", "alipaydev.com"];

#[derive(Deserialize)]
struct BillLink {
    bill_download_url: String,
}

pub(super) async fn download(client: &Client, date: Date, pacer: &dyn Pacer) -> Download {
    // `secure` requests a URL with HTTPS.
    let content = json!({ "bill_type": "trade", "bill_date": date.to_string(), "secure": "true" });
    let reply = client
        .call("alipay.data.dataservice.bill.downloadurl.query", &content)
        .await?;
    let link: BillLink = match reply {
        Ok(node) => parse_json(&node)?,
        Err(Rejection::NoBill(_)) => return Ok(None),
        Err(Rejection::BillLimit(code)) => return Err(StatementError::Limited(code)),
        Err(rejection) => return Err(rejection.into_error().into()),
    };

    let url = trusted_url(&link.bill_download_url, &client.base_url, &DOMAINS)?;
    let request = Request::get(url.as_str())
        .body(Vec::new())
        .map_err(GatewayError::from)?;

    pacer.wait().await;
    transfer::to_file(&*client.environment.transport, request)
        .await
        .map(Some)
}
