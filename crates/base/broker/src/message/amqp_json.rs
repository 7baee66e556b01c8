//! Conversion of AMQP properties and headers to JSON, and of headers back, so that a parked message can be stored in
//! PostgreSQL and published again. Strings, integers, booleans, lists and null keep their form, but integers
//! return with 64 bits. Each other value is written as `{"type": …, "value": …}`, with AMQP's letter for its type.

use data_encoding::{HEXLOWER, HEXLOWER_PERMISSIVE};
use lapin::BasicProperties;
use lapin::types::{AMQPValue, DecimalValue, FieldArray, FieldTable};
use serde_json::{Map, Value, json};

/// Converts headers to JSON.
pub(crate) fn headers_to_json(table: &FieldTable) -> Map<String, Value> {
    table
        .inner()
        .iter()
        .map(|(name, value)| (without_nul(name.as_str()), value_to_json(value)))
        .collect()
}

/// Converts all properties except the headers to JSON, by their names in AMQP.
pub(crate) fn properties_to_json(properties: &BasicProperties) -> Map<String, Value> {
    let mut object = Map::new();

    let texts = [
        ("content-type", properties.content_type()),
        ("content-encoding", properties.content_encoding()),
        ("correlation-id", properties.correlation_id()),
        ("reply-to", properties.reply_to()),
        ("expiration", properties.expiration()),
        ("message-id", properties.message_id()),
        ("type", properties.kind()),
        ("user-id", properties.user_id()),
        ("app-id", properties.app_id()),
    ];
    for (name, text) in texts {
        if let Some(text) = text {
            object.insert(name.to_owned(), bytes_to_json('S', text.as_str().as_bytes()));
        }
    }

    let numbers = [
        ("delivery-mode", properties.delivery_mode().map(u64::from)),
        ("priority", properties.priority().map(u64::from)),
        ("timestamp", *properties.timestamp()),
    ];
    for (name, number) in numbers {
        if let Some(number) = number {
            object.insert(name.to_owned(), json!(number));
        }
    }

    object
}

/// Converts headers back from JSON.
pub(crate) fn json_to_headers(headers: &Map<String, Value>) -> FieldTable {
    let mut table = FieldTable::default();
    for (name, value) in headers {
        table.insert(name.as_str().into(), json_to_value(value));
    }
    table
}

fn value_to_json(value: &AMQPValue) -> Value {
    let typed = |letter: char, value: Value| json!({ "type": letter.to_string(), "value": value });
    match value {
        AMQPValue::Boolean(value) => json!(value),
        AMQPValue::ShortShortInt(number) => json!(number),
        AMQPValue::ShortShortUInt(number) => json!(number),
        AMQPValue::ShortInt(number) => json!(number),
        AMQPValue::ShortUInt(number) => json!(number),
        AMQPValue::LongInt(number) => json!(number),
        AMQPValue::LongUInt(number) => json!(number),
        AMQPValue::LongLongInt(number) => json!(number),
        AMQPValue::Float(number) => typed('f', json!(number.to_string())),
        AMQPValue::Double(number) => typed('d', json!(number.to_string())),
        AMQPValue::DecimalValue(decimal) => typed('D', json!([decimal.scale, decimal.value])),
        AMQPValue::ShortString(text) => bytes_to_json('S', text.as_str().as_bytes()),
        AMQPValue::LongString(text) => bytes_to_json('S', text.as_bytes()),
        AMQPValue::ByteArray(bytes) => typed('x', json!(HEXLOWER.encode(bytes.as_slice()))),
        AMQPValue::Timestamp(seconds) => typed('T', json!(seconds)),
        AMQPValue::FieldArray(values) => Value::Array(values.as_slice().iter().map(value_to_json).collect()),
        AMQPValue::FieldTable(table) => typed('F', Value::Object(headers_to_json(table))),
        AMQPValue::Void => Value::Null,
    }
}

fn json_to_value(value: &Value) -> AMQPValue {
    match value {
        Value::Null => AMQPValue::Void,
        Value::Bool(value) => AMQPValue::Boolean(*value),
        Value::Number(number) => AMQPValue::LongLongInt(number.as_i64().unwrap_or(i64::MAX)),
        Value::String(text) => AMQPValue::LongString(text.as_str().into()),
        Value::Array(values) => {
            let mut array = FieldArray::default();
            for value in values {
                array.push(json_to_value(value));
            }
            AMQPValue::FieldArray(array)
        }
        Value::Object(typed) => json_to_typed_value(typed),
    }
}

/// Converts `{"type": …, "value": …}` back. The letters are `f` for a float, `d` for a double, `D` for a decimal, `S`
/// for a string, `x` for bytes, `T` for a timestamp and `F` for a table. Strings and bytes are hexadecimal.
fn json_to_typed_value(typed: &Map<String, Value>) -> AMQPValue {
    let value = typed.get("value").unwrap_or(&Value::Null);
    let text = value.as_str().unwrap_or_default();

    match typed.get("type").and_then(Value::as_str).unwrap_or_default() {
        "f" => AMQPValue::Float(text.parse().unwrap_or(f32::NAN)),
        "d" => AMQPValue::Double(text.parse().unwrap_or(f64::NAN)),
        "D" => {
            let part = |index: usize| value.get(index).and_then(Value::as_u64).unwrap_or(0);
            let scale = u8::try_from(part(0)).unwrap_or(0);
            AMQPValue::DecimalValue(DecimalValue {
                scale,
                value: u32::try_from(part(1)).unwrap_or(0),
            })
        }
        "S" => AMQPValue::LongString(decode_hex(text).into()),
        "x" => AMQPValue::ByteArray(decode_hex(text).into()),
        "T" => AMQPValue::Timestamp(value.as_u64().unwrap_or(0)),
        "F" => AMQPValue::FieldTable(value.as_object().map(json_to_headers).unwrap_or_default()),
        _ => AMQPValue::Void,
    }
}

/// Converts bytes to a string if PostgreSQL can store it, and otherwise to hexadecimal digits.
fn bytes_to_json(letter: char, bytes: &[u8]) -> Value {
    match std::str::from_utf8(bytes) {
        Ok(text) if !text.contains('\0') => json!(text),
        _ => json!({ "type": letter.to_string(), "value": HEXLOWER.encode(bytes) }),
    }
}

/// Replaces NUL characters, which PostgreSQL cannot store.
pub(crate) fn without_nul(text: &str) -> String {
    text.replace('\0', "\u{fffd}")
}

fn decode_hex(hex: &str) -> Vec<u8> {
    HEXLOWER_PERMISSIVE.decode(hex.as_bytes()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn headers_are_converted_without_loss() {
        let mut inner = FieldTable::default();
        inner.insert("type".into(), AMQPValue::LongString("not a type".into()));
        let mut list = FieldArray::default();
        list.push(AMQPValue::LongString("a".into()));
        list.push(AMQPValue::Void);

        let mut table = FieldTable::default();
        for (name, value) in [
            ("text", AMQPValue::LongString("grüße".into())),
            ("bytes", AMQPValue::LongString(vec![0xff, 0, 1].into())),
            ("nul", AMQPValue::LongString("a\0b".into())),
            ("raw", AMQPValue::ByteArray(vec![1, 2, 0xfe].into())),
            ("number", AMQPValue::LongLongInt(-7)),
            ("yes", AMQPValue::Boolean(true)),
            ("time", AMQPValue::Timestamp(1_795_000_000)),
            ("price", AMQPValue::DecimalValue(DecimalValue { scale: 2, value: 1999 })),
            ("half", AMQPValue::Double(0.5)),
            ("list", AMQPValue::FieldArray(list)),
            ("table", AMQPValue::FieldTable(inner)),
        ] {
            table.insert(name.into(), value);
        }

        let json = headers_to_json(&table);
        assert!(
            !serde_json::to_string(&json).unwrap().contains("\\u0000"),
            "PostgreSQL cannot store NUL"
        );
        assert_eq!(json_to_headers(&json), table);
    }

    #[test]
    fn every_property_has_its_name() {
        let properties = BasicProperties::default()
            .with_content_type("text/plain".into())
            .with_content_encoding("gzip".into())
            .with_type("order".into())
            .with_reply_to("answers".into())
            .with_message_id("m-1".into())
            .with_app_id("shop".into())
            .with_priority(9)
            .with_timestamp(7);

        let json = Value::Object(properties_to_json(&properties));
        let expected = json!({
            "content-type": "text/plain", "content-encoding": "gzip", "type": "order", "reply-to": "answers",
            "message-id": "m-1", "app-id": "shop", "priority": 9, "timestamp": 7,
        });
        assert_eq!(json, expected);
    }
}
