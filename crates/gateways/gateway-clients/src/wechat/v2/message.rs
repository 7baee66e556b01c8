//! Messages of API v2: a flat XML element, signed with the key that merchant and gateway share.

use std::collections::BTreeMap;

use data_encoding::HEXUPPER;
use md5::{Digest, Md5};
use ring::hmac;
use roxmltree::{Document, Node, ParsingOptions};
use subtle::ConstantTimeEq;

use crate::GatewayError;
use crate::gateway::parse::invalid;

/// Maximum size of a message. Real ones have about 1 KiB.
const BYTES_MAX: usize = 64 * 1024;

/// Maximum number of XML nodes, of which a field takes up to three. It also bounds the parser's recursion.
const NODES_MAX: u32 = 512;

/// Length of an MD5 signature in hexadecimal digits.
const MD5_HEX_LENGTH: usize = 32;

/// Signature algorithm of WeChat Pay's API v2.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SignType {
    /// MD5 of the fields and the key.
    Md5,
    /// HMAC-SHA256 of the same text.
    HmacSha256,
}

/// Fields of a request, response or notification. An empty field counts as missing, because it is not signed.
#[derive(Debug)]
pub(crate) struct Message(BTreeMap<String, String>);

impl Message {
    pub(crate) fn new(fields: &[(&str, &str)]) -> Self {
        Self(
            fields
                .iter()
                .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()))
                .collect(),
        )
    }

    /// Parses a message without verifying it. Errors quote none of its content.
    pub(crate) fn parse(body: &[u8]) -> Result<Self, GatewayError> {
        if body.len() > BYTES_MAX {
            return Err(invalid(&format!("the XML has more than {BYTES_MAX} bytes")));
        }

        let text = std::str::from_utf8(body).map_err(|_| invalid("the XML is not UTF-8"))?;
        let options = ParsingOptions {
            allow_dtd: false,
            nodes_limit: NODES_MAX,
            ..ParsingOptions::default()
        };
        let document = Document::parse_with_options(text.trim_start(), options).map_err(|error| match error {
            roxmltree::Error::DtdDetected => invalid("the XML has a DTD"),
            roxmltree::Error::NodesLimitReached => invalid(&format!("the XML has more than {NODES_MAX} nodes")),
            error => invalid(&format!("the body is not XML at {}", error.pos())),
        })?;

        // Nested and repeated fields are rejected, because another parser could read a different value from them.
        let mut fields = BTreeMap::new();
        for field in document.root_element().children().filter(Node::is_element) {
            let name = field.tag_name().name();
            let value = field.text().unwrap_or_default();
            let is_repeated = fields.insert(name.to_owned(), value.to_owned()).is_some();

            if is_repeated || !field.children().all(|child| child.is_text()) {
                return Err(invalid("the XML has a nested or repeated field"));
            }
        }

        Ok(Self(fields))
    }

    pub(crate) fn get(&self, name: &str) -> Option<&str> {
        self.0.get(name).map(String::as_str).filter(|value| !value.is_empty())
    }

    pub(super) fn require(&self, name: &str) -> Result<&str, GatewayError> {
        self.get(name).ok_or_else(|| invalid(&format!("{name} is missing")))
    }

    /// Signs the message and returns it as XML.
    pub(crate) fn into_signed_xml(mut self, key: &str, sign_type: SignType) -> String {
        if sign_type == SignType::HmacSha256 {
            self.0.insert("sign_type".to_owned(), "HMAC-SHA256".to_owned());
        }
        self.0.insert("sign".to_owned(), self.signature(key, sign_type));

        let escape = |value: &str| value.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;");
        let fields: String = self
            .0
            .iter()
            .map(|(name, value)| format!("<{name}>{}</{name}>", escape(value)))
            .collect();

        format!("<xml>{fields}</xml>")
    }

    /// Verifies the signature. Its length determines the algorithm, because the gateway mostly omits `sign_type`, and
    /// signs a notification in the way that the shop chose for the trade.
    pub(super) fn verify(&self, key: &str) -> Result<(), GatewayError> {
        let signature = self.get("sign").ok_or_else(|| invalid("the signature is missing"))?;
        let sign_type = if signature.len() == MD5_HEX_LENGTH {
            SignType::Md5
        } else {
            SignType::HmacSha256
        };

        let is_valid = self.signature(key, sign_type).as_bytes().ct_eq(signature.as_bytes());
        if is_valid.into() {
            Ok(())
        } else {
            Err(invalid("the signature is wrong"))
        }
    }

    fn signature(&self, key: &str, sign_type: SignType) -> String {
        let fields: String = self
            .0
            .iter()
            .filter(|(name, value)| *name != "sign" && !value.is_empty())
            .map(|(name, value)| format!("{name}={value}&"))
            .collect();
        let text = format!("{fields}key={key}");

        match sign_type {
            SignType::Md5 => HEXUPPER.encode(&Md5::digest(text)),
            SignType::HmacSha256 => {
                let key = hmac::Key::new(hmac::HMAC_SHA256, key.as_bytes());
                HEXUPPER.encode(hmac::sign(&key, text.as_bytes()).as_ref())
            }
        }
    }
}

/// Returns true if a body starts like XML, with or without a byte-order mark.
pub(crate) fn is_xml(body: &[u8]) -> bool {
    body.strip_prefix("\u{feff}".as_bytes())
        .unwrap_or(body)
        .trim_ascii_start()
        .starts_with(b"<")
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEY: &str = "0123456789abcdef0123456789abcdef";

    #[test]
    fn signatures_equal_those_of_other_implementations() {
        let fields = [
            ("out_trade_no", "842317"),
            ("appid", "wx1"),
            ("mch_id", "1900000001"),
            ("nonce_str", "abc"),
            ("a", ""),
        ];

        for (sign_type, expected) in [
            (SignType::Md5, "069BDD060870DA2935FEE3818DC8AF72"),
            (
                SignType::HmacSha256,
                "2BF4254D9724BBC0E878D0A3ACD3787A65E87B749CC254CD08A2C71E0E598040",
            ),
        ] {
            let xml = Message::new(&fields).into_signed_xml(KEY, sign_type);
            let message = Message::parse(xml.as_bytes()).unwrap();

            assert_eq!(message.get("sign"), Some(expected));
            assert_eq!(message.verify(KEY), Ok(()));
            assert!(message.verify(&KEY.to_uppercase()).is_err());
        }
    }

    #[test]
    fn markup_in_values_is_escaped() {
        let value = " 茶 </a><b>&amp; ]]> ";
        let xml = Message::new(&[("a", value)]).into_signed_xml(KEY, SignType::Md5);
        assert_eq!(Message::parse(xml.as_bytes()).unwrap().get("a"), Some(value));
    }

    #[test]
    fn cdata_and_a_byte_order_mark_are_accepted() {
        let xml = "\u{feff}<?xml version=\"1.0\"?>\n<xml>\n<a><![CDATA[1<]]]]><![CDATA[>]]>&amp;</a>\n</xml>";
        assert!(is_xml(xml.as_bytes()));
        assert_eq!(Message::parse(xml.as_bytes()).unwrap().get("a"), Some("1<]]>&"));
    }

    #[test]
    fn ambiguous_and_oversized_xml_is_rejected() {
        for (xml, reason) in [
            ("<!DOCTYPE xml [<!ENTITY a \"1\">]><xml><a>&a;</a></xml>", "DTD"),
            ("<xml><a>1</a><a>2</a></xml>", "repeated"),
            ("<xml><a>1<b>2</b></a></xml>", "nested"),
            ("<xml><a>1<!-- -->2</a></xml>", "nested"),
            ("<xml><a>1</a>", "not XML"),
            (&"<a>".repeat(20_000), "nodes"),
            (&format!("<xml><a>{}</a></xml>", "1".repeat(BYTES_MAX)), "bytes"),
        ] {
            let error = Message::parse(xml.as_bytes()).unwrap_err().to_string();
            assert!(error.contains(reason), "{reason}: {error}");
        }
    }
}
