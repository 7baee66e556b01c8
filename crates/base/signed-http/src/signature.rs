//! HMAC-SHA256 signatures of the calls between Overdue and the shop's order service or payment service, and of the
//! responses. The signed text has four lines: a first line that identifies the message (see `hmac_signature`), the
//! timestamp, the nonce and the body.

use data_encoding::BASE64;
use http::header::{ACCEPT, CONTENT_TYPE};
use http::request::Builder;
use http::{HeaderMap, Method, Request};
use ring::hmac;
use secrecy::{ExposeSecret, SecretString};
use time::OffsetDateTime;
use url::Url;

use crate::environment::Environment;
use crate::replay::is_fresh;

/// Secret that both sides share, and the previous one.
pub struct Secrets {
    key_id: String,
    key: hmac::Key,
    old_key: Option<hmac::Key>,
}

/// Reason why a signature is not accepted.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum BadSignature {
    /// The named header is missing or is not text.
    #[error("the signature is missing: there is no header {0}")]
    Missing(&'static str),
    /// The signature is not base64.
    #[error("the signature is not base64")]
    NotBase64,
    /// The timestamp differs from the current time by five minutes or more.
    #[error("the timestamp is stale, or a clock is wrong")]
    Stale,
    /// The message was signed with another secret, or was changed afterwards.
    #[error("the signature is wrong")]
    Wrong,
}

/// Returns the signature of a message as base64. `first_line` is the method and path of a request
/// (`POST /trades/1/close`), the status and the request's nonce for its response (`200 9f1c…`), or a fixed word for
/// other messages (`NOTIFICATION`).
#[must_use]
pub fn hmac_signature(secret: &[u8], first_line: &str, timestamp: &str, nonce: &str, body: &[u8]) -> String {
    let key = hmac::Key::new(hmac::HMAC_SHA256, secret);
    let tag = hmac::sign(&key, &message(first_line, timestamp, nonce, body));

    BASE64.encode(tag.as_ref())
}

/// Starts a JSON request to this path below `base_url`. Also returns the first line of the text to sign: the method and
/// the whole path, as the other side receives them.
pub fn json_request(base_url: &Url, method: &Method, path: &str) -> Result<(Builder, String), url::ParseError> {
    let url = format!("{}{path}", base_url.as_str().trim_end_matches('/'));
    let normalized_url: Url = url.parse()?;
    let request = Request::builder()
        .method(method)
        .uri(url)
        .header(ACCEPT, "application/json")
        .header(CONTENT_TYPE, "application/json");

    Ok((request, format!("{method} {}", normalized_url.path())))
}

/// Adds the headers of a signed request.
pub(crate) fn with_signature(request: Builder, key_id: &str, timestamp: &str, nonce: &str, signature: &str) -> Builder {
    request
        .header("Overdue-Key-Id", key_id)
        .header("Overdue-Timestamp", timestamp)
        .header("Overdue-Nonce", nonce)
        .header("Overdue-Signature", signature)
}

fn message(first_line: &str, timestamp: &str, nonce: &str, body: &[u8]) -> Vec<u8> {
    [format!("{first_line}\n{timestamp}\n{nonce}\n").as_bytes(), body, b"\n"].concat()
}

fn key(secret: &SecretString) -> Option<hmac::Key> {
    let secret = secret.expose_secret().trim().as_bytes();
    (secret.len() >= Secrets::LENGTH_MIN).then(|| hmac::Key::new(hmac::HMAC_SHA256, secret))
}

impl Secrets {
    /// Minimum length of a secret in bytes.
    pub const LENGTH_MIN: usize = 32;

    /// Creates the secrets. `key_id` names the current one, so that it can be replaced without an interruption;
    /// signatures with the old one are still accepted. Returns `None` if a secret is too short.
    #[must_use]
    pub fn new(key_id: &str, secret: &SecretString, old_secret: Option<&SecretString>) -> Option<Self> {
        let old_key = match old_secret {
            Some(old_secret) => Some(key(old_secret)?),
            None => None,
        };

        Some(Self {
            key_id: key_id.to_owned(),
            key: key(secret)?,
            old_key,
        })
    }

    /// Signs a request. Also returns its nonce, which the signature of the response must cover.
    #[must_use]
    pub fn sign(
        &self,
        request: Builder,
        first_line: &str,
        body: &[u8],
        environment: &Environment,
    ) -> (Builder, String) {
        let timestamp = environment.clock.now().unix_timestamp().to_string();
        let nonce = environment.nonce.next();
        let tag = hmac::sign(&self.key, &message(first_line, &timestamp, &nonce, body));
        let signature = BASE64.encode(tag.as_ref());

        let request = with_signature(request, &self.key_id, &timestamp, &nonce, &signature);
        (request, nonce)
    }

    /// Verifies a signature of the other side and returns its nonce.
    pub fn verify<'h>(
        &self,
        headers: &'h HeaderMap,
        first_line: &str,
        body: &[u8],
        now: OffsetDateTime,
    ) -> Result<&'h str, BadSignature> {
        let header = |name: &'static str| {
            headers
                .get(name)
                .and_then(|value| value.to_str().ok())
                .ok_or(BadSignature::Missing(name))
        };

        let timestamp = header("overdue-timestamp")?;
        let nonce = header("overdue-nonce")?;
        let signature = BASE64
            .decode(header("overdue-signature")?.as_bytes())
            .map_err(|_| BadSignature::NotBase64)?;

        if !is_fresh(timestamp, now) {
            return Err(BadSignature::Stale);
        }

        // The comparison takes constant time.
        let message = message(first_line, timestamp, nonce, body);
        let is_signed_with = |key: &hmac::Key| hmac::verify(key, &message, &signature).is_ok();
        if !is_signed_with(&self.key) && !self.old_key.as_ref().is_some_and(is_signed_with) {
            return Err(BadSignature::Wrong);
        }

        Ok(nonce)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn secret(letter: &str, bytes: usize) -> SecretString {
        letter.repeat(bytes).into()
    }

    #[test]
    fn secrets_have_32_bytes_or_more() {
        assert!(Secrets::new("1", &secret("a", 32), Some(&secret("b", 32))).is_some());
        assert!(Secrets::new("1", &secret("a", 31), None).is_none());
        assert!(Secrets::new("1", &secret("a", 32), Some(&secret("b", 31))).is_none());
    }

    #[test]
    fn a_recent_signature_with_the_current_or_the_old_secret_is_accepted() {
        let secrets = Secrets::new("1", &secret("a", 32), Some(&secret("b", 32))).unwrap();
        let now = OffsetDateTime::from_unix_timestamp(1000).unwrap();

        for (case, letter, timestamp, expected) in [
            ("current", "a", "1000", Ok("nonce")),
            ("old", "b", "1000", Ok("nonce")),
            ("unknown", "c", "1000", Err(BadSignature::Wrong)),
            ("stale", "a", "700", Err(BadSignature::Stale)),
        ] {
            let signature = hmac_signature(letter.repeat(32).as_bytes(), "NOTIFICATION", timestamp, "nonce", b"{}");
            let message = with_signature(Request::builder(), "1", timestamp, "nonce", &signature)
                .body(())
                .unwrap();

            assert_eq!(
                secrets.verify(message.headers(), "NOTIFICATION", b"{}", now),
                expected,
                "{case}"
            );
        }
    }
}
