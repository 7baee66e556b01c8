//! Parser of key files. Shops keep keys in configuration files and database columns, where they lose their line breaks
//! or get the wrong PEM label. So the content of an item decides its type, and the label does not.

use data_encoding::BASE64;
use p12_keystore::Pkcs12Archive;
use rustls_pki_types::PrivateKeyDer;
use x509_parser::asn1_rs::Any;
use x509_parser::prelude::{FromDer, SubjectPublicKeyInfo};
use x509_parser::public_key::RSAPublicKey;

use super::{BadKey, Certificate, PrivateKey, PublicKey};

const BEGIN: &str = "-----BEGIN ";

/// First element of a PKCS#12 archive: the integer 3.
const PKCS12_VERSION: [u8; 3] = [0x02, 0x01, 0x03];

/// Keys and certificates of one file.
#[derive(Default)]
pub struct KeyFile {
    private_keys: Vec<PrivateKey>,
    public_keys: Vec<PublicKey>,
    certificates: Vec<Certificate>,
}

impl KeyFile {
    /// Parses PEM, DER or PKCS#12, or the base64 of one of them. `password` opens a PKCS#12 archive. Lines of PEM
    /// that start with `#` are comments.
    pub fn parse(bytes: &[u8], password: &str) -> Result<Self, BadKey> {
        // If the whole file is base64, its decoded content is parsed.
        let decoded = decode_base64(&String::from_utf8_lossy(bytes));
        let bytes = decoded.as_deref().unwrap_or(bytes);
        let text: String = String::from_utf8_lossy(bytes)
            .split_inclusive('\n')
            .filter(|line| !line.starts_with('#'))
            .collect();

        let mut file = Self::default();
        if text.contains(BEGIN) {
            text.split(BEGIN).skip(1).try_for_each(|block| file.add_pem(block))?;
        } else if is_pkcs12(bytes) {
            file.add_pkcs12(bytes, password)?;
        } else {
            file.add_der(bytes)?;
        }

        Ok(file)
    }

    /// Returns the first private key.
    pub fn private_key(&self) -> Result<&PrivateKey, BadKey> {
        self.private_keys
            .first()
            .ok_or_else(|| self.missing_item_error("a private key (PKCS#8, PKCS#1 or PKCS#12)"))
    }

    /// Returns the public keys, at least one.
    pub fn public_keys(&self) -> Result<&[PublicKey], BadKey> {
        if self.public_keys.is_empty() {
            Err(self.missing_item_error("a PUBLIC KEY"))
        } else {
            Ok(&self.public_keys)
        }
    }

    /// Returns the certificates, at least one.
    pub fn certificates(&self) -> Result<&[Certificate], BadKey> {
        if self.certificates.is_empty() {
            Err(self.missing_item_error("a CERTIFICATE"))
        } else {
            Ok(&self.certificates)
        }
    }

    /// Adds a PEM block, whose text starts with its label.
    fn add_pem(&mut self, block: &str) -> Result<(), BadKey> {
        let (label, rest) = block.split_once("-----").unwrap_or_default();
        if !label.ends_with("KEY") && !label.ends_with("CERTIFICATE") {
            return Ok(());
        }
        if label.starts_with("ENCRYPTED") || rest.contains("Proc-Type:") {
            let advice = "the private key has a password; remove it with `openssl pkey -in FILE -out key.pem`";
            return Err(BadKey(advice.to_owned()));
        }

        let der = rest
            .split_once("-----END ")
            .and_then(|(content, _)| decode_base64(content))
            .ok_or_else(|| BadKey("a PEM block of the file is damaged or incomplete".to_owned()))?;
        self.add_der(&der)
    }

    fn add_pkcs12(&mut self, der: &[u8], password: &str) -> Result<(), BadKey> {
        let archive = Pkcs12Archive::from_pkcs12(der, password).map_err(|error| {
            BadKey(format!(
                "the PKCS#12 archive does not open ({error}); for WeChat Pay, its password must be the merchant \
                 number. Otherwise convert it with `openssl pkcs12 -legacy -nodes -in FILE -out merchant.pem`"
            ))
        })?;

        let keys = archive.keys.iter().map(|bag| bag.key.as_der());
        let certificates = archive.certs.iter().map(|bag| bag.cert.as_der());
        keys.chain(certificates).try_for_each(|der| self.add_der(der))
    }

    fn add_der(&mut self, der: &[u8]) -> Result<(), BadKey> {
        if let Some(certificate) = Certificate::from_der(der) {
            self.certificates.push(certificate);
        } else if let Ok(key) = PrivateKeyDer::try_from(der) {
            self.private_keys.push(PrivateKey::from_der(&key)?);
        } else if let Ok((_, info)) = SubjectPublicKeyInfo::from_der(der) {
            self.public_keys.push(PublicKey(info.subject_public_key.data.to_vec()));
        } else if RSAPublicKey::from_der(der).is_ok() {
            self.public_keys.push(PublicKey(der.to_vec()));
        } else {
            return Err(BadKey(
                "expected a complete key or certificate as PEM, base64, DER or PKCS#12".to_owned(),
            ));
        }

        Ok(())
    }

    /// Returns the error for a missing item. The message names the actual content, because files are easily swapped.
    fn missing_item_error(&self, expected: &str) -> BadKey {
        let found = if !self.private_keys.is_empty() {
            "a private key"
        } else if !self.certificates.is_empty() {
            "a certificate"
        } else if !self.public_keys.is_empty() {
            "a public key"
        } else {
            "something else"
        };

        BadKey(format!("expected {expected}, but the file contains {found}"))
    }
}

fn is_pkcs12(bytes: &[u8]) -> bool {
    Any::from_der(bytes).is_ok_and(|(_, sequence)| sequence.data.starts_with(&PKCS12_VERSION))
}

/// Decodes base64. White space, surrounding quotes and the escaped line breaks of JSON are ignored.
fn decode_base64(text: &str) -> Option<Vec<u8>> {
    let text: String = text.replace("\\r", "").replace("\\n", "").split_whitespace().collect();
    BASE64.decode(text.trim_matches(['"', '\'']).as_bytes()).ok()
}
