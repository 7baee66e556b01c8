//! Parameters of requests, as `docs/api.openapi.json` describes them. Only the test in `description.rs`, which
//! generates that file, uses this module. Requests are validated in `input.rs` and `idempotency.rs`.

use order::OrderId;
use utoipa::IntoParams;
use utoipa::openapi::Required;
use utoipa::openapi::path::{Parameter, ParameterBuilder, ParameterIn};
use utoipa::openapi::schema::{ObjectBuilder, SchemaType, Type};

use crate::idempotency::KEY_BYTES_MAX;
use crate::input::{PathOrder, PathTimer};

/// Pattern for the texts that `input::text` accepts: one line with at least one visible character.
pub(crate) const TEXT_PATTERN: &str =
    r"^[^\u0000-\u001f\u007f-\u009f]*[^\s\u0000-\u001f\u007f-\u009f][^\u0000-\u001f\u007f-\u009f]*$";

/// Pattern for the IDs that `input::order_id` accepts: one line, without a space at either end, and not `.` or `..`.
pub(crate) const ID_PATTERN: &str = r"^(?!\.{1,2}$)[^\s\u0000-\u001f\u007f-\u009f\ufeff](?:[^\u0000-\u001f\u007f-\u009f\u2028\u2029]*[^\s\u0000-\u001f\u007f-\u009f\ufeff])?$";

impl IntoParams for PathOrder {
    fn into_params(_: impl Fn() -> Option<ParameterIn>) -> Vec<Parameter> {
        let id = ObjectBuilder::new()
            .schema_type(Type::String)
            .pattern(Some(ID_PATTERN))
            .max_length(Some(OrderId::LENGTH_MAX));
        let parameter = ParameterBuilder::new()
            .name("id")
            .parameter_in(ParameterIn::Path)
            .required(Required::True);
        vec![parameter.description(Some("ID of the order")).schema(Some(id)).build()]
    }
}

impl IntoParams for PathTimer {
    fn into_params(_: impl Fn() -> Option<ParameterIn>) -> Vec<Parameter> {
        let word = |name: &str, pattern: &str, description: &str| {
            let schema = ObjectBuilder::new().schema_type(Type::String).pattern(Some(pattern));
            let parameter = ParameterBuilder::new()
                .name(name)
                .parameter_in(ParameterIn::Path)
                .required(Required::True);
            parameter.description(Some(description)).schema(Some(schema)).build()
        };
        let kind = "Kind of the timer; not `payment`, `gateway`, `timer` or `webhook`, which are reserved";
        vec![
            word(
                "kind",
                "^(?!(?:payment|gateway|timer|webhook)$)[a-z][a-z0-9_]{0,15}$",
                kind,
            ),
            word("subject", ID_PATTERN, "Subject of the timer, such as an order ID"),
        ]
    }
}

/// The header `Idempotency-Key`, required or optional.
pub(crate) struct KeyHeader<const REQUIRED: bool>;

impl<const REQUIRED: bool> IntoParams for KeyHeader<REQUIRED> {
    fn into_params(_: impl Fn() -> Option<ParameterIn>) -> Vec<Parameter> {
        let (required, of_type): (Required, SchemaType) = match REQUIRED {
            true => (Required::True, Type::String.into()),
            false => (Required::False, SchemaType::from_iter([Type::String, Type::Null])),
        };
        let key = ObjectBuilder::new()
            .schema_type(of_type)
            .min_length(Some(1))
            .max_length(Some(KEY_BYTES_MAX));
        let parameter = ParameterBuilder::new()
            .name("Idempotency-Key")
            .parameter_in(ParameterIn::Header);
        let description = "Unique key for each new request, such as a UUID. A repeated request with the \
                           same key takes effect once, and returns the stored response";
        let parameter = parameter.required(required).description(Some(description));
        vec![parameter.schema(Some(key.pattern(Some("^[!-~]+$")))).build()]
    }
}
