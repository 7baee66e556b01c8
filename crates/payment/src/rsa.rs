//! Signatures of Chinese gateways: SHA-256 with RSA (PKCS#1 v1.5), as base64.

use data_encoding::BASE64;
use ring::error::KeyRejected;
use ring::rand::SystemRandom;
use ring::signature::{RSA_PKCS1_2048_8192_SHA256, RSA_PKCS1_SHA256, RsaKeyPair, UnparsedPublicKey};
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{PrivateKeyDer, SubjectPublicKeyInfoDer};
use x509_cert::der::Decode;
use x509_cert::spki::SubjectPublicKeyInfoRef;

use crate::GatewayFault;
use crate::gateway::invalid;

/// Error for a key that cannot be used; the text gives the reason.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct BadKey(pub String);

/// Reads a merchant's private key: PKCS#8 or PKCS#1, as PEM or as plain base64, which Alipay's tools write.
pub(crate) fn private_key(text: &[u8]) -> Result<RsaKeyPair, BadKey> {
    let unusable = |error: KeyRejected| BadKey(format!("the merchant's private key is not a usable RSA key: {error}"));
    match PrivateKeyDer::from_pem_slice(text) {
        Ok(PrivateKeyDer::Pkcs1(key)) => return RsaKeyPair::from_der(key.secret_pkcs1_der()).map_err(unusable),
        Ok(key) => return RsaKeyPair::from_pkcs8(key.secret_der()).map_err(unusable),
        Err(_) => {}
    }
    let der = bare_base64(text).ok_or_else(|| {
        BadKey(
            "the merchant's private key is neither PKCS#8 nor PKCS#1, as PEM (BEGIN PRIVATE KEY) or plain base64"
                .to_owned(),
        )
    })?;
    RsaKeyPair::from_pkcs8(&der).or_else(|_| RsaKeyPair::from_der(&der)).map_err(unusable)
}

/// Reads a public key, as PEM or plain base64, and returns it as `RSAPublicKey` of PKCS#1 in DER form.
pub(crate) fn public_key(text: &[u8]) -> Result<Vec<u8>, BadKey> {
    if let Some(der) = bare_base64(text) {
        return pkcs1_key(&der);
    }
    pkcs1_key(&first_pem::<SubjectPublicKeyInfoDer<'_>>(text, "PUBLIC KEY")?)
}

/// Reads a file with one public key as plain base64, or with one or more as PEM, and returns each as `public_key` does.
pub(crate) fn public_keys(text: &[u8]) -> Result<Vec<Vec<u8>>, BadKey> {
    let further = SubjectPublicKeyInfoDer::pem_slice_iter(text).skip(1);
    let further = further.enumerate().map(|(index, info)| {
        let info = info.map_err(|_| BadKey(format!("public key {} of the file is damaged", index + 2)))?;
        pkcs1_key(&info)
    });
    std::iter::once(public_key(text)).chain(further).collect()
}

/// Extracts the `RSAPublicKey` of PKCS#1 from a `SubjectPublicKeyInfo`, both in DER form.
fn pkcs1_key(info: &[u8]) -> Result<Vec<u8>, BadKey> {
    let info = SubjectPublicKeyInfoRef::from_der(info)
        .map_err(|error| BadKey(format!("the file is not a public key: {error}")))?;
    Ok(info.subject_public_key.raw_bytes().to_vec())
}

/// Decodes a text that consists only of base64, on any number of lines.
fn bare_base64(text: &[u8]) -> Option<Vec<u8>> {
    let text: Vec<u8> = text.iter().copied().filter(|byte| !byte.is_ascii_whitespace()).collect();
    BASE64.decode(&text).ok().filter(|der| !der.is_empty())
}

/// Returns the first PEM section of this type, which `label` names in the error.
pub(crate) fn first_pem<P: PemObject>(bytes: &[u8], label: &str) -> Result<P, BadKey> {
    P::from_pem_slice(bytes).map_err(|_| BadKey(format!("the file contains no {label} in PEM form")))
}

/// Signs a message.
pub(crate) fn sign(key: &RsaKeyPair, message: &[u8]) -> Result<String, GatewayFault> {
    let mut signature = vec![0; key.public().modulus_len()];
    key.sign(&RSA_PKCS1_SHA256, &SystemRandom::new(), message, &mut signature)
        .map_err(|_| GatewayFault::Unauthenticated("the private key cannot sign".to_owned()))?;
    Ok(BASE64.encode(&signature))
}

/// Verifies a signature with a public key in the form `RSAPublicKey` of PKCS#1, in DER.
pub(crate) fn verify(public_key_der: &[u8], message: &[u8], signature: &[u8]) -> Result<(), GatewayFault> {
    UnparsedPublicKey::new(&RSA_PKCS1_2048_8192_SHA256, public_key_der)
        .verify(message, signature)
        .map_err(|_| invalid("the signature is wrong"))
}
