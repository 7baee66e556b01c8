//! Generates `docs/api.openapi.json` from the code. Only a test does this, because the library for it takes longer to
//! compile than the rest of this crate.

use roas::v3_1::spec::Spec;
use roas::validation::{Options, Validate as _};
use utoipa::OpenApi;
use utoipa::openapi::path::Operation;
use utoipa::openapi::schema::Schema;
use utoipa::openapi::security::{HttpAuthScheme, HttpBuilder, SecurityScheme};
use utoipa::openapi::{Content, Ref, RefOr, ResponseBuilder};

use crate::input::TEXT_CHARACTERS_MAX;
use crate::parameters::{ID_PATTERN, TEXT_PATTERN};
use crate::problem::Problem;
use crate::{changes, check, deadline_changes, decisions, health, metrics, notify, orders, timers};

#[derive(OpenApi)]
#[openapi(
    info(
        title = "Overdue",
        license(name = "MIT OR Apache-2.0", identifier = "MIT OR Apache-2.0"),
        description = "Closes unpaid orders when their payment deadline passes, and fires timers. If the server was \
                       started with a bearer token, all requests under `/orders` and `/timers` require it."
    ),
    paths(
        changes::create, orders::show, orders::timeline, changes::pay, changes::cancel,
        deadline_changes::close, deadline_changes::extend, changes::begin_payment, check::check,
        decisions::accept_payment, decisions::return_payment,
        timers::arm, timers::show, timers::cancel, timers::fire, timers::list,
        notify::notify, health::healthz, health::readyz, metrics::metrics,
    ),
    tags(
        (name = "orders", description = "Orders in Overdue's database; some requests also serve other locations"),
        (name = "timers", description = "Deadlines of any other kind"),
        (name = "payments", description = "Notifications of payment gateways"),
        (name = "health", description = "Health and metrics of the process"),
    ),
    components(schemas(Problem)),
    modifiers(&Bearer, &StringLimits, &ErrorResponses),
)]
struct Document;

/// Adds the security scheme `bearer`, to which the handlers' descriptions refer.
struct Bearer;

impl utoipa::Modify for Bearer {
    fn modify(&self, document: &mut utoipa::openapi::OpenApi) {
        let scheme = SecurityScheme::Http(HttpBuilder::new().scheme(HttpAuthScheme::Bearer).build());
        document
            .components
            .get_or_insert_default()
            .add_security_scheme("bearer", scheme);
    }
}

/// Adds the limits that `input.rs` enforces on IDs, operators and reasons to the schemas.
struct StringLimits;

impl utoipa::Modify for StringLimits {
    fn modify(&self, document: &mut utoipa::openapi::OpenApi) {
        let Some(components) = &mut document.components else {
            return;
        };

        if let Some(RefOr::T(Schema::Object(order))) = components.schemas.get_mut("CreateOrder")
            && let Some(RefOr::T(Schema::Object(id))) = order.properties.get_mut("id")
        {
            id.pattern = Some(ID_PATTERN.to_owned());
        }

        for schema in ["Close", "Extend", "DecidePayment"].map(str::to_owned) {
            let Some(RefOr::T(Schema::Object(body))) = components.schemas.get_mut(&schema) else {
                continue;
            };
            for field in ["operator_type", "operator", "reason"] {
                if let Some(RefOr::T(Schema::Object(text))) = body.properties.get_mut(field) {
                    text.max_length = Some(TEXT_CHARACTERS_MAX);
                    text.pattern = Some(TEXT_PATTERN.to_owned());
                }
            }
        }
    }
}

/// Adds the error responses (4XX and 5XX) to every operation on orders, timers and payments.
struct ErrorResponses;

impl utoipa::Modify for ErrorResponses {
    fn modify(&self, document: &mut utoipa::openapi::OpenApi) {
        for path in document.paths.paths.values_mut() {
            let operations = [&mut path.get, &mut path.put, &mut path.post, &mut path.delete];
            for operation in operations.into_iter().flatten() {
                if operation.tags.iter().flatten().any(|tag| tag == "health") {
                    continue;
                }

                add_error_response(operation, "4XX", "The request was rejected; `detail` has the reason");
                add_error_response(operation, "5XX", "The request failed; it may succeed later");
            }
        }
    }
}

fn add_error_response(operation: &mut Operation, status: &str, description: &str) {
    let problem = Content::new(Some(Ref::from_schema_name("Problem")));
    let response = ResponseBuilder::new()
        .description(description)
        .content("application/problem+json", problem)
        .build();

    operation
        .responses
        .responses
        .insert(status.to_owned(), RefOr::T(response));
}

/// Environment variable that makes the test write the document; `make definitions` sets it.
const WRITE_VARIABLE: &str = "OVERDUE_WRITE_DEFINITIONS";

/// Validates the description of this API, and those of the services that a shop may provide.
#[test]
fn all_documents_are_valid() {
    let api = Document::openapi().to_json().unwrap();
    let documents = [
        api.as_str(),
        include_str!("../../../../docs/order-service.openapi.json"),
        include_str!("../../../../docs/payment-service.openapi.json"),
    ];

    for document in documents {
        let document: Spec = serde_json::from_str(document).unwrap();
        let result = document.validate(Options::empty(), None);
        assert!(result.is_ok(), "{}: {result:?}", document.info.title);
    }
}

#[test]
fn checked_in_document_is_up_to_date() {
    let generated = Document::openapi().to_pretty_json().unwrap() + "\n";

    if std::env::var(WRITE_VARIABLE).as_deref() == Ok("1") {
        std::fs::write(
            concat!(env!("CARGO_MANIFEST_DIR"), "/../../../docs/api.openapi.json"),
            generated,
        )
        .unwrap();
    } else {
        assert!(
            generated == crate::openapi::DOCUMENT,
            "docs/api.openapi.json is old: run `make definitions`"
        );
    }
}
