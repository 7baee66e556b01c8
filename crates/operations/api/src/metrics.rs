//! Endpoint for Prometheus, in the OpenMetrics text format. Each crate registers its own metrics.

use std::sync::Arc;

use axum::extract::State;
use axum::response::{IntoResponse, Response};
use http::header::CONTENT_TYPE;
use prometheus_client::encoding::text;
use prometheus_client::registry::Registry;

use crate::{Problem, ProblemKind};

const OPENMETRICS: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";

/// Metrics of a process.
pub struct Metrics(Registry);

impl Metrics {
    /// Creates the endpoint's state from a registry.
    #[must_use]
    pub fn new(registry: Registry) -> Self {
        Self(registry)
    }
}

/// Returns the metrics for Prometheus.
#[cfg_attr(test, utoipa::path(get, path = "/metrics", tag = "health",
    responses((status = 200, description = "The metrics of the process",
               body = String, content_type = "application/openmetrics-text"))))]
pub(crate) async fn metrics(State(metrics): State<Arc<Metrics>>) -> Response {
    let mut page = String::new();
    match text::encode(&mut page, &metrics.0) {
        Ok(()) => ([(CONTENT_TYPE, OPENMETRICS)], page).into_response(),
        Err(_) => Problem::new(ProblemKind::NoMetrics, "the metrics cannot be written").into_response(),
    }
}
