//! The parts of an X.509 certificate that gateways use.

use std::ops::RangeInclusive;

use data_encoding::HEXUPPER;
use rustls_pki_types::CertificateDer;
use secrecy::{ExposeSecret, SecretString};
use time::OffsetDateTime;
use x509_parser::objects::{oid_registry, oid2abbrev};
use x509_parser::prelude::{AttributeTypeAndValue, FromDer, X509Certificate, X509Name};

use super::rsa::{PrivateKey, PublicKey, pem};

/// Prefix of the object identifiers of all RSA signature algorithms.
const RSA_ALGORITHMS: &str = "1.2.840.113549.1.1.";

/// Certificate of a merchant, a gateway or a CA.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Certificate {
    /// Key of the subject.
    pub public_key: PublicKey,
    /// Common name of the subject, or an empty string.
    pub common_name: String,
    /// Serial number in upper-case hexadecimal digits.
    pub serial_hex: String,
    /// Period of validity.
    pub validity: RangeInclusive<OffsetDateTime>,
    /// True if subject and issuer are the same.
    pub is_root: bool,
    pub(crate) is_ca: bool,
    pub(crate) has_rsa_signature: bool,
    pub(crate) serial_decimal: String,
    /// Name of the issuer with the last attribute first: `CN=…,OU=…,O=…,C=CN`.
    pub(crate) issuer: String,
    pub(crate) der: CertificateDer<'static>,
}

impl Certificate {
    /// Returns the certificate and its key as PEM, for TLS client authentication.
    #[must_use]
    pub fn identity(&self, key: &PrivateKey) -> SecretString {
        (pem("CERTIFICATE", &self.der) + key.pem.expose_secret()).into()
    }

    pub(super) fn from_der(der: &[u8]) -> Option<Self> {
        let (_, parsed) = X509Certificate::from_der(der).ok()?;
        let common_name = parsed.subject().iter_common_name().find_map(|name| name.as_str().ok());

        Some(Self {
            public_key: PublicKey(parsed.public_key().subject_public_key.data.to_vec()),
            common_name: common_name.unwrap_or_default().to_owned(),
            serial_hex: HEXUPPER.encode(&parsed.serial.to_bytes_be()),
            validity: parsed.validity().not_before.to_datetime()..=parsed.validity().not_after.to_datetime(),
            is_root: parsed.subject() == parsed.issuer(),
            is_ca: parsed.is_ca(),
            has_rsa_signature: parsed
                .signature_algorithm
                .algorithm
                .to_id_string()
                .starts_with(RSA_ALGORITHMS),
            serial_decimal: parsed.serial.to_string(),
            issuer: reversed_name(parsed.issuer()),
            der: der.to_vec().into(),
        })
    }
}

fn reversed_name(name: &X509Name<'_>) -> String {
    let format = |attribute: &AttributeTypeAndValue<'_>| {
        let label = oid2abbrev(attribute.attr_type(), oid_registry()).unwrap_or_default();
        format!("{label}={}", attribute.as_str().unwrap_or_default())
    };

    let mut attributes: Vec<String> = name.iter_attributes().map(format).collect();
    attributes.reverse();
    attributes.join(",")
}
