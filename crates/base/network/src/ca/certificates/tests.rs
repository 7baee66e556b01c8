use super::*;

/// A CA certificate, and a server certificate that the CA has issued.
const CA: &str = include_str!("../../../samples/authority.pem");
const SERVER: &str = include_str!("../../../samples/server.pem");

#[track_caller]
fn assert_all_usable(text: &str, count: usize) {
    let results = parse(text.as_bytes()).unwrap();

    assert_eq!(results.len(), count, "{text}");
    assert!(results.iter().all(Result::is_ok), "{text}: {results:?}");
}

#[test]
fn common_pem_variants_are_parsed() {
    for text in [
        CA.to_owned(),
        CA.replace('\n', "\r\n"),
        CA.replace('\n', "\n  "),
        format!("# Unternehmens-CA \u{fffd}\n{CA}\n\n"),
        CA.replace("CERTIFICATE", "X509 CERTIFICATE"),
    ] {
        assert_all_usable(&text, 1);
    }
}

#[test]
fn a_der_file_is_parsed() {
    let der = PemBlock::parse(CA.strip_prefix(BEGIN).unwrap()).der.unwrap();

    let results = parse(&der).unwrap();

    assert_eq!(results, [Ok(CertificateDer::from(der))]);
}

#[test]
fn concatenated_files_may_lack_a_newline_or_have_a_byte_order_mark() {
    let concatenated = format!("{}\u{feff}{CA}{CA}", CA.trim_end());

    assert_all_usable(&concatenated, 3);
}

#[test]
fn each_unusable_certificate_is_reported() {
    let damaged = CA.replace("MII", "MIX");
    let truncated = &CA[..CA.len() / 2];

    let results = parse(format!("{damaged}{CA}{SERVER}{truncated}").as_bytes()).unwrap();

    assert_eq!(results.iter().filter(|result| result.is_ok()).count(), 1);
    let reasons: Vec<String> = results.into_iter().filter_map(Result::err).collect();
    assert_eq!(
        reasons,
        [
            "certificate 1 is damaged or incomplete",
            "certificate 3 (CN=orders.example) belongs to a server or client, not to a CA",
            "certificate 4 is damaged or incomplete"
        ]
    );
}

#[test]
fn a_file_with_a_key_or_without_certificates_is_rejected() {
    let key = "-----BEGIN EC PRIVATE KEY-----\nMHcCAQ==\n-----END EC PRIVATE KEY-----\n";

    for (text, reason) in [
        ("", "it is empty"),
        (" \n", "it is empty"),
        (key, "private key"),
        (&format!("{CA}{key}"), "private key"),
        ("not a certificate", "no certificate"),
        ("-----BEGIN PKCS7-----\nMIIB\n-----END PKCS7-----\n", "no certificate"),
    ] {
        let error = parse(text.as_bytes()).unwrap_err();
        assert!(error.contains(reason), "{text:?}: {error}");
    }
}
