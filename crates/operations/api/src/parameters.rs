//! Parameters of requests, as `docs/api.openapi.json` describes them. Only the test in `description.rs`, which
//! generates that file, uses this module. Requests are validated in `input.rs` and `idempotency.rs`.

use order::OrderId;
use utoipa::IntoParams;
use utoipa::openapi::Required;
use utoipa::openapi::path::{Parameter, ParameterBuilder, ParameterIn};
use utoipa::openapi::schema::{ObjectBuilder, SchemaType, Type};

use crate::idempotency::KEY_BYTES_MAX;
use crate::input::{PathOrder, PathTimer};

/// Pattern for the strings that `input::validate_text` accepts: one line with at least one visible character.
pub(crate) const TEXT_PATTERN: &str =
    r"^[^\u0000-\u001f\u007f-\u009f]*[^\s\u0000-\u001f\u007f-\u009f][^\u0000-\u001f\u007f-\u009f]*$";

/// Pattern for the IDs that `input::order_id` accepts: one line, without a space at either end, and not `.` or `..`.
pub(crate) const ID_PATTERN: &str = concat!(
    r"^(?!\.{1,2}$)[^\s\u0000-\u001f\u007f-\u009f\ufeff]",
    r"(?:[^\u0000-\u001f\u007f-\u009f\u2028\u2029]*[^\s\u0000-\u001f\u007f-\u009f\ufeff])?$",
);

const TIMER_KIND_PATTERN: &str = "^(?!(?:payment|gateway|timer|webhook)$)[a-z][a-z0-9_]{0,15}$";

impl IntoParams for PathOrder {
    fn into_params(_: impl Fn() -> Option<ParameterIn>) -> Vec<Parameter> {
        let schema = string_matching(ID_PATTERN).max_length(Some(OrderId::LENGTH_MAX));
        vec![path_parameter("id", schema, "ID of the order")]
    }
}

impl IntoParams for PathTimer {
    fn into_params(_: impl Fn() -> Option<ParameterIn>) -> Vec<Parameter> {
        vec![
            path_parameter(
                "kind",
                string_matching(TIMER_KIND_PATTERN),
                "Kind of the timer; not `payment`, `gateway`, `timer` or `webhook`, which are reserved",
            ),
            path_parameter(
                "subject",
                string_matching(ID_PATTERN),
                "Subject of the timer, such as an order ID",
            ),
        ]
    }
}

fn string_matching(pattern: &str) -> ObjectBuilder {
    ObjectBuilder::new().schema_type(Type::String).pattern(Some(pattern))
}

fn path_parameter(name: &str, schema: ObjectBuilder, description: &str) -> Parameter {
    ParameterBuilder::new()
        .name(name)
        .parameter_in(ParameterIn::Path)
        .required(Required::True)
        .description(Some(description))
        .schema(Some(schema))
        .build()
}

/// The header `Idempotency-Key`, required or optional.
pub(crate) struct KeyHeader<const REQUIRED: bool>;

impl<const REQUIRED: bool> IntoParams for KeyHeader<REQUIRED> {
    fn into_params(_: impl Fn() -> Option<ParameterIn>) -> Vec<Parameter> {
        let (required, schema_type) = if REQUIRED {
            (Required::True, SchemaType::from(Type::String))
        } else {
            (Required::False, SchemaType::from_iter([Type::String, Type::Null]))
        };
        let schema = ObjectBuilder::new()
            .schema_type(schema_type)
            .min_length(Some(1))
            .max_length(Some(KEY_BYTES_MAX))
            .pattern(Some("^[!-~]+$"));

        let description = "Unique key for each new request, such as a UUID. A repeated request with the \
                           same key takes effect once, and returns the stored response";
        let parameter = ParameterBuilder::new()
            .name("Idempotency-Key")
            .parameter_in(ParameterIn::Header)
            .required(required)
            .description(Some(description))
            .schema(Some(schema))
            .build();
        vec![parameter]
    }
}
