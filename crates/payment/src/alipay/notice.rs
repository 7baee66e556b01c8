//! Parses Alipay's notifications, which are URL-encoded forms. The parameter `charset` of a form names its encoding,
//! which may be GBK even if the trade was created in UTF-8.

use std::collections::BTreeMap;

use encoding_rs::Encoding;
use percent_encoding::percent_decode;

use crate::GatewayFault;
use crate::gateway::{invalid, shortened};

/// Form with its names and values as they were signed: percent-decoded, and still in the original encoding.
pub(super) struct Notice {
    pairs: BTreeMap<Vec<u8>, Vec<u8>>,
}

/// Parameters that are not part of the signed text.
const UNSIGNED: [&[u8]; 2] = [b"sign", b"sign_type"];

impl Notice {
    /// Reads a form. Duplicate names are rejected, because one value could be signed and the other one used.
    pub(super) fn read(body: &[u8]) -> Result<Self, GatewayFault> {
        let mut pairs = BTreeMap::new();
        for pair in body.split(|byte| *byte == b'&').filter(|pair| !pair.is_empty()) {
            let end = pair.iter().position(|byte| *byte == b'=').unwrap_or(pair.len());
            let (name, value) = (decoded(&pair[..end]), decoded(pair.get(end + 1..).unwrap_or_default()));
            if pairs.insert(name.clone(), value).is_some() {
                let name = shortened(&String::from_utf8_lossy(&name));
                return Err(GatewayFault::Protocol(format!("{name:?} occurs twice")));
            }
        }
        Ok(Self { pairs })
    }

    /// Returns the texts that may have been signed: pairs `name=value`, sorted by name and joined by `&`. Alipay's
    /// documentation omits empty values, but its SDK for Java includes them.
    pub(super) fn texts_to_sign(&self) -> [Vec<u8>; 2] {
        let text = |with_empty: bool| {
            let signed = self
                .pairs
                .iter()
                .filter(|(name, _)| !UNSIGNED.contains(&name.as_slice()));
            let signed = signed.filter(|(_, value)| with_empty || !value.is_empty());
            signed
                .map(|(name, value)| [name, &b"="[..], value].concat())
                .collect::<Vec<_>>()
                .join(&b'&')
        };
        [text(false), text(true)]
    }

    /// Returns the non-empty values as text.
    pub(super) fn texts(&self) -> Result<BTreeMap<String, String>, GatewayFault> {
        let charset = self.pairs.get(&b"charset"[..]).filter(|charset| !charset.is_empty());
        let encoding = charset.map_or(Some(encoding_rs::UTF_8), |charset| Encoding::for_label(charset));
        let encoding = encoding.ok_or_else(|| invalid("the charset is not supported"))?;
        let text = |bytes: &[u8]| encoding.decode_without_bom_handling(bytes).0.into_owned();
        let filled = self.pairs.iter().filter(|(_, value)| !value.is_empty());
        Ok(filled.map(|(name, value)| (text(name), text(value))).collect())
    }
}

fn decoded(part: &[u8]) -> Vec<u8> {
    let spaced: Vec<u8> = part
        .iter()
        .map(|byte| if *byte == b'+' { b' ' } else { *byte })
        .collect();
    percent_decode(&spaced).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn forms_are_read_in_the_encoding_that_they_name() {
        let subject = |body: &[u8]| {
            Notice::read(body)
                .and_then(|notice| notice.texts())
                .map(|texts| texts["subject"].clone())
        };
        assert_eq!(subject(b"subject=%E8%8C%B6+1").unwrap(), "茶 1");
        assert_eq!(subject(b"charset=utf-8&subject=%E8%8C%B6+1").unwrap(), "茶 1");
        assert_eq!(subject(b"charset=GBK&subject=%B2%E8+1").unwrap(), "茶 1");
        assert_eq!(subject(b"charset=gb2312&subject=%B2%E8+1").unwrap(), "茶 1");
        assert!(subject(b"charset=klingon&subject=1").is_err());
        assert!(Notice::read(b"a=1&a=2").is_err());
    }

    #[test]
    fn the_text_that_is_signed_keeps_its_bytes() {
        let notice = Notice::read(b"b=%B2%E8&sign=x&c=&a=1%262&sign_type=RSA2&charset=GBK").unwrap();
        let [without, with] = notice.texts_to_sign();
        assert_eq!(without, b"a=1&2&b=\xb2\xe8&charset=GBK");
        assert_eq!(with, b"a=1&2&b=\xb2\xe8&c=&charset=GBK");
    }
}
