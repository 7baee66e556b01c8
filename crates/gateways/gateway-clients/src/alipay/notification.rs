//! Parses Alipay's notifications, which are URL-encoded forms. The parameter `charset` of a form names its encoding,
//! which may be GBK even if the trade was created in UTF-8.

use std::collections::BTreeMap;

use encoding_rs::Encoding;
use percent_encoding::percent_decode;

use crate::GatewayError;
use crate::gateway::parse::{invalid, truncate};

/// Form with its names and values as they were signed: percent-decoded, and still in the original encoding.
pub(super) struct NotificationForm {
    pairs: BTreeMap<Vec<u8>, Vec<u8>>,
}

/// Parameters that are not part of the signed text.
const UNSIGNED: [&[u8]; 2] = [b"sign", b"sign_type"];

impl NotificationForm {
    /// Reads a form. Duplicate names are rejected, because one value could be signed and the other one used.
    pub(super) fn parse(body: &[u8]) -> Result<Self, GatewayError> {
        let mut pairs = BTreeMap::new();
        for pair in body.split(|byte| *byte == b'&').filter(|pair| !pair.is_empty()) {
            let mut parts = pair.splitn(2, |byte| *byte == b'=');
            let name = url_decode(parts.next().unwrap_or_default());
            let value = url_decode(parts.next().unwrap_or_default());

            if pairs.insert(name.clone(), value).is_some() {
                let name = truncate(&String::from_utf8_lossy(&name));
                return Err(GatewayError::Protocol(format!("{name:?} occurs twice")));
            }
        }

        Ok(Self { pairs })
    }

    /// Returns the bytes that may have been signed: pairs `name=value`, sorted by name and joined by `&`. Alipay's
    /// documentation omits empty values, but its SDK for Java includes them.
    pub(super) fn signing_candidates(&self) -> [Vec<u8>; 2] {
        let mut without_empty = Vec::new();
        let mut with_empty = Vec::new();

        for (name, value) in &self.pairs {
            if UNSIGNED.contains(&name.as_slice()) {
                continue;
            }

            let pair = [name.as_slice(), b"=", value].concat();
            if !value.is_empty() {
                without_empty.push(pair.clone());
            }
            with_empty.push(pair);
        }

        [without_empty.join(&b'&'), with_empty.join(&b'&')]
    }

    /// Returns the non-empty parameters, decoded from the form's charset.
    pub(super) fn decode(&self) -> Result<BTreeMap<String, String>, GatewayError> {
        let encoding = match self.pairs.get(b"charset".as_slice()) {
            Some(charset) if !charset.is_empty() => {
                Encoding::for_label(charset).ok_or_else(|| invalid("the charset is not supported"))?
            }
            _ => encoding_rs::UTF_8,
        };

        let decode = |bytes: &[u8]| encoding.decode_without_bom_handling(bytes).0.into_owned();
        let parameters = self
            .pairs
            .iter()
            .filter(|(_, value)| !value.is_empty())
            .map(|(name, value)| (decode(name), decode(value)))
            .collect();
        Ok(parameters)
    }
}

fn url_decode(part: &[u8]) -> Vec<u8> {
    let spaced: Vec<u8> = part
        .iter()
        .map(|byte| if *byte == b'+' { b' ' } else { *byte })
        .collect();
    percent_decode(&spaced).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn subject(body: &[u8]) -> Result<String, GatewayError> {
        let parameters = NotificationForm::parse(body)?.decode()?;
        Ok(parameters["subject"].clone())
    }

    #[test]
    fn forms_are_decoded_with_their_charset() {
        assert_eq!(subject(b"subject=%E8%8C%B6+1").unwrap(), "茶 1");
        assert_eq!(subject(b"charset=&subject=%E8%8C%B6+1").unwrap(), "茶 1");
        assert_eq!(subject(b"charset=utf-8&subject=%E8%8C%B6+1").unwrap(), "茶 1");
        assert_eq!(subject(b"charset=GBK&subject=%B2%E8+1").unwrap(), "茶 1");
        assert_eq!(subject(b"charset=gb2312&subject=%B2%E8+1").unwrap(), "茶 1");
        assert!(subject(b"charset=klingon&subject=1").is_err());
    }

    #[test]
    fn duplicate_parameters_are_rejected() {
        assert!(NotificationForm::parse(b"a=1&a=2").is_err());
    }

    #[test]
    fn signing_candidates_keep_the_original_encoding() {
        let form = NotificationForm::parse(b"b=%B2%E8&sign=x&c=&a=1%262&sign_type=RSA2&charset=GBK").unwrap();

        let [without_empty, with_empty] = form.signing_candidates();
        assert_eq!(without_empty, b"a=1&2&b=\xb2\xe8&charset=GBK");
        assert_eq!(with_empty, b"a=1&2&b=\xb2\xe8&c=&charset=GBK");
    }
}
