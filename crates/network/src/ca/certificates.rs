//! Parser of files with certificates.

use data_encoding::BASE64;
use rustls::RootCertStore;
use rustls::pki_types::CertificateDer;
use x509_cert::Certificate;
use x509_cert::der::Decode;
use x509_cert::ext::pkix::BasicConstraints;

const BEGIN: &str = "-----BEGIN ";

const NOT_FOUND: &str = "it contains no certificate in PEM or DER form";

/// Parses the contents of a file in PEM or DER form. The outer error means that the whole file is unusable. An inner
/// error says why one certificate cannot be used.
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
        let certificate = content
            .and_then(anchor)
            .ok_or_else(|| "is damaged or incomplete".to_owned());
        certificate
            .and_then(authority)
            .map_err(|reason| format!("certificate {} {reason}", place + 1))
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

/// Returns the certificate if rustls accepts it as a trust anchor, and `None` if it is damaged.
fn anchor(der: Vec<u8>) -> Option<CertificateDer<'static>> {
    let certificate = CertificateDer::from(der);
    RootCertStore::empty()
        .add(certificate.clone())
        .is_ok()
        .then_some(certificate)
}

/// Returns the certificate if it belongs to an authority or is self-signed. Any other certificate of a server or client
/// is an error, because nothing can be verified with it.
fn authority(certificate: CertificateDer<'static>) -> Result<CertificateDer<'static>, String> {
    // `x509_cert` is stricter than rustls. A certificate that it cannot parse is kept, because rustls has accepted it.
    let Ok(Certificate {
        tbs_certificate: contents,
        ..
    }) = Certificate::from_der(&certificate)
    else {
        return Ok(certificate);
    };
    let signs_others = matches!(contents.get::<BasicConstraints>(), Ok(Some((_, constraints))) if constraints.ca);
    if signs_others || contents.issuer == contents.subject {
        return Ok(certificate);
    }
    Err(format!(
        "({}) belongs to a server or client, not to an authority",
        contents.subject
    ))
}

#[cfg(test)]
mod tests;
