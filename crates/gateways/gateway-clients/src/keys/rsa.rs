//! RSA keys, and the signatures of Chinese gateways: SHA-256 with PKCS#1 v1.5.

use std::num::NonZeroUsize;
use std::sync::Arc;

use data_encoding::BASE64;
use ring::rand::SystemRandom;
use ring::signature::{RSA_PKCS1_2048_8192_SHA256, RSA_PKCS1_SHA256, RsaKeyPair, UnparsedPublicKey};
use rustls_pki_types::PrivateKeyDer;
use secrecy::SecretString;
use tokio::sync::Semaphore;

use super::BadKey;
use crate::GatewayError;
use crate::gateway::parse::invalid;

/// Private key of a merchant.
#[derive(Clone)]
pub struct PrivateKey {
    pair: Arc<RsaKeyPair>,
    /// One permit per core. More threads would not sign faster, and would crowd out those of the runtime.
    threads: Arc<Semaphore>,
    pub(super) pem: SecretString,
}

impl PrivateKey {
    pub(super) fn from_der(der: &PrivateKeyDer<'_>) -> Result<Self, BadKey> {
        let (pair, label) = match der {
            PrivateKeyDer::Pkcs1(_) => (RsaKeyPair::from_der(der.secret_der()), "RSA PRIVATE KEY"),
            _ => (RsaKeyPair::from_pkcs8(der.secret_der()), "PRIVATE KEY"),
        };
        let pair = pair.map_err(|error| {
            BadKey(format!(
                "the private key is not an intact RSA key of 2048 to 4096 bits: {error}"
            ))
        })?;

        let cores = std::thread::available_parallelism().map_or(1, NonZeroUsize::get);
        Ok(Self {
            pair: Arc::new(pair),
            threads: Arc::new(Semaphore::new(cores)),
            pem: pem(label, der.secret_der()).into(),
        })
    }

    /// Returns true if `public_key` is the other half of this key.
    #[must_use]
    pub fn matches(&self, public_key: &PublicKey) -> bool {
        self.pair.public().as_ref() == public_key.0
    }

    /// Returns the signature of a message as base64. Signing takes about a millisecond, so a backlog at one gateway
    /// would delay all other tasks if it ran on the threads of the runtime.
    pub(crate) async fn sign(&self, message: Vec<u8>) -> Result<String, GatewayError> {
        let _permit = self.threads.acquire().await;
        let key = self.clone();

        tokio::task::spawn_blocking(move || key.sign_blocking(&message))
            .await
            .map_err(|error| GatewayError::Transient(format!("signing was interrupted: {error}")))?
    }

    /// As [`Self::sign`], on the current thread.
    pub(crate) fn sign_blocking(&self, message: &[u8]) -> Result<String, GatewayError> {
        let mut signature = vec![0; self.pair.public().modulus_len()];
        self.pair
            .sign(&RSA_PKCS1_SHA256, &SystemRandom::new(), message, &mut signature)
            .map_err(|_| GatewayError::Unauthenticated("the private key cannot sign".to_owned()))?;

        Ok(BASE64.encode(&signature))
    }
}

/// Public key, as `RSAPublicKey` of PKCS#1 in DER form.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PublicKey(pub(super) Vec<u8>);

impl PublicKey {
    pub(crate) fn verify(&self, message: &[u8], signature: &[u8]) -> Result<(), GatewayError> {
        UnparsedPublicKey::new(&RSA_PKCS1_2048_8192_SHA256, &self.0)
            .verify(message, signature)
            .map_err(|_| invalid("the signature is wrong"))
    }
}

pub(super) fn pem(label: &str, der: &[u8]) -> String {
    format!(
        "-----BEGIN {label}-----\n{}\n-----END {label}-----\n",
        BASE64.encode(der)
    )
}
