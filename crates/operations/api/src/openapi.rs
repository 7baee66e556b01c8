//! The OpenAPI description of this API, which is compiled into the binary.

/// Document that the test in `description.rs` generates from the code.
pub(crate) const DOCUMENT: &str = include_str!("../../../../docs/api.openapi.json");

/// Returns the OpenAPI description of this API as JSON.
#[must_use]
pub fn openapi() -> String {
    DOCUMENT.trim_end().to_owned()
}

/// Responds to `GET /openapi.json`.
pub(crate) async fn serve() -> ([(http::HeaderName, &'static str); 1], &'static str) {
    ([(http::header::CONTENT_TYPE, "application/json")], DOCUMENT)
}
