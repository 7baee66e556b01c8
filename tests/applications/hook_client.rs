//! Calls the hook of a test shop without Overdue.

use reqwest::{RequestBuilder, StatusCode};
use serde_json::json;
use time::OffsetDateTime;
use webhook::{Key, Signer};

use crate::shop::{HOOK_KEY, Shop};

/// Path of the hook.
pub(crate) const HOOK: &str = "overdue-hook";

/// Sends a signed request, which must succeed.
pub(crate) async fn call_hook(shop: &Shop, action: &str, order_id: &str) {
    let request = sign(shop.post(HOOK), HOOK_KEY, action, order_id);
    let status = request.send().await.unwrap().status();

    assert_eq!(status, StatusCode::OK, "{action} {order_id}");
}

/// Adds the body and the headers of a call to a request.
pub(crate) fn sign(request: RequestBuilder, key: &str, action: &str, order_id: &str) -> RequestBuilder {
    let id = format!("{action}_{order_id}");
    let body = json!({ "id": id, "action": action, "order_id": order_id }).to_string();
    let now = OffsetDateTime::now_utc().unix_timestamp();
    let signer = Signer::new(vec![Key::parse(&key.into()).unwrap()]);

    request
        .header("content-type", "application/json")
        .header("webhook-id", &id)
        .header("webhook-timestamp", now)
        .header("webhook-signature", signer.signature(&id, now, body.as_bytes()))
        .body(body)
}
