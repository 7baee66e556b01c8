//! Messages of WeChat Pay v2: their XML, signatures and encryption.

use std::collections::BTreeMap;

use aes::Aes256;
use aes::cipher::{BlockCipherEncrypt, KeyInit};
use data_encoding::{BASE64, HEXLOWER, HEXUPPER};
use md5::{Digest, Md5};
use ring::hmac;
use serde_json::Value;

const AES_BLOCK_BYTES: usize = 16;

/// Algorithm of a signature.
#[derive(Clone, Copy)]
pub(crate) enum SignType {
    Md5,
    HmacSha256,
}

/// Fields of a message, sorted by name.
#[derive(Default)]
pub(super) struct Fields(BTreeMap<String, String>);

impl Fields {
    /// Parses a flat document with the root `<xml>`.
    pub(super) fn parse(body: &[u8]) -> Option<Self> {
        let document = roxmltree::Document::parse(std::str::from_utf8(body).ok()?).ok()?;
        let root = document.root_element();
        if !root.has_tag_name("xml") {
            return None;
        }

        let mut fields = Self::default();
        for node in root.children().filter(roxmltree::Node::is_element) {
            fields.set(node.tag_name().name(), node.text().unwrap_or_default());
        }

        Some(fields)
    }

    /// Adds the members of a flat JSON object, except those that are null.
    pub(super) fn with(mut self, object: &Value) -> Self {
        for (name, value) in object.as_object().into_iter().flatten() {
            match value {
                Value::Null => {}
                Value::String(text) => self.set(name, text),
                number => self.set(name, &number.to_string()),
            }
        }
        self
    }

    pub(super) fn set(&mut self, name: &str, value: &str) {
        self.0.insert(name.to_owned(), value.to_owned());
    }

    /// Returns a field. The protocol treats missing and empty fields alike.
    pub(super) fn get(&self, name: &str) -> &str {
        self.0.get(name).map_or("", String::as_str)
    }

    /// Computes the value of `sign`.
    pub(super) fn signature(&self, sign_type: SignType, key: &str) -> String {
        let pairs: Vec<String> = self
            .0
            .iter()
            .filter(|(name, value)| *name != "sign" && !value.is_empty())
            .map(|(name, value)| format!("{name}={value}"))
            .collect();
        let text = format!("{}&key={key}", pairs.join("&"));

        match sign_type {
            SignType::Md5 => HEXUPPER.encode(&Md5::digest(text)),
            SignType::HmacSha256 => {
                let key = hmac::Key::new(hmac::HMAC_SHA256, key.as_bytes());
                HEXUPPER.encode(hmac::sign(&key, text.as_bytes()).as_ref())
            }
        }
    }

    /// Encodes the fields like the gateway: one per line, amounts as plain text and all others in CDATA.
    pub(super) fn to_xml(&self, root: &str) -> Vec<u8> {
        let element = |(name, value): (&String, &String)| {
            if name.contains("_fee") && value.parse::<i64>().is_ok() {
                format!("<{name}>{value}</{name}>\n")
            } else {
                // `]]>` would end the CDATA section, so it is split across two sections.
                format!(
                    "<{name}><![CDATA[{}]]></{name}>\n",
                    value.replace("]]>", "]]]]><![CDATA[>")
                )
            }
        };
        let elements: String = self.0.iter().map(element).collect();

        format!("<{root}>{elements}</{root}>").into_bytes()
    }

    /// Encrypts the fields for `req_info`, with AES-256 in ECB mode and PKCS#7 padding.
    pub(super) fn encrypt(&self, key: &str) -> String {
        // The AES key is the MD5 hash of the API key in hexadecimal digits.
        let mut aes_key = [0; 32];
        HEXLOWER.encode_mut(&Md5::digest(key), &mut aes_key);
        let cipher = Aes256::new(&aes_key.into());

        let mut data = self.to_xml("root");
        let padding = AES_BLOCK_BYTES - data.len() % AES_BLOCK_BYTES;
        data.resize(data.len() + padding, padding as u8);

        let (blocks, _) = data.as_chunks_mut::<AES_BLOCK_BYTES>();
        for block in blocks {
            cipher.encrypt_block(block.into());
        }
        BASE64.encode(&data)
    }
}
