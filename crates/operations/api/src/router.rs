//! All routes of the HTTP API, and the middleware around them.

use std::sync::Arc;

use axum::Router;
use axum::middleware::{from_fn, from_fn_with_state, map_response};
use axum::response::Response;
use axum::routing::{get, post};
use http::header::CONNECTION;
use tokio::sync::watch;

use crate::guess_limiter::GuessLimiter;
use crate::metrics::metrics as show_metrics;
use crate::prefix::with_prefix;
use crate::service::{Monitoring, OrderService};
use crate::{Problem, ProblemKind};
use crate::{
    auth, changes, check, deadline_changes, decisions, health, input, limits, notify, openapi, orders, problem, timers,
};

/// Returns the routes of a process: health and metrics, the order service if there is one, and the console's `pages`,
/// if the process serves them.
pub fn router(monitoring: Monitoring, service: Option<OrderService>, pages: Option<Router>) -> Router {
    let Monitoring { readiness, metrics } = monitoring;
    let mut router = Router::new()
        .route("/healthz", get(health::healthz))
        .route("/readyz", get(health::readyz).with_state(readiness))
        .route("/metrics", get(show_metrics).with_state(metrics));

    if let Some(service) = service {
        router = router.merge(service_router(Arc::new(service)));
    }
    let router = match pages {
        Some(pages) => router.merge(pages.clone()).fallback_service(with_prefix(pages)),
        None => router.fallback(problem::not_found),
    };

    with_limits(router.method_not_allowed_fallback(problem::method_not_allowed))
}

/// Returns the routes of a process that is not ready. Only `/healthz` succeeds, and only `/readyz` gives the reason,
/// because other paths may be public.
pub(crate) fn not_ready(reason: watch::Receiver<String>) -> Router {
    let reject = |reason: String| async move { Problem::new(ProblemKind::NotReady, reason) };
    let readyz = move || reject(reason.borrow().clone());
    let others = move || reject("the process is not ready yet; /readyz gives the reason".to_owned());
    let router = Router::new()
        .route("/healthz", get(health::healthz))
        .route("/readyz", get(readyz))
        .fallback(others);

    // Clients must not reuse the connection, because another server takes over once the process is ready.
    let close_connection = async |response: Response| ([(CONNECTION, "close")], response);
    with_limits(router.layer(map_response(close_connection)))
}

/// Adds the middleware of `limits.rs` to every route. The layer that is added last runs first.
fn with_limits(router: Router) -> Router {
    router
        .layer(from_fn(limits::run_to_completion))
        .layer(from_fn(limits::buffer_body))
        .layer(limits::trace_layer())
        .layer(from_fn(limits::assign_request_id))
}

/// Returns the routes of orders and timers, which need the token, and the public routes.
fn service_router(service: Arc<OrderService>) -> Router {
    let orders = Router::new()
        .route("/orders", post(changes::create))
        .route("/orders/{id}", get(orders::show))
        .route("/orders/{id}/timeline", get(orders::timeline))
        .route("/orders/{id}/check", post(check::check))
        .route("/orders/{id}/pay", post(changes::pay))
        .route("/orders/{id}/cancel", post(changes::cancel))
        .route("/orders/{id}/close", post(deadline_changes::close))
        .route("/orders/{id}/payments", post(changes::begin_payment))
        .route("/orders/{id}/extend", post(deadline_changes::extend))
        .route("/orders/{id}/accept-payment", post(decisions::accept_payment))
        .route("/orders/{id}/return-payment", post(decisions::return_payment))
        .route("/timers", get(timers::list))
        .route(
            "/timers/{kind}/{subject}",
            get(timers::show).put(timers::arm).delete(timers::cancel),
        )
        .route("/timers/{kind}/{subject}/fire", post(timers::fire))
        .layer(from_fn(input::require_json))
        .layer(from_fn_with_state(
            (Arc::clone(&service), GuessLimiter::new()),
            auth::admit,
        ));

    // Notifications need no token, because the gateway signs them.
    let public = Router::new()
        .route("/payments/{gateway}/notify", post(notify::notify))
        .route("/openapi.json", get(openapi::serve));

    orders.merge(public).with_state(service)
}
