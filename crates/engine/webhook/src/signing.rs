//! Signatures as in Standard Webhooks 1.0.

use data_encoding::{BASE64, HEXLOWER};
use ring::hmac;
use ring::signature::Ed25519KeyPair;
use secrecy::{ExposeSecret, SecretString};
use sha2::{Digest, Sha256};

/// Key that signs the deliveries to an endpoint.
pub enum Key {
    /// Shared secret `whsec_…`, for signatures `v1` with HMAC-SHA256.
    Shared(hmac::Key),
    /// Private key `whsk_…`, for signatures `v1a` with Ed25519. The receiver has its public key.
    Private(Box<Ed25519KeyPair>),
}

/// Reason why a string is not a key. The messages contain nothing of the key.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum BadKey {
    /// The prefix is missing.
    #[error("a key begins with whsec_ (shared, base64 of 24 to 64 bytes) or whsk_ (private, Ed25519)")]
    NoPrefix,
    /// The text after the prefix is not base64.
    #[error("the text after the prefix is not base64")]
    NotBase64,
    /// The shared key has this number of bytes, too few or too many.
    #[error("a shared key must have 24 to 64 bytes, not {0}")]
    WrongLength(usize),
    /// The private key is not an Ed25519 key.
    #[error("the private key is not an Ed25519 key: it must have 32 bytes (seed), or 64 with the public key")]
    NotEd25519,
}

/// Signs the deliveries to one endpoint.
pub struct Signer {
    keys: Vec<Key>,
}

/// Number of bytes of the digest in an ID: 128 bits.
const ID_BYTES: usize = 16;

/// Returns the ID by which receivers detect duplicates. It is the same for all attempts to deliver an event. Because it
/// is a hash, it contains no dots and nothing of the event's own ID, which users may influence. With `source`, two
/// deployments have different IDs for events with the same ID.
#[must_use]
pub fn message_id(event_id: &str, source: Option<&str>) -> String {
    // A source contains no line end, so the strings are unambiguous.
    let input = source.map_or_else(|| event_id.to_owned(), |source| format!("{source}\n{event_id}"));
    format!("evt_{}", short_hash(&input))
}

/// Returns the part of an ID that follows its prefix.
pub fn short_hash(input: &str) -> String {
    HEXLOWER.encode(&Sha256::digest(input.as_bytes())[..ID_BYTES])
}

impl Key {
    /// Parses a key.
    pub fn parse(text: &SecretString) -> Result<Self, BadKey> {
        let text = text.expose_secret().trim();
        let decode = |base64: &str| BASE64.decode(base64.as_bytes()).map_err(|_| BadKey::NotBase64);

        if let Some(base64) = text.strip_prefix("whsec_") {
            let bytes = decode(base64)?;
            if !(24..=64).contains(&bytes.len()) {
                return Err(BadKey::WrongLength(bytes.len()));
            }
            return Ok(Self::Shared(hmac::Key::new(hmac::HMAC_SHA256, &bytes)));
        }

        let bytes = decode(text.strip_prefix("whsk_").ok_or(BadKey::NoPrefix)?)?;
        let pair = match bytes.len() {
            32 => Ed25519KeyPair::from_seed_unchecked(&bytes),
            64 => Ed25519KeyPair::from_seed_and_public_key(&bytes[..32], &bytes[32..]),
            _ => return Err(BadKey::NotEd25519),
        };
        pair.map(|pair| Self::Private(Box::new(pair)))
            .map_err(|_| BadKey::NotEd25519)
    }

    fn sign(&self, content: &[u8]) -> String {
        match self {
            Self::Shared(key) => format!("v1,{}", BASE64.encode(hmac::sign(key, content).as_ref())),
            Self::Private(pair) => format!("v1a,{}", BASE64.encode(pair.sign(content).as_ref())),
        }
    }
}

impl Signer {
    /// Creates a signer for these keys. While a key is being replaced there are two, because receivers may have either.
    #[must_use]
    pub fn new(keys: Vec<Key>) -> Self {
        Self { keys }
    }

    /// Returns the header `webhook-signature`: one signature per key, separated by spaces.
    #[must_use]
    pub fn signature(&self, id: &str, timestamp: i64, body: &[u8]) -> String {
        let mut content = format!("{id}.{timestamp}.").into_bytes();
        content.extend_from_slice(body);

        self.keys
            .iter()
            .map(|key| key.sign(&content))
            .collect::<Vec<_>>()
            .join(" ")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(text: &str) -> Result<Key, BadKey> {
        Key::parse(&text.into())
    }

    #[test]
    fn signature_matches_the_specification() {
        // The expected value comes from the specification's libraries.
        let signer = Signer::new(vec![key("whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw").unwrap()]);
        let signature = signer.signature(
            "msg_p5jXN8AQM9LWM0D4loKWxJek",
            1_614_265_330,
            br#"{"test": 2432232314}"#,
        );

        assert_eq!(signature, "v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE=");
    }

    #[test]
    fn each_key_signs() {
        let signer = Signer::new(vec![
            key("whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw").unwrap(),
            key(&format!("whsk_{}", BASE64.encode(&[7; 32]))).unwrap(),
        ]);

        let signature = signer.signature("evt_1", 1, b"{}");
        let versions: Vec<&str> = signature.split(' ').map(|one| one.split(',').next().unwrap()).collect();
        assert_eq!(versions, ["v1", "v1a"]);
    }

    #[test]
    fn invalid_keys_are_rejected_with_the_reason() {
        for (text, expected) in [
            ("secret", BadKey::NoPrefix),
            ("whsec_???", BadKey::NotBase64),
            ("whsec_c2hvcnQ=", BadKey::WrongLength(5)),
            ("whsk_c2hvcnQ=", BadKey::NotEd25519),
        ] {
            assert_eq!(key(text).err(), Some(expected), "{text}");
        }
    }

    #[test]
    fn message_id_is_stable_per_source_and_has_no_dots() {
        let id = message_id("timer:sms:a.b:1", None);
        assert_eq!(id, message_id("timer:sms:a.b:1", None));

        let [one, other] = ["/shop/one", "/shop/two"].map(|source| message_id("timer:sms:a.b:1", Some(source)));
        assert_ne!(one, other);
        assert_ne!(one, id);
        assert_eq!(one, message_id("timer:sms:a.b:1", Some("/shop/one")));

        assert!(id.starts_with("evt_"));
        assert_eq!(id.len(), 36);
        assert!(!id.contains('.'));
    }
}
