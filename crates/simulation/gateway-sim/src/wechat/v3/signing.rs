//! Signatures and encryption of WeChat Pay v3.

use data_encoding::BASE64;
use ring::aead::{AES_256_GCM, Aad, LessSafeKey, Nonce, UnboundKey};
use serde_json::{Value, json};
use time::OffsetDateTime;

use crate::keys::{is_signed_by, sign};
use crate::message::{Reply, SimRequest};
use crate::shared::Shared;
use crate::{InjectedFault, MERCHANT_SERIAL, Signer};

/// Maximum difference in seconds between a request's timestamp and the current time.
const SKEW_MAX_S: u64 = 300;

/// Age in seconds of a deliberately stale signature.
const STALE_AGE_S: i64 = 600;

/// Returns data encrypted with the API v3 key, as the JSON object in which notifications and certificates carry it.
pub(super) fn encrypted(state: &Shared, plain: &[u8], associated_data: &str) -> Value {
    // The last twelve digits of the UUID are random.
    let nonce = &uuid::Uuid::now_v7().simple().to_string()[20..32];
    let mut data = plain.to_vec();

    let key = UnboundKey::new(&AES_256_GCM, state.merchant.api_v3_key.as_bytes()).map(LessSafeKey::new);
    let nonce_bytes = Nonce::try_assume_unique_for_key(nonce.as_bytes());
    // No step fails, because the key has 32 bytes and the nonce 12.
    if let (Ok(key), Ok(nonce)) = (key, nonce_bytes) {
        let _ = key.seal_in_place_append_tag(nonce, Aad::from(associated_data.as_bytes()), &mut data);
    }

    json!({
        "algorithm": "AEAD_AES_256_GCM",
        "nonce": nonce,
        "associated_data": associated_data,
        "ciphertext": BASE64.encode(&data),
    })
}

/// Returns a response with its signature, or with the planned defects.
pub(super) fn signed(state: &Shared, status: u16, body: Option<Value>, faults: &[InjectedFault]) -> Reply {
    let body = body.map_or_else(Vec::new, |body| body.to_string().into_bytes());
    let age = if faults.contains(&InjectedFault::Stale) {
        STALE_AGE_S
    } else {
        0
    };
    let timestamp = (OffsetDateTime::now_utc().unix_timestamp() - age).to_string();
    let nonce = uuid::Uuid::now_v7().simple().to_string();

    let signer = if faults.contains(&InjectedFault::UnknownKey) {
        Signer::Unknown
    } else {
        state.settings.lock().signer
    };
    let (serial, key) = state.signer(signer);

    let mut message = format!("{timestamp}\n{nonce}\n").into_bytes();
    message.extend_from_slice(&body);
    message.push(b'\n');
    if faults.contains(&InjectedFault::BadSignature) {
        message.push(b'!');
    }

    let mut signature = sign(key, &message);
    if faults.contains(&InjectedFault::Probe) {
        signature = format!("WECHATPAY/SIGNTEST/{signature}");
    }

    let reply = Reply::new(status, body).with("content-type", "application/json");
    if faults.contains(&InjectedFault::Unsigned) {
        return reply;
    }

    reply
        .with("wechatpay-timestamp", timestamp)
        .with("wechatpay-nonce", nonce)
        .with("wechatpay-serial", serial)
        .with("wechatpay-signature-type", "WECHATPAY2-SHA256-RSA2048")
        .with("wechatpay-signature", signature)
}

/// Returns an error. The gateway signs errors as well.
pub(super) fn signed_error(state: &Shared, status: u16, code: &str, message: &str, faults: &[InjectedFault]) -> Reply {
    let body = json!({ "code": code, "message": message });
    signed(state, status, Some(body), faults)
}

/// Checks the header `Authorization: WECHATPAY2-SHA256-RSA2048
/// mchid="…",nonce_str="…",timestamp="…",serial_no="…",signature="…"`.
pub(super) fn check_signature(state: &Shared, request: &SimRequest) -> Result<(), &'static str> {
    let header = request.header("authorization").ok_or("not signed")?;
    let fields = header
        .strip_prefix("WECHATPAY2-SHA256-RSA2048 ")
        .ok_or("another scheme")?;
    let field = |name: &str| {
        fields
            .split("\",")
            .find_map(|field| field.strip_prefix(name)?.strip_prefix("=\""))
            .map(|value| value.trim_end_matches('"'))
            .ok_or("a field is missing")
    };

    if field("mchid")? != state.merchant.mchid || field("serial_no")? != MERCHANT_SERIAL {
        return Err("another merchant");
    }

    let timestamp = field("timestamp")?;
    let signed_at: i64 = timestamp.parse().map_err(|_| "stale")?;
    if OffsetDateTime::now_utc().unix_timestamp().abs_diff(signed_at) > SKEW_MAX_S {
        return Err("stale");
    }

    let path_and_query = request.uri.path_and_query().map_or("/", |path| path.as_str());
    let nonce = field("nonce_str")?;
    let mut message = format!("{}\n{path_and_query}\n{timestamp}\n{nonce}\n", request.method).into_bytes();
    message.extend_from_slice(&request.body);
    message.push(b'\n');

    if is_signed_by(&state.merchant_public_key, &message, field("signature")?) {
        Ok(())
    } else {
        Err("wrong")
    }
}
