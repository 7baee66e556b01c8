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
    let too_many = format!(
        r#"{{"v":1,"orders":[{}]}}"#,
        vec!["1"; broker::wire::ORDERS_MAX + 1].join(",")
    );

    let cases = [
        Case::new("a bare ID", b"842317"),
        Case::new("a bare ID with a line end", b"842317\r\n"),
        Case::new("a bare ID after a byte-order mark", b"\xef\xbb\xbf842317"),
        Case::new("a JSON string", b"\"842317\""),
        Case::new("a JSON list of IDs", b"[842317,\"#1001\"]"),
        Case::new(
            "the envelope",
            br#"{"v":1,"orders":[{"id":"842317","due":"2026-11-22T08:30:00Z"},{"id":"842318"}]}"#,
        ),
        Case::new(
            "a due time in another form is ignored",
            br#"{"v":1,"orders":[{"id":"842317","due":1795000000}]}"#,
        ),
        Case::new(
            "unknown fields are ignored",
            br#"{"v":1,"orders":[{"id":"842317","total":7}],"shop":7}"#,
        ),
        Case::new("IDs as numbers", br#"{"v":1,"orders":[{"id":842317},842318]}"#),
        Case::new(
            "an invalid entry does not affect the others",
            br#"{"v":1,"orders":[{"id":"842317"},{"id":""},{"id":7.5},null]}"#,
        ),
        Case::new(
            "an object of the shop, with a configured field",
            br#"{"orderId":842317}"#,
        )
        .id_field("orderId"),
        Case::new(
            "a field of a nested object, by JSON pointer",
            br#"{"data":{"no":12345678901234567890123}}"#,
        )
        .id_field("/data/no"),
        Case::new(
            "a list of the shop's objects",
            br#"[{"id":7,"orderId":842317},{"orderId":"842318"}]"#,
        )
        .id_field("orderId"),
        Case::new("a Celery task", br#"[[842317],{},{"callbacks":null}]"#).id_field("/0/0"),
        Case::new("an object without a configured field", br#"{"orderId":842317}"#),
        Case::new("compressed by gzip", GZIP).encoding("gzip"),
        Case::new("a character set in the content encoding", b"842317").encoding("utf-8"),
        Case::new("uncompressed, although the content encoding is gzip", b"842317").encoding("gzip"),
        Case::new("a serialized Java `Long`", JAVA_LONG),
        Case::new(
            "another serialized Java object",
            b"\xac\xed\x00\x05sr\x00\x11java.util.HashMap\x05\x07\xda\xc1",
        ),
        Case::new("an unknown version", br#"{"v":2,"orders":[{"id":"842317"}]}"#),
        Case::new("broken JSON", b"{\"v\":1,"),
        Case::new("no orders", br#"{"v":1,"orders":[]}"#),
        Case::new("not UTF-8", b"84\xff"),
        Case::new("an empty body", b""),
        Case::new("a tab within an ID", b"842\t317"),
        Case::new("more than 256 orders", too_many.as_bytes()),
    ];

    vec![Group {
        kind: "Body",
        tests: cases.map(Case::into_test).into(),
    }]
}

/// A message, and the setting with which it is read.
struct Case<'a> {
    comment: &'a str,
    body: &'a [u8],
    encoding: Option<&'a str>,
    id_field: Option<&'a str>,
}

impl<'a> Case<'a> {
    fn new(comment: &'a str, body: &'a [u8]) -> Self {
        Self {
            comment,
            body,
            encoding: None,
            id_field: None,
        }
    }

    fn encoding(mut self, encoding: &'a str) -> Self {
        self.encoding = Some(encoding);
        self
    }

    fn id_field(mut self, id_field: &'a str) -> Self {
        self.id_field = Some(id_field);
        self
    }

    /// Adds the expected result: the order IDs that `read_body` finds, or the reason for which the message is parked.
    fn into_test(self) -> Test {
        let mut fields = json!({ "base64": BASE64.encode(self.body) });
        if let Some(encoding) = self.encoding {
            fields["content_encoding"] = json!(encoding);
        }

        let mut id_fields = IdFields::default();
        if let Some(id_field) = self.id_field {
            fields["id_field"] = json!(id_field);
            id_fields = id_field.parse().unwrap();
        }

        match read_body(TimeoutKind::Payment, self.body, self.encoding, &id_fields) {
            Ok(decoded) => {
                fields["orders"] = decoded.ids.iter().map(TimeoutId::as_str).collect();
                fields["bad_entries"] = decoded
                    .bad_entries
                    .iter()
                    .map(|bad| bad.error.reason().code())
                    .collect();
                Test::valid(self.comment, fields)
            }
            Err(error) => {
                fields["fault"] = json!(error.reason().code());
                Test::invalid(self.comment, fields)
            }
        }
    }
}
