//! Properties and headers of a message that takes the place of a received one: of a retry, of a parked message, and of
//! one that is requeued.

use lapin::BasicProperties;
use lapin::types::{AMQPValue, FieldTable, ShortString};
use order::ParkReason;

use super::headers::{
    APP_ID, ATTEMPT_HEADER, ATTEMPTS_MADE_HEADER, COMPRESSION_HEADER, DELIVERY_TIME_HEADER, DETAIL_HEADER,
    HISTORY_HEADER, LEFT_OUT_HEADER, ORIGINAL_ID_HEADER, REASON_HEADER, UNTIL_HEADER, insert_text,
};
use crate::OutgoingMessage;

/// Maximum size of the original headers that are kept. With Overdue's own they must fit into one AMQP frame (128 KiB by
/// default).
const HEADER_BYTES_MAX: usize = 96 * 1024;

/// Maximum number of characters of the detail of a parked message, so that all headers fit into one frame.
const DETAIL_CHARACTERS_MAX: usize = 2_000;

/// Returns the properties of the new message. The original headers are replaced by `headers`.
///
/// Properties that the new message must not have are preserved as headers `x-overdue-original-…`: an expiration would
/// remove it from its queue, a user ID must be that of the publisher, and a priority would let it overtake others.
fn republished_properties(original: &BasicProperties, mut headers: FieldTable) -> BasicProperties {
    let number = |number: Option<u64>| number.map(|number| number.to_string());
    let text = |text: &Option<ShortString>| text.as_ref().map(|text| text.as_str().to_owned());

    // The properties of Overdue's own messages need not be preserved.
    let is_foreign = original.app_id().as_ref().is_none_or(|app| app.as_str() != APP_ID);
    let mut preserved = vec![(ORIGINAL_ID_HEADER, text(original.message_id()))];
    if is_foreign {
        preserved.extend([
            ("x-overdue-original-reply-to", text(original.reply_to())),
            ("x-overdue-original-expiration", text(original.expiration())),
            ("x-overdue-original-user-id", text(original.user_id())),
            ("x-overdue-original-app-id", text(original.app_id())),
            (
                "x-overdue-original-priority",
                number(original.priority().map(u64::from)),
            ),
            ("x-overdue-original-timestamp", number(*original.timestamp())),
        ]);
    }

    for (name, value) in preserved {
        if let Some(value) = value
            && !headers.contains_key(name)
        {
            insert_text(&mut headers, name, &value);
        }
    }

    let mut properties = BasicProperties::default().with_headers(headers);
    if let Some(content_type) = original.content_type() {
        properties = properties.with_content_type(content_type.clone());
    }
    if let Some(correlation_id) = original.correlation_id() {
        properties = properties.with_correlation_id(correlation_id.clone());
    }
    if let Some(encoding) = original.content_encoding() {
        properties = properties.with_content_encoding(encoding.clone());
    }
    if let Some(kind) = original.kind() {
        properties = properties.with_type(kind.clone());
    }

    properties
}

/// Returns the message that replaces a received one, whose properties and body are `original` and `body`.
/// `new_json_body` is an uncompressed replacement for the body, or `None` to keep it.
pub(crate) fn republished(
    exchange: &'static str,
    routing_key: String,
    (original, body): (&BasicProperties, &[u8]),
    headers: FieldTable,
    new_json_body: Option<Vec<u8>>,
) -> OutgoingMessage {
    let properties = match new_json_body {
        None => republished_properties(original, headers),
        Some(_) => republished_properties(original, without_headers(&headers, |name| name == COMPRESSION_HEADER))
            .with_content_type("application/json".into())
            .with_content_encoding("utf-8".into()),
    };

    OutgoingMessage {
        exchange,
        routing_key,
        body: new_json_body.unwrap_or_else(|| body.to_vec()),
        properties,
        mandatory: true,
    }
}

/// Returns the original headers, with three exceptions:
///
/// - Instructions to the broker get another name. `CC` and `BCC` would also send the message to other queues, and
///   `x-opt-delivery-time` would delay it.
/// - If the headers do not fit into a frame, the largest are left out, and [`LEFT_OUT_HEADER`] is added.
/// - Attempts and the time at which the message was to leave its lane are left out. The caller adds them if they are
///   still valid.
pub(crate) fn republished_headers(original: Option<&FieldTable>) -> FieldTable {
    let mut kept = FieldTable::default();
    let Some(original) = original else { return kept };

    let headers = if size_of_table(original) > HEADER_BYTES_MAX {
        &smallest_headers(original, HEADER_BYTES_MAX)
    } else {
        original
    };

    for (name, value) in headers.inner() {
        let name = match name.as_str() {
            "CC" => "x-overdue-original-cc".into(),
            "BCC" => "x-overdue-original-bcc".into(),
            DELIVERY_TIME_HEADER => "x-overdue-original-delivery-time".into(),
            ATTEMPT_HEADER | HISTORY_HEADER | UNTIL_HEADER => continue,
            _ => name.clone(),
        };
        kept.insert(name, value.clone());
    }

    kept
}

/// Returns the headers of a message to be parked: the original ones, the reason and the detail. The count of attempts
/// is left out, because a foreign publisher may have set it.
pub(crate) fn parked_headers(original: Option<&FieldTable>, reason: ParkReason, detail: &str) -> FieldTable {
    let mut headers = without_headers(&republished_headers(original), |name| name == ATTEMPTS_MADE_HEADER);
    insert_text(&mut headers, REASON_HEADER, reason.code());
    let detail: String = detail.chars().take(DETAIL_CHARACTERS_MAX).collect();
    insert_text(&mut headers, DETAIL_HEADER, &detail);

    headers
}

/// Returns the headers of a message to be handled again: the original ones without those of the broker's
/// dead-lettering.
pub(crate) fn retry_headers(original: Option<&FieldTable>) -> FieldTable {
    without_headers(&republished_headers(original), is_dead_letter_header)
}

/// Returns the headers except those whose names match.
pub(crate) fn without_headers(headers: &FieldTable, is_left_out: impl Fn(&str) -> bool) -> FieldTable {
    let mut kept = FieldTable::default();
    for (name, value) in headers.inner().iter().filter(|(name, _)| !is_left_out(name.as_str())) {
        kept.insert(name.clone(), value.clone());
    }
    kept
}

/// Returns true if the broker has written this header when it dead-lettered the message. If a message is published
/// again with these headers, the broker assumes that it is routed in a circle, and some versions drop it.
pub(crate) fn is_dead_letter_header(name: &str) -> bool {
    name == "x-death" || name.starts_with("x-first-death-") || name.starts_with("x-last-death-")
}

/// Returns the properties for a connection with this frame size. If the headers do not fit, the largest are left out.
pub(crate) fn fit_into_frame(properties: BasicProperties, frame_bytes_max: u32) -> BasicProperties {
    // Each of the other properties has at most 255 bytes.
    const OTHERS_BYTES_MAX: usize = 4 * 1024;

    let room = usize::try_from(frame_bytes_max)
        .unwrap_or(usize::MAX)
        .saturating_sub(OTHERS_BYTES_MAX);

    match properties.headers() {
        Some(headers) if size_of_table(headers) > room => {
            let headers = smallest_headers(headers, room);
            properties.with_headers(headers)
        }
        _ => properties,
    }
}

/// Returns as many headers as fit into this size, the smallest first, and [`LEFT_OUT_HEADER`].
fn smallest_headers(headers: &FieldTable, bytes_max: usize) -> FieldTable {
    let mut by_size: Vec<_> = headers
        .inner()
        .iter()
        .map(|(name, value)| (name, value, size_of_entry(name, value)))
        .collect();
    by_size.sort_by_key(|(.., size)| *size);

    let mut kept = FieldTable::default();
    insert_text(&mut kept, LEFT_OUT_HEADER, "too large");
    let mut bytes = size_of_table(&kept);
    for (name, value, size) in by_size {
        bytes += size;
        if bytes > bytes_max {
            break;
        }
        kept.insert(name.clone(), value.clone());
    }

    kept
}

/// Estimates the size of a table in AMQP's encoding, in which a name is preceded by its length, and a value by its type
/// and, unless it is a number, its length.
fn size_of_table(table: &FieldTable) -> usize {
    table
        .inner()
        .iter()
        .map(|(name, value)| size_of_entry(name, value))
        .sum()
}

fn size_of_entry(name: &ShortString, value: &AMQPValue) -> usize {
    1 + name.as_str().len() + size_of_value(value)
}

fn size_of_value(value: &AMQPValue) -> usize {
    const TYPE_AND_LENGTH: usize = 5;

    let content_bytes = match value {
        AMQPValue::ShortString(text) => text.as_str().len(),
        AMQPValue::LongString(text) => text.len(),
        AMQPValue::ByteArray(bytes) => bytes.len(),
        AMQPValue::FieldArray(values) => values.as_slice().iter().map(size_of_value).sum(),
        AMQPValue::FieldTable(table) => size_of_table(table),
        // All other types are numbers of at most eight bytes.
        _ => 8,
    };

    TYPE_AND_LENGTH + content_bytes
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::message::compression::compression_of;
    use crate::message::headers::text;

    #[test]
    fn republished_headers_cannot_route_and_always_fit() {
        let mut original = FieldTable::default();
        insert_text(&mut original, "CC", "elsewhere");
        insert_text(&mut original, "x-opt-delivery-time", "32503680000000");
        insert_text(&mut original, "tenant", "shop-7");

        let kept = republished_headers(Some(&original));
        assert!(!kept.contains_key("x-opt-delivery-time"));
        assert!(!kept.contains_key("CC"));
        assert!(kept.contains_key("x-overdue-original-cc"));
        assert!(kept.contains_key("tenant"));

        insert_text(&mut original, "note", &"x".repeat(HEADER_BYTES_MAX));
        let kept = republished_headers(Some(&original));
        assert!(!kept.contains_key("note"));
        assert!(kept.contains_key("tenant"));
        assert!(kept.contains_key(LEFT_OUT_HEADER));

        let properties = fit_into_frame(BasicProperties::default().with_headers(original), 8 * 1024);
        let small = properties.headers().clone().unwrap();
        assert!(!small.contains_key("note"));
        assert!(small.contains_key("tenant"));
        assert!(size_of_table(&small) < 4 * 1024);
    }

    #[test]
    fn retries_do_not_keep_dead_letter_headers() {
        let mut original = FieldTable::default();
        original.insert("x-death".into(), AMQPValue::FieldArray(Vec::new().into()));
        for name in ["x-first-death-queue", "x-last-death-reason", "x-death-note"] {
            insert_text(&mut original, name, "expired");
        }

        let kept: Vec<String> = retry_headers(Some(&original))
            .inner()
            .keys()
            .map(|name| name.as_str().to_owned())
            .collect();
        assert_eq!(kept, ["x-death-note"]);
    }

    #[test]
    fn a_new_body_does_not_count_as_compressed() {
        let mut headers = FieldTable::default();
        insert_text(&mut headers, COMPRESSION_HEADER, "application/x-gzip");
        insert_text(&mut headers, "task", "orders.close");
        let properties = BasicProperties::default()
            .with_headers(headers.clone())
            .with_content_encoding("binary".into());
        assert_eq!(compression_of(&properties).as_deref(), Some("application/x-gzip"));

        let OutgoingMessage { properties, .. } = republished(
            "",
            String::new(),
            (&properties, b"compressed"),
            headers,
            Some(b"{}".to_vec()),
        );

        assert_eq!(compression_of(&properties).as_deref(), Some("utf-8"));
        assert!(properties.headers().as_ref().unwrap().contains_key("task"));
    }

    #[test]
    fn the_first_message_id_is_kept_however_often_a_message_is_republished() {
        let first = BasicProperties::default().with_message_id("first".into());
        let headers = republished_properties(&first, FieldTable::default())
            .headers()
            .clone()
            .unwrap();

        let second = BasicProperties::default().with_message_id("second".into());
        let headers = republished_properties(&second, headers).headers().clone().unwrap();
        assert_eq!(text(&headers, ORIGINAL_ID_HEADER).as_deref(), Some("first"));
    }
}
