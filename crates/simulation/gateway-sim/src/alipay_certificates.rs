//! Certificates of Alipay's certificate mode, in which Alipay and the merchant exchange X.509 certificates instead of
//! bare public keys. Messages name a certificate by its SN, a hash of issuer and serial number.

use anyhow::Context;
use data_encoding::HEXLOWER;
use md5::{Digest, Md5};
use ring::signature::RsaKeyPair;
use x509_cert::Certificate;
use x509_cert::der::Decode;
use x509_cert::der::oid::ObjectIdentifier;

use crate::{Keys, Signer};

/// Parent of the identifiers of all RSA signature algorithms.
const PKCS_1: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.2.840.113549.1.1");

/// Signing mode of the application.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Mode {
    /// Requests need not name certificates.
    Keys,
    /// Requests must name their certificates. Alipay's certificate is for the key of [`Mode::Keys`].
    Certificate,
    /// Requests must name their certificates, and Alipay signs with a new key.
    RenewedCertificate,
}

/// Certificates that Alipay expects in requests and uses for its own messages.
pub(crate) struct Certificates {
    app_sn: String,
    root_sn: String,
    first: Identity,
    renewed: Identity,
    /// Certificate with Alipay's subject that does not chain to a root.
    pub(crate) untrusted: Identity,
}

/// Certificate of Alipay with its key.
pub(crate) struct Identity {
    pub(crate) sn: String,
    pub(crate) chain_pem: Vec<u8>,
    pub(crate) key: RsaKeyPair,
}

impl Certificates {
    pub(crate) fn load(keys: &Keys) -> anyhow::Result<Self> {
        // The root SN joins the SNs of all RSA roots.
        let mut root_sns = Vec::new();
        for der in keys.certificates("alipay-root")? {
            let root = Certificate::from_der(&der)?;
            if root.signature_algorithm().oid.parent() == Some(PKCS_1) {
                root_sns.push(sn(&root)?);
            }
        }

        let identity = |name, key| {
            anyhow::Ok(Identity {
                sn: leaf_sn(keys, name)?,
                chain_pem: keys.read(name, "crt")?,
                key,
            })
        };
        Ok(Self {
            app_sn: leaf_sn(keys, "alipay-app")?,
            root_sn: root_sns.join("_"),
            first: identity("alipay", keys.signing_key(Signer::PublicKey)?)?,
            renewed: identity("alipay-renewed", keys.key_pair("alipay-renewed")?)?,
            untrusted: identity("alipay-untrusted", keys.signing_key(Signer::Unknown)?)?,
        })
    }

    /// Checks `app_cert_sn` and `alipay_root_cert_sn` of a request. The error is Alipay's `sub_code`.
    pub(crate) fn check(&self, mode: Mode, app_sn: &str, root_sn: &str) -> Result<(), &'static str> {
        match (app_sn, root_sn) {
            ("", "") if mode == Mode::Keys => Ok(()),
            ("", _) => Err("isv.missing-app-cert-sn"),
            (_, "") => Err("isv.missing-alipay-root-cert-sn"),
            _ if app_sn != self.app_sn => Err("isv.app-cert-not-exist"),
            _ if root_sn != self.root_sn => Err("isv.invalid-alipay-root-cert-sn"),
            _ => Ok(()),
        }
    }

    /// Returns the certificate whose key signs in a mode.
    pub(crate) fn current(&self, mode: Mode) -> &Identity {
        if mode == Mode::RenewedCertificate {
            &self.renewed
        } else {
            &self.first
        }
    }

    /// Returns the certificate with this SN.
    pub(crate) fn find(&self, sn: &str) -> Option<&Identity> {
        [&self.first, &self.renewed, &self.untrusted]
            .into_iter()
            .find(|identity| identity.sn == sn)
    }
}

fn leaf_sn(keys: &Keys, name: &str) -> anyhow::Result<String> {
    let chain = keys.certificates(name)?;
    let leaf = chain
        .first()
        .with_context(|| format!("{name}.crt contains no certificate"))?;

    sn(&Certificate::from_der(leaf)?)
}

/// Computes an SN from the issuer in the notation of RFC 4514 and the decimal serial number.
fn sn(certificate: &Certificate) -> anyhow::Result<String> {
    let fields = certificate.tbs_certificate();
    let serial = HEXLOWER.encode(fields.serial_number().as_bytes());
    let serial = u128::from_str_radix(&serial, 16).context("a serial number is longer than 16 bytes")?;

    Ok(HEXLOWER.encode(&Md5::digest(format!("{}{serial}", fields.issuer()))))
}
