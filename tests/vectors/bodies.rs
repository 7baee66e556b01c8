//! Published test vectors for the bodies of timeout messages (docs/vectors). The expected results are those of
//! `read_body`, so that publishers in other languages can compare theirs.

use broker::IdFields;
use broker::wire::read_body;
use data_encoding::BASE64;
use order::{TimeoutId, TimeoutKind};
use serde_json::json;

use crate::group::{Group, Test};

/// Java object `Long` with the value 842317, in the format of `ObjectOutputStream`.
const JAVA_LONG: &[u8] = b"\xac\xed\x00\x05sr\x00\x0ejava.lang.Long;\x8b\xe4\x90\xcc\x8f#\xdf\x02\x00\x01J\
    \x00\x05valuexr\x00\x10java.lang.Number\x86\xac\x95\x1d\x0b\x94\xe0\x8b\x02\x00\x00xp\
    \x00\x00\x00\x00\x00\x0c\xdaM";

/// `842317`, compressed by gzip.
const GZIP: &[u8] =
    b"\x1f\x8b\x08\x00\x00\x00\x00\x00\x00\x03\xb3\x30\x31\x32\x36\x34\x07\x00\x7b\xf3\xa5\x0f\x06\x00\x00\x00";

pub(crate) fn groups() -> Vec<Group> {
    // Comment, body, content encoding, and the configured field with the ID. An empty text stands for none.
    let cases: [(&str, &[u8], &str, &str); 26] = [
        ("a bare ID", b"842317", "", ""),
        ("a bare ID with a line end", b"842317\r\n", "", ""),
        ("a bare ID after a byte-order mark", b"\xef\xbb\xbf842317", "", ""),
        ("a JSON string", b"\"842317\"", "", ""),
        ("a JSON list of IDs", b"[842317,\"#1001\"]", "", ""),
        (
            "the envelope",
            br#"{"v":1,"orders":[{"id":"842317","due":"2026-11-22T08:30:00Z"},{"id":"842318"}]}"#,
            "",
            "",
        ),
        (
            "a due time in another form is ignored",
            br#"{"v":1,"orders":[{"id":"842317","due":1795000000}]}"#,
            "",
            "",
        ),
        (
            "unknown fields are ignored",
            br#"{"v":1,"orders":[{"id":"842317","total":7}],"shop":7}"#,
            "",
            "",
        ),
        ("IDs as numbers", br#"{"v":1,"orders":[{"id":842317},842318]}"#, "", ""),
        (
            "an invalid entry does not affect the others",
            br#"{"v":1,"orders":[{"id":"842317"},{"id":""},{"id":7.5},null]}"#,
            "",
            "",
        ),
        (
            "an object of the shop, with a configured field",
            br#"{"orderId":842317}"#,
            "",
            "orderId",
        ),
        (
            "a field of a nested object, by JSON pointer",
            br#"{"data":{"no":12345678901234567890123}}"#,
            "",
            "/data/no",
        ),
        (
            "a list of the shop's objects",
            br#"[{"id":7,"orderId":842317},{"orderId":"842318"}]"#,
            "",
            "orderId",
        ),
        ("a Celery task", br#"[[842317],{},{"callbacks":null}]"#, "", "/0/0"),
        ("an object without a configured field", br#"{"orderId":842317}"#, "", ""),
        ("compressed by gzip", GZIP, "gzip", ""),
        ("a character set in the content encoding", b"842317", "utf-8", ""),
        (
            "uncompressed, although the content encoding is gzip",
            b"842317",
            "gzip",
            "",
        ),
        ("a serialized Java `Long`", JAVA_LONG, "", ""),
        (
            "another serialized Java object",
            b"\xac\xed\x00\x05sr\x00\x11java.util.HashMap\x05\x07\xda\xc1",
            "",
            "",
        ),
        ("an unknown version", br#"{"v":2,"orders":[{"id":"842317"}]}"#, "", ""),
        ("broken JSON", b"{\"v\":1,", "", ""),
        ("no orders", br#"{"v":1,"orders":[]}"#, "", ""),
        ("not UTF-8", b"84\xff", "", ""),
        ("an empty body", b"", "", ""),
        ("a tab within an ID", b"842\t317", "", ""),
    ];
    let mut tests: Vec<Test> = cases
        .into_iter()
        .map(|(comment, body, encoding, field)| test(comment, body, encoding, field))
        .collect();
    let many = format!(
        r#"{{"v":1,"orders":[{}]}}"#,
        vec!["1"; broker::wire::ORDERS_MAX + 1].join(",")
    );
    tests.push(test("more than 256 orders", many.as_bytes(), "", ""));
    vec![Group { kind: "Body", tests }]
}

/// Returns the test for a body: the order IDs that `read_body` finds in it, or the reason for which it is parked.
fn test(comment: &str, body: &[u8], encoding: &str, field: &str) -> Test {
    // An empty `field` does not parse, and gives the default: no configured field.
    let fields = field.parse::<IdFields>().unwrap_or_default();
    let mut test = json!({ "base64": BASE64.encode(body) });
    for (name, value) in [("content_encoding", encoding), ("id_field", field)] {
        if !value.is_empty() {
            test[name] = json!(value);
        }
    }
    let encoding = Some(encoding).filter(|encoding| !encoding.is_empty());
    let read = read_body(TimeoutKind::Payment, body, encoding, &fields);
    match &read {
        Ok(decoded) => {
            test["orders"] = decoded.ids.iter().map(TimeoutId::as_str).collect();
            test["bad_entries"] = decoded
                .bad_entries
                .iter()
                .map(|bad| bad.error.reason().code())
                .collect();
        }
        Err(error) => test["fault"] = json!(error.reason().code()),
    }
    let is_valid = read.is_ok();
    (comment.to_owned(), is_valid, test)
}
