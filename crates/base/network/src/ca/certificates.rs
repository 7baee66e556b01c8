//! Parses files with CA certificates.

use data_encoding::BASE64;
use rustls::RootCertStore;
use rustls::pki_types::CertificateDer;
use x509_cert::Certificate;
use x509_cert::der::Decode;
use x509_cert::ext::pkix::BasicConstraints;

const BEGIN: &str = "-----BEGIN ";

const NOT_FOUND: &str = "it contains no certificate in PEM or DER form";

/// Block of a PEM file (<https://www.rfc-editor.org/rfc/rfc7468>).
struct PemBlock<'a> {
    label: &'a str,
    /// Decoded content, or `None` if the block is damaged or incomplete.
    der: Option<Vec<u8>>,
}

/// Parses the contents of a file in PEM or DER form. The outer error means that the whole file is unusable. An inner
/// error is the reason why one certificate cannot be used.
pub(crate) fn parse(bytes: &[u8]) -> Result<Vec<Result<CertificateDer<'static>, String>>, String> {
    if bytes.trim_ascii().is_empty() {
        return Err("it is empty".to_owned());
    }

    // Comments between the certificates may have any encoding.
    let text = String::from_utf8_lossy(bytes);
    if !text.contains(BEGIN) {
        let certificate = trust_anchor(bytes.to_vec()).ok_or(NOT_FOUND)?;
        return Ok(vec![require_ca(certificate)]);
    }

    let mut blocks: Vec<_> = text.split(BEGIN).skip(1).map(PemBlock::parse).collect();
    if blocks.iter().any(|block| block.label.ends_with("PRIVATE KEY")) {
        return Err("it contains a private key; it must contain only CA certificates".to_owned());
    }

    blocks.retain(PemBlock::is_certificate);
    if blocks.is_empty() {
        return Err(NOT_FOUND.to_owned());
    }

    let results = blocks.into_iter().zip(1_usize..).map(|(block, number)| {
        block
            .into_ca_certificate()
            .map_err(|reason| format!("certificate {number} {reason}"))
    });
    Ok(results.collect())
}

impl<'a> PemBlock<'a> {
    /// Parses the text that follows `-----BEGIN `.
    fn parse(text: &'a str) -> Self {
        let (label, rest) = text.split_once("-----").unwrap_or((text, ""));
        let der = rest.split_once("-----END ").and_then(|(content, _)| {
            let base64: String = content.split_whitespace().collect();
            BASE64.decode(base64.as_bytes()).ok()
        });

        Self { label, der }
    }

    fn is_certificate(&self) -> bool {
        // Old versions of OpenSSL write the second label.
        matches!(self.label, "CERTIFICATE" | "X509 CERTIFICATE")
    }

    fn into_ca_certificate(self) -> Result<CertificateDer<'static>, String> {
        let certificate = self.der.and_then(trust_anchor).ok_or("is damaged or incomplete")?;
        require_ca(certificate)
    }
}

/// Returns the certificate if rustls accepts it as a trust anchor, and `None` if it is damaged.
fn trust_anchor(der: Vec<u8>) -> Option<CertificateDer<'static>> {
    let certificate = CertificateDer::from(der);
    RootCertStore::empty().add(certificate.clone()).ok()?;
    Some(certificate)
}

/// Returns the certificate if it belongs to a CA or is self-signed. Any other certificate of a server or client
/// is an error, because nothing can be verified with it.
fn require_ca(certificate: CertificateDer<'static>) -> Result<CertificateDer<'static>, String> {
    // `x509_cert` is stricter than rustls. A certificate that it cannot parse is kept, because rustls has accepted it.
    let Ok(parsed) = Certificate::from_der(&certificate) else {
        return Ok(certificate);
    };
    let contents = parsed.tbs_certificate();

    let is_ca = matches!(contents.get_extension::<BasicConstraints>(), Ok(Some((_, constraints))) if constraints.ca);
    if is_ca || contents.issuer() == contents.subject() {
        return Ok(certificate);
    }

    Err(format!(
        "({}) belongs to a server or client, not to a CA",
        contents.subject()
    ))
}

#[cfg(test)]
mod tests;
