//! Names of the headers that Overdue uses, and functions that read and write them. Overdue counts attempts in its own
//! headers. The broker's count in `x-death` cannot serve, because a retry is a newly published message, and RabbitMQ 4
//! ignores an `x-death` that a client sends.

use lapin::BasicProperties;
use lapin::types::{AMQPValue, FieldTable};
use order::Attempts;
use time::OffsetDateTime;
use trace::TraceParent;

/// `app_id` of all messages that Overdue publishes.
pub(crate) const APP_ID: &str = "overdue";

/// Number of attempts that did not settle the orders of a message.
pub(crate) const ATTEMPT_HEADER: &str = "x-overdue-attempt";

/// Results of the last attempts: a list of strings.
pub(crate) const HISTORY_HEADER: &str = "x-overdue-history";

/// Time at which a message is to leave its lane, in milliseconds since 1970 by the database's clock.
pub(crate) const UNTIL_HEADER: &str = "x-overdue-until";

/// Reason why a message was parked: the code of an [`order::ParkReason`].
pub(crate) const REASON_HEADER: &str = "x-overdue-reason";

/// Reason why a message was parked, in a sentence.
pub(crate) const DETAIL_HEADER: &str = "x-overdue-detail";

/// Number of attempts before a message was parked. The name differs from [`ATTEMPT_HEADER`], so that the attempts start
/// at zero when the message is requeued.
pub(crate) const ATTEMPTS_MADE_HEADER: &str = "x-overdue-attempts-made";

/// Name of the endpoint of an event.
pub(crate) const ENDPOINT_HEADER: &str = "x-overdue-endpoint";

/// Type of an event.
pub(crate) const EVENT_HEADER: &str = "x-overdue-event";

/// Marks a message whose body names orders as a foreign publisher did, which may be by their numbers.
pub(crate) const FOREIGN_NAMES_HEADER: &str = "x-overdue-foreign-names";

/// Marks a message whose largest headers were removed, so that the rest fits into an AMQP frame.
pub(crate) const LEFT_OUT_HEADER: &str = "x-overdue-headers-left-out";

/// Message ID with which a message first arrived.
pub(crate) const ORIGINAL_ID_HEADER: &str = "x-overdue-original-message-id";

/// Header in which Python's kombu, and so Celery, names a message's compression by a media type. In such a message, the
/// content encoding describes the decompressed body.
pub(crate) const COMPRESSION_HEADER: &str = "compression";

/// Header with a time before which RabbitMQ 4.4 and later do not deliver the message. Foreign publishers may set it.
pub(crate) const DELIVERY_TIME_HEADER: &str = "x-opt-delivery-time";

/// Header with the delay for RabbitMQ's delayed-message plugin.
pub(crate) const PLUGIN_DELAY_HEADER: &str = "x-delay";

/// Maximum number of characters that are read of one line of a history.
const LINE_CHARACTERS_MAX: usize = 300;

/// Returns the properties with changed headers.
pub(crate) fn with_headers(properties: BasicProperties, change: impl FnOnce(&mut FieldTable)) -> BasicProperties {
    let mut headers = properties.headers().clone().unwrap_or_default();
    change(&mut headers);
    properties.with_headers(headers)
}

/// Sets a header to a string.
pub(crate) fn insert_text(headers: &mut FieldTable, name: &'static str, text: &str) {
    headers.insert(name.into(), AMQPValue::LongString(text.into()));
}

/// Returns a header if it is a string.
pub(crate) fn text(headers: &FieldTable, name: &str) -> Option<String> {
    match headers.inner().get(name) {
        Some(AMQPValue::LongString(text)) => Some(text.to_string()),
        _ => None,
    }
}

/// Returns the broker's record of the last time that it dead-lettered the message. The broker puts this record first in
/// `x-death`, ahead of any that a publisher has forged (<https://www.rabbitmq.com/docs/dlx#effects>).
pub(crate) fn last_dead_lettering(headers: &FieldTable) -> Option<&FieldTable> {
    let AMQPValue::FieldArray(deaths) = headers.inner().get("x-death")? else {
        return None;
    };
    let AMQPValue::FieldTable(last) = deaths.as_slice().first()? else {
        return None;
    };

    Some(last)
}

/// Returns a header if it is a time.
pub(crate) fn time(headers: &FieldTable, name: &str) -> Option<OffsetDateTime> {
    match headers.inner().get(name)? {
        AMQPValue::LongLongInt(ms) => OffsetDateTime::from_unix_timestamp_nanos(i128::from(*ms) * 1_000_000).ok(),
        _ => None,
    }
}

/// Sets a header to a time.
pub(crate) fn insert_time(headers: &mut FieldTable, name: &'static str, time: OffsetDateTime) {
    let ms = time.unix_timestamp_nanos() / 1_000_000;
    headers.insert(
        name.into(),
        AMQPValue::LongLongInt(i64::try_from(ms).unwrap_or(i64::MAX)),
    );
}

/// Returns the trace context of a message, if its headers have a valid one.
pub(crate) fn traceparent(properties: &BasicProperties) -> Option<TraceParent> {
    text(properties.headers().as_ref()?, trace::HEADER)?.parse().ok()
}

/// Sets the header `name` to the number of attempts, and [`HISTORY_HEADER`] to their results. Without attempts it
/// changes nothing.
pub(crate) fn insert_attempts(headers: &mut FieldTable, name: &'static str, attempts: &Attempts) {
    if attempts.made > 0 {
        headers.insert(name.into(), AMQPValue::LongUInt(attempts.made));

        let history: Vec<AMQPValue> = attempts
            .history
            .iter()
            .map(|line| AMQPValue::LongString(line.as_str().into()))
            .collect();
        headers.insert(HISTORY_HEADER.into(), AMQPValue::FieldArray(history.into()));
    }
}

/// Returns a header if it is a count. Clients and versions of the broker write different types.
pub(crate) fn count(headers: &FieldTable, name: &str) -> Option<u32> {
    match headers.inner().get(name)? {
        AMQPValue::LongUInt(number) => Some(*number),
        AMQPValue::LongInt(number) => u32::try_from(*number).ok(),
        AMQPValue::LongLongInt(number) => u32::try_from(*number).ok(),
        _ => None,
    }
}

/// Returns the attempts whose number is in the header `name`. A missing or invalid number counts as zero.
pub(crate) fn attempts(headers: &FieldTable, name: &str) -> Attempts {
    let history = match headers.inner().get(HISTORY_HEADER) {
        Some(AMQPValue::FieldArray(lines)) => lines.as_slice(),
        _ => &[],
    };
    let lines = history.iter().filter_map(|line| match line {
        AMQPValue::LongString(line) => Some(line.to_string().chars().take(LINE_CHARACTERS_MAX).collect()),
        _ => None,
    });

    Attempts {
        made: count(headers, name).unwrap_or(0),
        history: lines.take(Attempts::HISTORY_MAX).collect(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn attempts_are_read_as_they_were_written_and_invalid_ones_count_as_none() {
        let three = Attempts {
            made: 3,
            history: vec!["2026-11-22T08:30:00Z user_paying".to_owned()],
        };
        let mut headers = FieldTable::default();

        insert_attempts(&mut headers, ATTEMPT_HEADER, &three);
        assert_eq!(attempts(&headers, ATTEMPT_HEADER), three);
        assert_eq!(attempts(&headers, ATTEMPTS_MADE_HEADER).made, 0);

        insert_text(&mut headers, ATTEMPT_HEADER, "three");
        insert_text(&mut headers, HISTORY_HEADER, "long ago");
        assert_eq!(attempts(&headers, ATTEMPT_HEADER), Attempts::default());
    }
}
