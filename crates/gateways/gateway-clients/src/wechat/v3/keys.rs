//! Public keys of the gateway, each identified by the serial number in `Wechatpay-Serial`.

use std::collections::HashMap;
use std::ops::RangeInclusive;

use data_encoding::BASE64;
use parking_lot::RwLock;
use ring::aead::{AES_256_GCM, Aad, LessSafeKey, Nonce, UnboundKey};
use serde::Deserialize;
use time::OffsetDateTime;

use crate::gateway::parse::invalid;
use crate::{BadKey, Certificate, GatewayError, KeyFile, PublicKey};

/// Public key with which the gateway signs.
#[derive(Debug, Clone)]
pub struct VerificationKey {
    /// Name of the key in `Wechatpay-Serial`: the certificate's serial number in hexadecimal capitals, or
    /// `PUB_KEY_ID_…`.
    pub serial: String,
    public_key: PublicKey,
    /// Period of validity of a certificate. `None` means a public key, which is valid until it is removed.
    validity: Option<RangeInclusive<OffsetDateTime>>,
}

impl VerificationKey {
    /// Returns the key of a platform certificate.
    #[must_use]
    pub fn from_certificate(certificate: &Certificate) -> Self {
        Self {
            serial: certificate.serial_hex.clone(),
            public_key: certificate.public_key.clone(),
            validity: Some(certificate.validity.clone()),
        }
    }

    /// Returns a public key with its ID `PUB_KEY_ID_…`.
    pub fn from_public_key(id: &str, public_key: &PublicKey) -> Result<Self, BadKey> {
        if !id.starts_with("PUB_KEY_ID_") {
            return Err(BadKey(format!(
                "the ID of a public key must begin with PUB_KEY_ID_, but is {id:?}"
            )));
        }

        Ok(Self {
            serial: id.to_owned(),
            public_key: public_key.clone(),
            validity: None,
        })
    }

    fn is_valid(&self, now: OffsetDateTime) -> bool {
        self.validity.as_ref().is_none_or(|validity| validity.contains(&now))
    }
}

/// All current public keys of the gateway.
#[derive(Debug)]
pub(super) struct KeyRing {
    keys: RwLock<HashMap<String, VerificationKey>>,
}

impl KeyRing {
    pub(super) fn new(keys: Vec<VerificationKey>) -> Self {
        Self {
            keys: RwLock::new(keys.into_iter().map(|key| (key.serial.clone(), key)).collect()),
        }
    }

    /// Returns the public key with this serial number, or `None` if there is none that is valid now.
    pub(super) fn find(&self, serial: &str, now: OffsetDateTime) -> Option<PublicKey> {
        let keys = self.keys.read();
        keys.get(serial)
            .filter(|key| key.is_valid(now))
            .map(|key| key.public_key.clone())
    }

    pub(super) fn add(&self, new: Vec<VerificationKey>) {
        let mut keys = self.keys.write();
        keys.extend(new.into_iter().map(|key| (key.serial.clone(), key)));
    }
}

/// Resource that the gateway has encrypted for the merchant with AES-256-GCM.
#[derive(Deserialize)]
pub(super) struct Encrypted {
    /// Nonce of twelve characters.
    nonce: String,
    #[serde(default)]
    associated_data: String,
    /// Encrypted data as base64. The last 16 bytes are the authentication tag.
    ciphertext: String,
}

impl Encrypted {
    /// Decrypts with the APIv3 key.
    pub(super) fn decrypt(&self, api_v3_key: &[u8]) -> Result<Vec<u8>, GatewayError> {
        let cannot_decrypt =
            |reason: &str| GatewayError::Protocol(format!("the resource cannot be decrypted: {reason}"));

        let nonce = Nonce::try_assume_unique_for_key(self.nonce.as_bytes())
            .map_err(|_| cannot_decrypt("the nonce must have 12 characters"))?;
        let mut data = BASE64
            .decode(self.ciphertext.as_bytes())
            .map_err(|_| cannot_decrypt("the data is not base64"))?;
        let key = UnboundKey::new(&AES_256_GCM, api_v3_key)
            .map_err(|_| cannot_decrypt("the APIv3 key must have 32 bytes"))?;

        let plain = LessSafeKey::new(key)
            .open_in_place(nonce, Aad::from(self.associated_data.as_bytes()), &mut data)
            .map_err(|_| cannot_decrypt("the data was changed, or the APIv3 key is wrong"))?;

        Ok(plain.to_vec())
    }
}

/// Response of `GET /v3/certificates`.
#[derive(Deserialize)]
pub(super) struct Certificates {
    data: Vec<CertificateEntry>,
}

#[derive(Deserialize)]
struct CertificateEntry {
    encrypt_certificate: Encrypted,
}

impl Certificates {
    /// Decrypts the keys. They are genuine, because only the gateway and the merchant have the key that encrypts them.
    pub(super) fn decrypt(&self, api_v3_key: &[u8]) -> Result<Vec<VerificationKey>, GatewayError> {
        let mut keys = Vec::new();

        for entry in &self.data {
            let pem = entry.encrypt_certificate.decrypt(api_v3_key)?;
            let file = KeyFile::parse(&pem, "").map_err(|error| invalid(&error.0))?;
            let certificates = file.certificates().map_err(|error| invalid(&error.0))?;
            keys.push(VerificationKey::from_certificate(&certificates[0]));
        }

        Ok(keys)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fakes;

    #[test]
    fn the_id_of_a_public_key_must_have_its_prefix() {
        assert!(VerificationKey::from_public_key("PUB_KEY_ID_1", &fakes::public_key()).is_ok());
        assert!(VerificationKey::from_public_key("5EB26271", &fakes::public_key()).is_err());
    }

    #[test]
    fn a_certificate_is_used_only_while_it_is_valid() {
        let key = VerificationKey::from_certificate(&fakes::certificate());
        let keys = KeyRing::new(vec![key.clone()]);

        for (year, is_valid) in [(2019, false), (2020, true), (2119, true), (2120, false)] {
            assert_eq!(
                keys.find(&key.serial, fakes::NOW.replace_year(year).unwrap()).is_some(),
                is_valid,
                "{year}"
            );
        }
    }
}
