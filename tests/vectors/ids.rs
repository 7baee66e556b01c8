//! Test vectors of `docs/vectors/ids.json`: valid and invalid order IDs.

use data_encoding::BASE64;
use order::{BadOrderId, OrderId};
use serde_json::json;

use crate::group::{Group, Test};

pub(crate) fn groups() -> Vec<Group> {
    let longest = "9".repeat(OrderId::LENGTH_MAX);
    let texts = [
        ("digits", "842317"),
        ("twenty digits", "12345678901234567890"),
        ("the smallest 64-bit integer", "-9223372036854775808"),
        ("a UUID", "9f1c2b6e-9a53-4f0e-8d57-3f0a8f6f2c11"),
        (
            "the same UUID in capitals, which is another ID",
            "9F1C2B6E-9A53-4F0E-8D57-3F0A8F6F2C11",
        ),
        ("a number sign", "#1001"),
        ("slashes", "SO/2024/001"),
        ("Chinese", "订单-1"),
        ("a character outside the Basic Multilingual Plane", "🛒"),
        ("spaces inside", "SO 2024 001"),
        ("text that looks like JSON", "{\"id\":7}"),
        ("quotes and backslashes", "it's \\ \"so\""),
        ("percent-encoded text, which stays unchanged", "a%2Fb"),
        ("the longest: 128 bytes", &longest),
        ("empty", ""),
        ("129 bytes", &format!("{longest}9")),
        ("43 characters of three bytes: 129 bytes", &"单".repeat(43)),
        ("a space at the beginning", " 842317"),
        ("a space at the end", "842317 "),
        ("an ideographic space at the end", "842317\u{3000}"),
        ("a byte-order mark at the beginning", "\u{feff}842317"),
        ("a line feed", "842\n317"),
        ("a tab", "842\t317"),
        ("NUL", "842\u{0}317"),
        ("DEL", "842\u{7f}317"),
        ("a control character of two bytes", "842\u{85}317"),
        ("a line separator", "842\u{2028}317"),
    ];

    let mut tests: Vec<Test> = texts.into_iter().map(|(comment, text)| test(comment, text)).collect();
    let bytes = json!({ "base64": BASE64.encode(b"84\xff"), "fault": "not_utf8" });
    tests.push(Test::invalid("not UTF-8", bytes));

    vec![Group { kind: "OrderId", tests }]
}

fn test(comment: &str, text: &str) -> Test {
    match OrderId::new(text) {
        Ok(_) => Test::valid(comment, json!({ "text": text })),
        Err(error) => Test::invalid(comment, json!({ "text": text, "fault": error_code(&error) })),
    }
}

fn error_code(error: &BadOrderId) -> &'static str {
    match error {
        BadOrderId::Empty => "empty",
        BadOrderId::TooLong(_) => "too_long",
        BadOrderId::IllegalCharacter { .. } => "illegal_character",
    }
}
