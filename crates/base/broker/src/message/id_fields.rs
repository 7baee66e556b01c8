//! Extraction of the order ID from JSON in a shop's own format, by the fields that `OVERDUE_ORDER_ID_FIELD` names.

use std::borrow::Cow;
use std::collections::HashMap;
use std::str::FromStr;
use std::sync::Arc;

use serde_json::value::RawValue;

/// The fields in which a shop's own JSON objects name their order: names of fields or JSON pointers (RFC 6901), of
/// which the first that holds an ID counts. Empty by default, so that such objects are parked.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct IdFields(Arc<[String]>);

impl FromStr for IdFields {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let names: Vec<String> = text.split(',').map(|name| name.trim().to_owned()).collect();
        if names.iter().any(String::is_empty) {
            return Err(
                "it must be the name of a field, such as orderId, or a JSON pointer, such as /data/orderId".to_owned(),
            );
        }

        Ok(Self(names.into()))
    }
}

impl IdFields {
    /// Returns the ID in a JSON object, or list, if one of these fields holds one. Celery, for example, writes a list:
    /// `[[842317], {}, {…}]`.
    pub(crate) fn id_in(&self, json: &str) -> Option<String> {
        self.0.iter().find_map(|name| {
            let value = match name.strip_prefix('/') {
                Some(pointer) => follow_pointer(json, pointer)?,
                None => field(json, name)?,
            };

            id_of(value).map(Cow::into_owned)
        })
    }
}

/// Returns the value at a JSON pointer, which is given without its leading slash.
fn follow_pointer<'a>(json: &'a str, pointer: &str) -> Option<&'a RawValue> {
    let mut value = json;
    for segment in pointer.split('/') {
        // A JSON pointer writes `/` in a name as `~1`, and `~` as `~0`.
        let name = segment.replace("~1", "/").replace("~0", "~");
        value = field(value, &name)?.get();
    }

    serde_json::from_str(value).ok()
}

/// Returns the value of this name in an object, or at this index of a list. The raw text keeps all digits of a number.
fn field<'a>(json: &'a str, name: &str) -> Option<&'a RawValue> {
    if json.trim_start().starts_with('[') {
        let entries: Vec<&'a RawValue> = serde_json::from_str(json).ok()?;
        return entries.get(name.parse::<usize>().ok()?).copied();
    }

    let fields: HashMap<Cow<'a, str>, &'a RawValue> = serde_json::from_str(json).ok()?;
    fields.get(name).copied()
}

/// Returns an ID that is a JSON string or an integer of any length.
pub(crate) fn id_of(value: &RawValue) -> Option<Cow<'_, str>> {
    let json = value.get();
    if json.starts_with('"') {
        return serde_json::from_str(json).ok();
    }

    is_whole_number(json).then_some(Cow::Borrowed(json))
}

/// Returns true for a number without a fraction or an exponent. The ID of `842317.0` would be ambiguous.
fn is_whole_number(json: &str) -> bool {
    let digits = json.strip_prefix('-').unwrap_or(json);
    !digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_digit())
}
