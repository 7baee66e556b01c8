use super::*;

/// Certificate of an authority, and one that it has issued for a server.
const AUTHORITY: &str = include_str!("../../../samples/authority.pem");
const SERVER: &str = include_str!("../../../samples/server.pem");

/// Returns the number of usable certificates, and the reasons why the others cannot be used.
fn parsed(text: &str) -> Result<(usize, String), String> {
    let (usable, unusable): (Vec<_>, Vec<_>) = certificates(text.as_bytes())?.into_iter().partition(Result::is_ok);
    Ok((
        usable.len(),
        unusable
            .into_iter()
            .filter_map(Result::err)
            .collect::<Vec<_>>()
            .join("; "),
    ))
}

#[test]
fn every_usual_form_of_a_file_is_read() {
    let alone = Ok((1, String::new()));
    for text in [
        AUTHORITY.to_owned(),
        AUTHORITY.replace('\n', "\r\n"),
        AUTHORITY.replace('\n', "\n  "),
        format!("# Unternehmens-CA \u{fffd}\n{AUTHORITY}\n\n"),
        AUTHORITY.replace("CERTIFICATE", "X509 CERTIFICATE"),
    ] {
        assert_eq!(parsed(&text), alone, "{text}");
    }
    let der = block(AUTHORITY.strip_prefix(BEGIN).unwrap()).1.unwrap();
    assert!(matches!(certificates(&der).unwrap().as_slice(), [Ok(certificate)] if **certificate == der));
    // Files without a line end, and with a byte-order mark, that were joined.
    let joined = format!("{}\u{feff}{AUTHORITY}{AUTHORITY}", AUTHORITY.trim_end());
    assert_eq!(parsed(&joined), Ok((3, String::new())));
}

#[test]
fn each_certificate_that_cannot_be_used_is_named() {
    let damaged = AUTHORITY.replace("MII", "MIX");
    let cut = &AUTHORITY[..AUTHORITY.len() / 2];
    let (usable, unusable) = parsed(&format!("{damaged}{AUTHORITY}{SERVER}{cut}")).unwrap();
    assert_eq!(usable, 1, "{unusable}");
    let reasons: Vec<&str> = unusable.split("; ").collect();
    assert_eq!(
        reasons,
        [
            "certificate 1 is damaged or incomplete",
            "certificate 3 (CN=orders.example) belongs to a server or client, not to an authority",
            "certificate 4 is damaged or incomplete",
        ]
    );
}

#[test]
fn a_file_without_certificates_is_refused_with_the_reason() {
    let key = "-----BEGIN EC PRIVATE KEY-----\nMHcCAQ==\n-----END EC PRIVATE KEY-----\n";
    for (text, reason) in [
        ("", "it is empty"),
        (" \n", "it is empty"),
        (key, "private key"),
        (&format!("{AUTHORITY}{key}"), "private key"),
        ("not a certificate", "no certificate"),
        ("-----BEGIN PKCS7-----\nMIIB\n-----END PKCS7-----\n", "no certificate"),
    ] {
        let refused = parsed(text).unwrap_err();
        assert!(refused.contains(reason), "{text:?}: {refused}");
    }
}
