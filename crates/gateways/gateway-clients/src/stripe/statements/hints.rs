//! Order numbers in the free-form fields of Stripe's objects. These fields may also hold personal data, so a value is
//! kept only if both its key and its form suggest an order number.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::Value;

/// Words that may follow "order" in a key. WooCommerce's `order_key` is a secret, and does not match.
const KEY_ENDINGS: [&str; 7] = ["id", "no", "num", "number", "code", "ref", "reference"];

const VALUE_BYTES_MAX: usize = 64;

/// The order numbers in an object's `metadata`.
#[derive(Default, Deserialize)]
#[serde(from = "Option<BTreeMap<String, Value>>")]
pub(super) struct OrderHints(pub(super) Vec<String>);

impl From<Option<BTreeMap<String, Value>>> for OrderHints {
    fn from(metadata: Option<BTreeMap<String, Value>>) -> Self {
        let hints = metadata
            .iter()
            .flatten()
            .filter(|(key, _)| names_order(key))
            .filter_map(|(_, value)| value.as_str())
            .filter(|value| is_order_number(value));

        Self(hints.map(str::to_owned).collect())
    }
}

/// Returns false for names, mail addresses, sentences and Stripe's customer IDs.
pub(super) fn is_order_number(value: &str) -> bool {
    value.len() <= VALUE_BYTES_MAX
        && value
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || b"-_#/".contains(&byte))
        && value.bytes().any(|byte| byte.is_ascii_digit())
        && !value.starts_with("cus_")
}

fn names_order(key: &str) -> bool {
    let mut key = key.to_ascii_lowercase();
    key.retain(char::is_alphanumeric);

    key == "order"
        || key
            .rsplit_once("order")
            .is_some_and(|(_, ending)| KEY_ENDINGS.contains(&ending))
}
