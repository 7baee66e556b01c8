//! Signatures of WeChat Pay: the signed bytes and their verification, SHA-256 with RSA, PKCS#1 v1.5
//! (<https://pay.weixin.qq.com/wiki/doc/api_external/en/wechatpay/wechatpay3_3.shtml>).

use data_encoding::BASE64;
use http::HeaderMap;

use crate::gateway::parse::invalid;
use crate::{GatewayError, PublicKey};

/// Returns the signed text of a request. It ends with a line for the body, even if that is empty.
pub(super) fn request_message(method: &str, path_and_query: &str, timestamp: i64, nonce: &str, body: &[u8]) -> Vec<u8> {
    let head = format!("{method}\n{path_and_query}\n{timestamp}\n{nonce}\n");
    [head.as_bytes(), body, b"\n"].concat()
}

/// Signature of a response or notification, from its headers.
#[derive(Debug)]
pub(super) struct SignatureHeaders<'a> {
    pub(super) timestamp: &'a str,
    pub(super) nonce: &'a str,
    pub(super) serial: &'a str,
    signature: Vec<u8>,
}

/// Header with the signature.
pub(super) const SIGNATURE: &str = "wechatpay-signature";

/// Prefix of signatures that the gateway makes wrong on purpose, to test if the merchant verifies them.
const PROBE: &str = "WECHATPAY/SIGNTEST/";

/// Returns true if the gateway has signed a message wrongly on purpose.
pub(super) fn is_probe(headers: &HeaderMap) -> bool {
    headers
        .get(SIGNATURE)
        .is_some_and(|signature| signature.as_bytes().starts_with(PROBE.as_bytes()))
}

pub(super) fn probe_error() -> GatewayError {
    invalid("the signature is a deliberately wrong one, which the gateway sends as a test")
}

impl<'a> SignatureHeaders<'a> {
    pub(super) fn parse(headers: &'a HeaderMap) -> Result<Self, GatewayError> {
        let header = |name: &str| {
            headers
                .get(name)
                .and_then(|value| value.to_str().ok())
                .filter(|value| !value.is_empty())
                .ok_or_else(|| invalid(&format!("the signature is missing: there is no header {name}")))
        };

        let signature = header(SIGNATURE)?;
        if is_probe(headers) {
            return Err(probe_error());
        }

        Ok(Self {
            timestamp: header("wechatpay-timestamp")?,
            nonce: header("wechatpay-nonce")?,
            serial: header("wechatpay-serial")?,
            signature: BASE64
                .decode(signature.as_bytes())
                .map_err(|_| invalid("the signature is not base64"))?,
        })
    }

    /// Verifies the signature over `body`.
    pub(super) fn verify(&self, key: &PublicKey, body: &[u8]) -> Result<(), GatewayError> {
        let message = [format!("{}\n{}\n", self.timestamp, self.nonce).as_bytes(), body, b"\n"].concat();
        key.verify(&message, &self.signature)
    }
}
