//! The body of a timeout message, which names orders, or timers.
//!
//! There are two forms: a bare order ID in UTF-8 (`842317`), or
//! `{"v":1,"orders":[{"id":"842317","due":"2026-11-22T08:30:00Z"}]}`. `due` is optional, and ignored if it is invalid.
//! An entry for a timer has the timer's name as its ID (`receipt:842317`). Workers buffer Overdue's own messages until
//! `due`, but the deadline in the order store decides.
//!
//! The forms that frameworks write are also supported: an ID as a JSON string or number, or in a list; an ID after a
//! byte-order mark or before a line end; an object of the shop's own ([`IdFields`]); and a value that Java has
//! serialised.

use std::borrow::Cow;

use order::{Deadline, TimeoutId, TimeoutKind};
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use support::plural::counted;

use super::compression::decompressed;
pub use super::decode_error::{BODY_BYTES_MAX, DecodeError, ORDERS_MAX};
use super::id_fields::{IdFields, id_of};
use super::java::java_id;

/// The version that this program writes and reads.
const VERSION: u8 = 1;

/// The content of a message of which at least a part could be read.
#[derive(Debug)]
pub struct Decoded {
    /// The orders, or timers, in the order of the message.
    pub ids: Vec<TimeoutId>,
    /// The deadline of each order in `ids`. The whole list is `None` if any entry is bad or lacks a valid deadline.
    pub deadlines: Option<Vec<Deadline>>,
    /// Entries without a valid ID.
    pub bad_entries: Vec<BadEntry>,
}

/// An entry that cannot be read, in a message with others that can.
#[derive(Debug)]
pub struct BadEntry {
    /// The entry, byte for byte.
    pub json: Box<RawValue>,
    /// The reason why the entry cannot be read.
    pub error: DecodeError,
}

/// The form in which messages are written.
#[derive(Serialize)]
struct Envelope<E> {
    v: u8,
    orders: Vec<E>,
}

/// The form in which entries are written.
#[derive(Serialize)]
struct Entry<'a> {
    id: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    due: Option<String>,
}

/// Writes a body that names these orders, or timers, with their deadlines.
///
/// # Panics
/// If there are none, or more than [`ORDERS_MAX`]. The caller must group them.
#[must_use]
pub fn encode(ids: &[(TimeoutId, Deadline)]) -> Vec<u8> {
    assert!(
        (1..=ORDERS_MAX).contains(&ids.len()),
        "{} in one message",
        counted(ids.len(), "order")
    );

    let entries = ids.iter().map(|(id, due)| Entry {
        id: id.as_str(),
        due: Some(due.to_string()),
    });
    encode_envelope(entries.collect())
}

/// Writes a body that names these orders, or timers, without their deadlines.
#[must_use]
pub fn encode_ids(ids: &[TimeoutId]) -> Vec<u8> {
    let entries = ids.iter().map(|id| Entry {
        id: id.as_str(),
        due: None,
    });
    encode_envelope(entries.collect())
}

/// Writes a body of entries that are kept byte for byte, so that bad entries can be parked as they arrived.
#[must_use]
pub fn encode_entries(entries: &[&RawValue]) -> Vec<u8> {
    encode_envelope(entries.to_vec())
}

fn encode_envelope<E: Serialize>(orders: Vec<E>) -> Vec<u8> {
    // Strings and valid JSON can always be serialised.
    serde_json::to_vec(&Envelope { v: VERSION, orders }).unwrap_or_default()
}

/// Reads the body of a message of this kind, and decompresses it first if necessary. `compression` is the message's
/// content encoding, or the value of Celery's header `compression`.
pub fn read_body(
    kind: TimeoutKind,
    body: &[u8],
    compression: Option<&str>,
    id_fields: &IdFields,
) -> Result<Decoded, DecodeError> {
    decode(kind, &decompressed(compression, body)?, id_fields)
}

/// Reads the decompressed body of a message of this kind. `fields` are the fields in which a shop's own objects name
/// their order. Single bad entries are not an error: they are returned alongside the good ones.
pub fn decode(kind: TimeoutKind, body: &[u8], fields: &IdFields) -> Result<Decoded, DecodeError> {
    if body.len() > BODY_BYTES_MAX {
        return Err(DecodeError::TooLarge(body.len()));
    }

    if let Some(id) = java_id(body) {
        return decode_id(kind, &id?);
    }

    let text = std::str::from_utf8(body).map_err(|error| DecodeError::NotUtf8(error.valid_up_to()))?;
    decode_text(kind, text, fields)
}

fn decode_text(kind: TimeoutKind, text: &str, fields: &IdFields) -> Result<Decoded, DecodeError> {
    // No ID starts or ends with white space, a byte-order mark, or the NUL that ends a string in C.
    let text = text.trim_matches(|c: char| c.is_whitespace() || matches!(c, '\u{feff}' | '\0'));

    match text.as_bytes().first() {
        Some(b'{') => decode_object(kind, text, fields),
        Some(b'[') => match fields.id_in(text) {
            Some(id) => decode_id(kind, &id),
            None => decode_entries(kind, raw(text)?, fields),
        },
        // Some frameworks write strings as JSON, and others encode JSON as a JSON string.
        Some(b'"') => match serde_json::from_str::<String>(text) {
            Ok(text) if text.starts_with(['{', '[']) => decode_text(kind, &text, fields),
            Ok(text) => decode_id(kind, &text),
            Err(error) => Err(not_json(&error)),
        },
        _ => decode_id(kind, text),
    }
}

fn decode_id(kind: TimeoutKind, id: &str) -> Result<Decoded, DecodeError> {
    Ok(Decoded {
        ids: vec![TimeoutId::parse(kind, id)?],
        deadlines: None,
        bad_entries: Vec::new(),
    })
}

fn decode_object(kind: TimeoutKind, text: &str, fields: &IdFields) -> Result<Decoded, DecodeError> {
    #[derive(Deserialize)]
    struct Parts<'a> {
        #[serde(borrow)]
        orders: Option<&'a RawValue>,
    }

    let error = match envelope(text) {
        Ok(Parts { orders: Some(orders) }) => return decode_entries(kind, orders, fields),
        Ok(Parts { orders: None }) => DecodeError::NoOrders,
        Err(error @ (DecodeError::OtherForm | DecodeError::UnknownVersion(_))) => error,
        Err(error) => return Err(error),
    };

    // The object is not a valid message of version 1, but it may be in the shop's own format, even if it has a field
    // `v`. `error` is returned only if none of the configured fields holds an ID.
    let id = fields.id_in(text).ok_or(error)?;
    decode_id(kind, &id)
}

fn decode_entries(kind: TimeoutKind, entries: &RawValue, fields: &IdFields) -> Result<Decoded, DecodeError> {
    let entries: Vec<&RawValue> = serde_json::from_str(entries.get()).map_err(|_| DecodeError::NoOrders)?;
    if entries.is_empty() {
        return Err(DecodeError::NoOrders);
    }
    if entries.len() > ORDERS_MAX {
        return Err(DecodeError::TooManyOrders(entries.len()));
    }

    let mut ids = Vec::with_capacity(entries.len());
    let mut deadlines = Vec::with_capacity(entries.len());
    let mut bad_entries = Vec::new();
    for entry in &entries {
        match decode_entry(kind, entry, fields) {
            Ok((id, deadline)) => {
                ids.push(id);
                deadlines.extend(deadline);
            }
            Err(error) => bad_entries.push(BadEntry {
                json: (*entry).to_owned(),
                error,
            }),
        }
    }

    let deadlines = (deadlines.len() == entries.len()).then_some(deadlines);
    Ok(Decoded {
        ids,
        deadlines,
        bad_entries,
    })
}

fn raw(json: &str) -> Result<&RawValue, DecodeError> {
    serde_json::from_str(json).map_err(|error| not_json(&error))
}

fn not_json(error: &serde_json::Error) -> DecodeError {
    DecodeError::NotJson {
        line: error.line(),
        column: error.column(),
    }
}

/// Checks that a JSON object has `"v":1`, and reads the fields that `P` declares. The version is read first, so that an
/// object of a later version is reported as an unknown version and not as invalid JSON.
pub(crate) fn envelope<'a, P: Deserialize<'a>>(text: &'a str) -> Result<P, DecodeError> {
    #[derive(Deserialize)]
    struct Version<'a> {
        #[serde(borrow)]
        v: Option<&'a RawValue>,
    }

    let version: Version<'a> = serde_json::from_str(text).map_err(|error| not_json(&error))?;
    match version.v.map(RawValue::get) {
        Some(version) if version.parse() == Ok(VERSION) => serde_json::from_str(text).map_err(|error| not_json(&error)),
        Some(other) => Err(DecodeError::UnknownVersion(other.chars().take(20).collect())),
        None => Err(DecodeError::OtherForm),
    }
}

fn decode_entry(
    kind: TimeoutKind,
    entry: &RawValue,
    fields: &IdFields,
) -> Result<(TimeoutId, Option<Deadline>), DecodeError> {
    #[derive(Deserialize)]
    struct Parts<'a> {
        #[serde(borrow)]
        id: Option<&'a RawValue>,
        #[serde(borrow)]
        due: Option<&'a RawValue>,
    }

    if let Some(id) = id_of(entry) {
        return Ok((TimeoutId::parse(kind, &id)?, None));
    }

    let parts: Parts<'_> = serde_json::from_str(entry.get()).map_err(|_| DecodeError::MalformedEntry)?;
    // The `id` of a shop's own object may be that of another thing, so the configured fields take precedence.
    let id = match fields.id_in(entry.get()) {
        Some(id) => Cow::Owned(id),
        None => parts.id.and_then(id_of).ok_or(DecodeError::MalformedEntry)?,
    };
    let deadline = parts.due.and_then(decode_deadline);

    Ok((TimeoutId::parse(kind, &id)?, deadline))
}

fn decode_deadline(due: &RawValue) -> Option<Deadline> {
    let text: Cow<'_, str> = serde_json::from_str(due.get()).ok()?;
    text.parse().ok()
}

#[cfg(test)]
mod tests;
