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
use crate::{changes, health, metrics, notify, orders, timers};

#[derive(OpenApi)]
#[openapi(
    info(
        title = "Overdue",
        license(name = "MIT OR Apache-2.0", identifier = "MIT OR Apache-2.0"),
        description = "Closes unpaid orders when their payment deadline passes, and fires timers. If the server was \
                       started with a bearer token, all requests under `/orders` and `/timers` require it."
    ),
    paths(
        changes::create, orders::show, orders::timeline, changes::pay, changes::cancel, changes::close, changes::extend,
        changes::begin_payment,
        changes::accept_payment, changes::return_payment,
        timers::arm, timers::show, timers::cancel, timers::fire, timers::list,
        notify::notify, health::healthz, health::readyz, metrics::metrics,
    ),
    tags(
        (name = "orders", description = "Orders of shops without an order service of their own"),
        (name = "timers", description = "Deadlines of any other kind"),
        (name = "payments", description = "Notifications of payment gateways"),
        (name = "health", description = "Health and metrics of the process"),
    ),
    components(schemas(Problem)),
    modifiers(&Bearer, &Texts, &Refusals),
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

/// Adds the limits of IDs and logged texts to the schemas, as `input.rs` checks them.
struct Texts;

impl utoipa::Modify for Texts {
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
struct Refusals;

impl utoipa::Modify for Refusals {
    fn modify(&self, document: &mut utoipa::openapi::OpenApi) {
        let problem = || Content::new(Some(Ref::from_schema_name("Problem")));
        let refusal = |text: &str| {
            let response = ResponseBuilder::new()
                .description(text)
                .content("application/problem+json", problem());
            RefOr::T(response.build())
        };
        let paths = document.paths.paths.values_mut();
        let operations = paths.flat_map(|path| {
            [&mut path.get, &mut path.put, &mut path.post, &mut path.delete]
                .into_iter()
                .flatten()
        });
        let is_health = |operation: &&mut Operation| operation.tags.iter().flatten().any(|tag| tag == "health");
        for operation in operations.filter(|operation| !is_health(operation)) {
            operation.responses.responses.extend([
                (
                    "4XX".to_owned(),
                    refusal("The request was refused; `detail` has the reason"),
                ),
                ("5XX".to_owned(), refusal("The request failed; it may succeed later")),
            ]);
        }
    }
}

/// Environment variable that makes the test write the document; `make definitions` sets it.
const WRITE: &str = "OVERDUE_WRITE_DEFINITIONS";

/// Validates the description of this API, and those of the services that a shop may provide.
#[test]
fn all_documents_are_valid() {
    let services = [
        include_str!("../../../docs/order-service.openapi.json"),
        include_str!("../../../docs/payment-service.openapi.json"),
    ];
    for document in [Document::openapi().to_json().unwrap()]
        .into_iter()
        .chain(services.map(str::to_owned))
    {
        let document: Spec = serde_json::from_str(&document).unwrap();
        let checked = document.validate(Options::empty(), None);
        assert!(checked.is_ok(), "{}: {checked:?}", document.info.title);
    }
}

#[test]
fn the_document_in_the_repository_is_of_this_code() {
    let made = Document::openapi().to_pretty_json().unwrap() + "\n";
    if std::env::var_os(WRITE).is_some() {
        std::fs::write(
            concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/api.openapi.json"),
            made,
        )
        .unwrap();
    } else {
        assert!(
            made == crate::openapi::DOCUMENT,
            "docs/api.openapi.json is old: run `make definitions`"
        );
    }
}
