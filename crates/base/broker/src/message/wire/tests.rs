use order::{OrderId, TimerId};
use proptest::prelude::*;

use super::*;

fn code(body: &[u8]) -> &'static str {
    read(body).unwrap_err().reason().code()
}

fn read(body: &[u8]) -> Result<Decoded, DecodeError> {
    decode(TimeoutKind::Payment, body, &IdFields::default())
}

fn id(text: &str) -> TimeoutId {
    TimeoutId::parse(TimeoutKind::Payment, text).unwrap()
}

#[test]
fn a_timer_is_named_by_kind_and_subject() {
    let timer = |body: &str| decode(TimeoutKind::Timer, body.as_bytes(), &IdFields::default());
    let decoded = timer(r#"{"v":1,"orders":[{"id":"receipt:842317"},{"id":"842317"}]}"#).unwrap();

    assert_eq!(decoded.ids, [TimeoutId::Timer("receipt:842317".parse().unwrap())]);
    assert_eq!(decoded.bad_entries[0].error.reason().code(), "illegal_timer_id");
    assert_eq!(timer("payment:842317").unwrap_err().reason().code(), "illegal_timer_id");
}

#[test]
fn all_supported_forms_are_read() {
    for body in [
        "842317",
        r#"{"v":1,"orders":[{"id":"842317","due":"2026-11-22T08:30:00Z"}]}"#,
        // An invalid `due` is ignored.
        r#"{"v":1,"orders":[{"id":"842317","due":"2026-11-22 08:30:00"}]}"#,
        r#"{"v":1,"orders":[{"id":"842317","due":"2026-11-22T08:30:00+0800"}]}"#,
        r#"{"v":1,"orders":[{"id":"842317","due":1795000000}]}"#,
        r#"{"v":1,"orders":[{"id":"842317","due":""}]}"#,
        r#"{"v":1,"orders":[{"id":"842317","due":null}]}"#,
        // Frameworks write these forms.
        "\"842317\"",
        " \"842317\"\r\n",
        "842317\n",
        "842317\r\n",
        "842317\0",
        "\u{feff}842317",
        "\n 842317 ",
        "[842317]",
        r#"["842317"]"#,
        r#"[{"id":842317}]"#,
        r#"{"v":1,"orders":[842317]}"#,
        r#"{"v":1,"orders":["842317"]}"#,
        r#"{"v":1,"orders":[{"id":842317}]}"#,
        r#""{\"v\":1,\"orders\":[842317]}""#,
        // Unknown fields are ignored.
        r#" {"orders":[{"id":"842317","later":[]}],"v":1,"more":0} "#,
    ] {
        let decoded = read(body.as_bytes()).unwrap();
        assert_eq!(decoded.ids, [id("842317")], "{body}");
        assert!(decoded.bad_entries.is_empty(), "{body}");
    }
}

#[test]
fn each_error_has_its_code() {
    assert_eq!(code(&vec![b'9'; BODY_BYTES_MAX + 1]), "too_large");
    assert_eq!(code(b"84\xff"), "not_utf8");
    assert_eq!(code(b"{\"v\":1,"), "not_json");
    assert_eq!(code(b"{\"v\":1,\"v\":1}"), "not_json");

    assert_eq!(code(br#"{"v":2,"letters":"abc"}"#), "unknown_version");
    assert_eq!(code(br#"{"v":"1","orders":[{"id":"1"}]}"#), "unknown_version");
    assert_eq!(code(br#"{"orders":[{"id":"1"}]}"#), "unknown_version");

    assert_eq!(code(br#"{"v":1}"#), "no_orders");
    assert_eq!(code(br#"{"v":1,"orders":[]}"#), "no_orders");
    assert_eq!(code(br#"{"v":1,"orders":"1"}"#), "no_orders");
    let many = format!(r#"{{"v":1,"orders":[{}]}}"#, vec![r#"{"id":"1"}"#; 257].join(","));
    assert_eq!(code(many.as_bytes()), "too_many_orders");

    assert_eq!(code(b"[]"), "no_orders");
    assert_eq!(code(b"[1"), "not_json");
    assert_eq!(code(b"\"842317"), "not_json");
    assert_eq!(code(b"{1}"), "not_json");
    assert_eq!(code(b"\xac\xed\x00\x05sr\x00\x07shop.Id"), "java_serialized");

    for text in ["", " ", "12\n3", "12\t3", "\"\"", "\" 842317\"", &"9".repeat(129)] {
        assert_eq!(code(text.as_bytes()), "illegal_order_id", "{text:?}");
    }
}

#[test]
fn invalid_entries_do_not_affect_the_valid_ones() {
    let body =
        br#"{"v":1,"orders":[{"id":"a"},{"id":"b\nb"},{"id":7.0},true,{"id":"c","due":"soon"},{"id":"d"},null]}"#;

    let decoded = read(body).unwrap();
    assert_eq!(decoded.ids, [id("a"), id("c"), id("d")]);

    let bad: Vec<_> = decoded
        .bad_entries
        .iter()
        .map(|bad| (bad.json.get(), bad.error.reason().code()))
        .collect();
    assert_eq!(
        bad,
        [
            (r#"{"id":"b\nb"}"#, "illegal_order_id"),
            (r#"{"id":7.0}"#, "malformed_entry"),
            ("true", "malformed_entry"),
            ("null", "malformed_entry"),
        ]
    );
}

/// Returns the first ID in a body, read with these ID fields, or the code of the error.
fn read_with_fields(fields: &str, body: &str) -> Result<String, &'static str> {
    let decoded = decode(TimeoutKind::Payment, body.as_bytes(), &fields.parse().unwrap());
    decoded
        .map(|decoded| decoded.ids[0].to_string())
        .map_err(|error| error.reason().code())
}

#[test]
fn custom_objects_are_read_through_the_configured_id_field() {
    let nested = r#"{"event":"created","data":{"order/no":12345678901234567890123,"lines":[]}}"#;
    for (fields, body, id) in [
        ("orderId", r#"{"orderId":842317,"amount":7}"#, "842317"),
        ("orderId", r##"{"orderId":"#1001"}"##, "#1001"),
        ("order_id, orderId", r#"{"orderId":"842317"}"#, "842317"),
        ("/data/order~1no", nested, "12345678901234567890123"),
        ("orderId", r#"{"v":2,"orderId":"842317"}"#, "842317"),
        ("orderId", r#"{"v":1,"orderId":"842317"}"#, "842317"),
        // Objects in a list, and in the parked entries of one, are read alike.
        ("orderId", r#"[{"id":"event-7","orderId":842317}]"#, "842317"),
        ("/order/no", r#"{"v":1,"orders":[{"order":{"no":842317}}]}"#, "842317"),
        ("/order/0/no", r#"{"order":[{"no":842317}]}"#, "842317"),
        // Celery writes a task in this form.
        ("/0/0", r#"[[842317], {}, {"callbacks":null}]"#, "842317"),
        // In Overdue's own form the configured field does not matter.
        ("orderId", r#"{"v":1,"orders":[{"id":"842317"}]}"#, "842317"),
        ("orders", r#"{"v":1,"orders":[{"id":"842317"}]}"#, "842317"),
    ] {
        assert_eq!(read_with_fields(fields, body).unwrap(), id, "{fields} in {body}");
    }
}

#[test]
fn custom_objects_without_a_valid_id_are_rejected() {
    for (fields, body, code) in [
        ("id", r#"{"orderId":842317}"#, "unknown_version"),
        ("orderId", r#"{"orderId":{"id":842317}}"#, "unknown_version"),
        ("orderId", r#"{"orderId":842317.5}"#, "unknown_version"),
        ("orderId", r#"{"orderId":null}"#, "unknown_version"),
        ("orderId", r#"{"orderId":""}"#, "illegal_order_id"),
        ("orderId", r#"{"v":2,"orders":["842317"]}"#, "unknown_version"),
    ] {
        assert_eq!(read_with_fields(fields, body), Err(code), "{fields} in {body}");
    }
}

#[test]
fn empty_id_field_names_are_rejected() {
    for bad in ["", " ", "a,,b"] {
        assert!(bad.parse::<IdFields>().is_err(), "{bad:?}");
    }
}

#[test]
fn the_largest_message_can_be_read() {
    let due: Deadline = "2026-11-22T08:30:00.123456Z".parse().unwrap();
    // A quotation mark takes two bytes in JSON.
    let orders = vec![(OrderId::new(&"\"".repeat(OrderId::LENGTH_MAX)).unwrap().into(), due); ORDERS_MAX];
    assert_eq!(read(&encode(&orders)).unwrap().ids.len(), ORDERS_MAX);

    let timer = TimerId::new(&"k".repeat(TimerId::KIND_LENGTH_MAX), &"\"".repeat(OrderId::LENGTH_MAX)).unwrap();
    let timers = vec![(TimeoutId::Timer(timer), due); ORDERS_MAX];
    assert_eq!(
        decode(TimeoutKind::Timer, &encode(&timers), &IdFields::default())
            .unwrap()
            .ids
            .len(),
        ORDERS_MAX
    );
}

proptest! {
    #[test]
    fn written_ids_are_read_back(ids in prop::collection::vec(r##"[A-Za-z0-9._:#/单"{\[-]{1,42}"##, 1..=ORDERS_MAX)) {
        let due: Deadline = "2026-11-22T08:30:00Z".parse().unwrap();
        let orders: Vec<_> = ids.iter().map(|text| (id(text), due)).collect();
        let decoded = read(&encode(&orders)).unwrap();

        prop_assert_eq!(decoded.ids.iter().map(TimeoutId::as_str).collect::<Vec<_>>(), ids);
        prop_assert!(decoded.bad_entries.is_empty());
    }

    #[test]
    fn no_body_causes_a_panic(body in prop::collection::vec(any::<u8>(), 0..300)) {
        let _ = read(&body);
    }

    #[test]
    fn no_object_causes_a_panic(inner in r#"[{}\[\]":,a-z0-9\\ ]{0,60}"#) {
        let _ = read(format!("{{\"v\":1,\"orders\":[{inner}]}}").as_bytes());
    }
}
