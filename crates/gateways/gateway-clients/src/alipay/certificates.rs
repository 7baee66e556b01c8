//! Alipay's certificate mode, in which Alipay and the merchant exchange X.509 certificates instead of bare public keys.
//! Requests and responses name a certificate by an ID that Alipay calls its SN.

use std::time::Duration;

use data_encoding::HEXLOWER;
use md5::{Digest, Md5};
use rustls_pki_types::UnixTime;
use time::OffsetDateTime;
use webpki::{ALL_VERIFICATION_ALGS, EndEntityCert, KeyUsage, anchor_from_trusted_cert};

use crate::{BadKey, Certificate, KeyFile, PublicKey};

/// Certificates of an Alipay application in certificate mode.
#[derive(Clone)]
pub struct AlipayCertificates {
    /// SN of the merchant's application certificate.
    application_sn: String,
    /// SNs of all RSA root certificates, joined by `_`.
    root_sn: String,
    /// Certificates with which Alipay signs.
    signers: Vec<Certificate>,
    roots: Vec<Certificate>,
}

impl AlipayCertificates {
    /// Combines the contents of the three files. `alipay` starts with Alipay's certificate; its issuers and further
    /// certificates of Alipay may follow.
    #[must_use]
    pub fn new(application: &Certificate, alipay: &[Certificate], roots: &[Certificate]) -> Self {
        let first = alipay.iter().take(1);
        let others = alipay.iter().skip(1).filter(|certificate| !certificate.is_ca);
        let signers = first.chain(others).cloned().collect();

        // The root file also has SM2 and ECDSA certificates, which do not count with RSA2.
        let roots: Vec<Certificate> = roots.iter().filter(|root| root.has_rsa_signature).cloned().collect();
        let root_sn = roots.iter().map(sn).collect::<Vec<_>>().join("_");

        Self {
            application_sn: sn(application),
            root_sn,
            signers,
            roots,
        }
    }

    /// Returns the parameters that each request needs.
    pub(super) fn parameters(&self) -> [(&str, &str); 2] {
        [
            ("app_cert_sn", &self.application_sn),
            ("alipay_root_cert_sn", &self.root_sn),
        ]
    }

    pub(super) fn public_keys(&self) -> impl Iterator<Item = PublicKey> {
        self.signers.iter().map(|signer| signer.public_key.clone())
    }

    /// Returns true if a configured certificate of Alipay has this SN.
    pub(super) fn contains(&self, certificate_sn: &str) -> bool {
        self.signers.iter().any(|signer| sn(signer) == certificate_sn)
    }

    /// Verifies a downloaded certificate chain and returns its key. The name must equal that of a configured
    /// certificate, because the same roots also certify the applications of all merchants.
    pub(super) fn verify_renewal(&self, chain: &[u8], now: OffsetDateTime) -> Result<PublicKey, BadKey> {
        let file = KeyFile::parse(chain, "")?;
        let chain = file.certificates()?;
        let renewed = &chain[0];

        let has_same_name = self
            .signers
            .iter()
            .any(|signer| signer.common_name == renewed.common_name);
        if !has_same_name || renewed.common_name.is_empty() {
            return Err(BadKey(format!(
                "the certificate has another name: {:?}",
                renewed.common_name
            )));
        }

        self.verify_chain(renewed, &chain[1..], now)
            .map_err(|error| BadKey(format!("Alipay's root certificates do not vouch for it: {error}")))?;
        Ok(renewed.public_key.clone())
    }

    fn verify_chain(
        &self,
        leaf: &Certificate,
        issuers: &[Certificate],
        now: OffsetDateTime,
    ) -> Result<(), webpki::Error> {
        let anchors: Vec<_> = self
            .roots
            .iter()
            .filter_map(|root| anchor_from_trusted_cert(&root.der).ok())
            .collect();
        let issuers: Vec<_> = issuers.iter().map(|issuer| issuer.der.clone()).collect();
        let now = UnixTime::since_unix_epoch(Duration::from_secs(now.unix_timestamp().unsigned_abs()));

        // Alipay's certificates have no extended key usage, so any purpose passes.
        let leaf = EndEntityCert::try_from(&leaf.der)?;
        leaf.verify_for_usage(
            ALL_VERIFICATION_ALGS,
            &anchors,
            &issuers,
            now,
            KeyUsage::client_auth(),
            None,
            None,
        )?;
        Ok(())
    }
}

/// Returns a certificate's SN: the MD5 hash of its issuer and its decimal serial number.
fn sn(certificate: &Certificate) -> String {
    let input = format!("{}{}", certificate.issuer, certificate.serial_decimal);
    HEXLOWER.encode(&Md5::digest(input))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fakes::NOW;

    fn read(name: &str) -> Vec<u8> {
        std::fs::read(format!(
            "{}/../../simulation/gateway-sim/certificates/{name}.crt",
            env!("CARGO_MANIFEST_DIR")
        ))
        .unwrap()
    }

    fn parse(name: &str) -> Vec<Certificate> {
        let file = KeyFile::parse(&read(name), "").unwrap();
        file.certificates().unwrap().to_vec()
    }

    fn certificates() -> AlipayCertificates {
        AlipayCertificates::new(&parse("alipay-app")[0], &parse("alipay"), &parse("alipay-root"))
    }

    #[test]
    fn the_key_of_the_issuer_is_not_used_for_responses() {
        assert_eq!(certificates().public_keys().count(), 1);
    }

    #[test]
    fn a_renewed_certificate_needs_the_same_name_and_a_valid_chain() {
        let certificates = certificates();
        assert!(certificates.verify_renewal(&read("alipay-renewed"), NOW).is_ok());

        for (name, year, reason) in [
            ("alipay-app", 2026, "another name"),
            ("alipay-untrusted", 2026, "vouch"),
            ("alipay-renewed", 2121, "Expired"),
        ] {
            let error = certificates
                .verify_renewal(&read(name), NOW.replace_year(year).unwrap())
                .unwrap_err();
            assert!(error.0.contains(reason), "{name}: {error}");
        }
    }
}
