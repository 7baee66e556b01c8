//! Signatures and encryption of WeChat Pay v3.

use data_encoding::BASE64;
use ring::aead::{AES_256_GCM, Aad, LessSafeKey, Nonce, UnboundKey};
use serde_json::{Value, json};
use time::OffsetDateTime;

use crate::keys::{is_signed_by, sign};
use crate::message::{Reply, SimRequest};
use crate::shared::Shared;
use crate::{API_V3_KEY, MCHID, MERCHANT_SERIAL, Mishap, Signer};

/// Returns data encrypted with the API v3 key, as the JSON object in which notifications and certificates carry it.
pub(super) fn encrypted(plain: &[u8], associated_data: &str) -> Value {
    let nonce = &uuid::Uuid::now_v7().simple().to_string()[20..32];
    let mut data = plain.to_vec();
    let key = UnboundKey::new(&AES_256_GCM, API_V3_KEY.as_bytes()).map(LessSafeKey::new);
    let nonce_bytes = Nonce::try_assume_unique_for_key(nonce.as_bytes());
    // No step fails, because the key has 32 bytes and the nonce 12.
    if let (Ok(key), Ok(nonce)) = (key, nonce_bytes) {
        let _ = key.seal_in_place_append_tag(nonce, Aad::from(associated_data.as_bytes()), &mut data);
    }
    json!({
        "algorithm": "AEAD_AES_256_GCM", "nonce": nonce, "associated_data": associated_data,
        "ciphertext": BASE64.encode(&data),
    })
}

/// Returns a response with its signature, or with the planned defects.
pub(super) fn signed(state: &Shared, status: u16, body: Option<Value>, mishaps: &[Mishap]) -> Reply {
    let body = body.map_or_else(Vec::new, |body| body.to_string().into_bytes());
    let age = if mishaps.contains(&Mishap::Stale) { 600 } else { 0 };
    let timestamp = (OffsetDateTime::now_utc().unix_timestamp() - age).to_string();
    let nonce = uuid::Uuid::now_v7().simple().to_string();
    let unknown = mishaps.contains(&Mishap::UnknownKey);
    let (serial, key) = state.signer(if unknown { Signer::Unknown } else { state.knobs().signer });
    let mut message = format!("{timestamp}\n{nonce}\n").into_bytes();
    message.extend_from_slice(&body);
    message.push(b'\n');
    if mishaps.contains(&Mishap::BadSignature) {
        message.push(b'!');
    }
    let mut signature = sign(key, &message);
    if mishaps.contains(&Mishap::Probe) {
        signature = format!("WECHATPAY/SIGNTEST/{signature}");
    }
    let reply = Reply::new(status, body).with("content-type", "application/json");
    if mishaps.contains(&Mishap::Unsigned) {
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
pub(super) fn refused(state: &Shared, status: u16, code: &str, message: &str, mishaps: &[Mishap]) -> Reply {
    signed(
        state,
        status,
        Some(json!({ "code": code, "message": message })),
        mishaps,
    )
}

/// Checks the header `Authorization: WECHATPAY2-SHA256-RSA2048
/// mchid="…",nonce_str="…",timestamp="…",serial_no="…",signature="…"`.
pub(super) fn check_signature(state: &Shared, request: &SimRequest) -> Result<(), &'static str> {
    let header = request.header("authorization").ok_or("not signed")?;
    let fields = header
        .strip_prefix("WECHATPAY2-SHA256-RSA2048 ")
        .ok_or("another scheme")?;
    let field = |name: &str| {
        let mut fields = fields.split("\",");
        let value = fields.find_map(|field| field.strip_prefix(name)?.strip_prefix("=\""));
        value
            .map(|value| value.trim_end_matches('"'))
            .ok_or("a field is missing")
    };
    if field("mchid")? != MCHID || field("serial_no")? != MERCHANT_SERIAL {
        return Err("another merchant");
    }
    let timestamp = field("timestamp")?;
    let age = timestamp
        .parse::<i64>()
        .map_or(u64::MAX, |at| OffsetDateTime::now_utc().unix_timestamp().abs_diff(at));
    if age > 300 {
        return Err("stale");
    }
    let path_and_query = request.uri.path_and_query().map_or("/", |path| path.as_str());
    let mut message = format!(
        "{}\n{path_and_query}\n{timestamp}\n{}\n",
        request.method,
        field("nonce_str")?
    )
    .into_bytes();
    message.extend_from_slice(&request.body);
    message.push(b'\n');
    if is_signed_by(&state.merchant_public_key, &message, field("signature")?) {
        Ok(())
    } else {
        Err("wrong")
    }
}
