//! The shop's side of the contract's HMAC signatures.

use data_encoding::BASE64;
use http::{HeaderMap, Request, Response};
use ring::hmac;
use time::OffsetDateTime;

const KEY_ID: &str = "shop";
const SECRET: &str = "a-shops-secret-that-guards-nothing";

/// The key ID and the secret that the fake shop shares with Overdue.
pub const SHOP_KEY: (&str, &str) = (KEY_ID, SECRET);

/// The status of every successful response in the contract.
pub(super) const MULTI_STATUS: u16 = 207;

/// Returns true if a request has the contract's headers and a valid signature.
pub(super) fn is_signed(path: &str, request: &Request<Vec<u8>>) -> bool {
    let headers = request.headers();
    let expected = signature(
        &format!("POST /shop{path}"),
        header(headers, "overdue-timestamp"),
        header(headers, "overdue-nonce"),
        request.body(),
    );

    header(headers, "overdue-key-id") == KEY_ID
        && header(headers, "overdue-contract") == "orders/1"
        && header(headers, "request-timeout").ends_with("ms")
        && header(headers, "overdue-signature") == expected
}

/// Builds a response whose signature binds it to the request with this nonce.
pub(super) fn signed_response(status: u16, request_nonce: &str, body: Vec<u8>) -> Response<Vec<u8>> {
    let timestamp = OffsetDateTime::now_utc().unix_timestamp().to_string();
    let nonce = uuid::Uuid::now_v7().simple().to_string();
    let signature = signature(&format!("{status} {request_nonce}"), &timestamp, &nonce, &body);

    Response::builder()
        .status(status)
        .header("overdue-timestamp", timestamp)
        .header("overdue-nonce", nonce)
        .header("overdue-signature", signature)
        .body(body)
        .expect("a valid response")
}

pub(super) fn unsigned_response(status: u16, body: Vec<u8>) -> Response<Vec<u8>> {
    Response::builder().status(status).body(body).expect("a valid status")
}

/// Returns the value of a header, or an empty string if it is missing.
pub(super) fn header<'a>(headers: &'a HeaderMap, name: &str) -> &'a str {
    headers
        .get(name)
        .and_then(|value| value.to_str().ok())
        .unwrap_or_default()
}

fn signature(first_line: &str, timestamp: &str, nonce: &str, body: &[u8]) -> String {
    let head = format!("{first_line}\n{timestamp}\n{nonce}\n");
    let message = [head.as_bytes(), body, b"\n"].concat();

    let key = hmac::Key::new(hmac::HMAC_SHA256, SECRET.as_bytes());
    BASE64.encode(hmac::sign(&key, &message).as_ref())
}
