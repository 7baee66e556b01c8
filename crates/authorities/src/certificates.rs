//! Parser of files with certificates.

use data_encoding::BASE64;
use rustls::RootCertStore;
use rustls::pki_types::CertificateDer;
use x509_cert::Certificate;
use x509_cert::der::Decode;
use x509_cert::ext::pkix::BasicConstraints;

const BEGIN: &str = "-----BEGIN ";

const NOT_FOUND: &str = "it contains no certificate in PEM or DER form";

/// Returns each certificate, or the reason why it cannot be used, which names it.
pub(crate) fn certificates(bytes: &[u8]) -> Result<Vec<Result<CertificateDer<'static>, String>>, String> {
    if bytes.trim_ascii().is_empty() {
        return Err("it is empty".to_owned());
    }
    // Comments between the certificates may have any encoding.
    let text = String::from_utf8_lossy(bytes);
    if !text.contains(BEGIN) {
        let certificate = anchor(bytes.to_vec()).ok_or(NOT_FOUND)?;
        return Ok(vec![authority(certificate)]);
    }
    let blocks: Vec<(&str, Option<Vec<u8>>)> = text.split(BEGIN).skip(1).map(block).collect();
    if blocks.iter().any(|(label, _)| label.ends_with("PRIVATE KEY")) {
        return Err("it contains a private key; it must contain only the certificates of authorities".to_owned());
    }
    let contents: Vec<_> = blocks.into_iter().filter(|(label, _)| is_certificate(label)).collect();
    if contents.is_empty() {
        return Err(NOT_FOUND.to_owned());
    }
    let parsed = |(place, (_, content)): (usize, (&str, Option<Vec<u8>>))| {
        let certificate = content.and_then(anchor).ok_or_else(|| "is damaged or incomplete".to_owned());
        certificate.and_then(authority).map_err(|reason| format!("certificate {} {reason}", place + 1))
    };
    Ok(contents.into_iter().enumerate().map(parsed).collect())
}

/// Returns the label and the content of a block of PEM (<https://www.rfc-editor.org/rfc/rfc7468>), whose text begins
/// after `-----BEGIN `.
fn block(text: &str) -> (&str, Option<Vec<u8>>) {
    let (label, rest) = text.split_once("-----").unwrap_or((text, ""));
    let content = rest.split_once("-----END ").and_then(|(content, _)| {
        let content: String = content.split_whitespace().collect();
        BASE64.decode(content.as_bytes()).ok()
    });
    (label, content)
}

/// Returns true for the labels of certificates. Old versions of OpenSSL write the second one.
fn is_certificate(label: &str) -> bool {
    matches!(label, "CERTIFICATE" | "X509 CERTIFICATE")
}

/// Returns a certificate with which rustls can verify others.
fn anchor(der: Vec<u8>) -> Option<CertificateDer<'static>> {
    let certificate = CertificateDer::from(der);
    RootCertStore::empty().add(certificate.clone()).is_ok().then_some(certificate)
}

/// Refuses the certificate of a server or client, because no other certificate can be verified with it.
fn authority(certificate: CertificateDer<'static>) -> Result<CertificateDer<'static>, String> {
    // rustls accepts certificates that this parser is too strict for.
    let Ok(Certificate { tbs_certificate: contents, .. }) = Certificate::from_der(&certificate) else {
        return Ok(certificate);
    };
    let signs_others = matches!(contents.get::<BasicConstraints>(), Ok(Some((_, constraints))) if constraints.ca);
    if signs_others || contents.issuer == contents.subject {
        return Ok(certificate);
    }
    Err(format!("({}) belongs to a server or client, not to an authority", contents.subject))
}

#[cfg(test)]
mod tests;
