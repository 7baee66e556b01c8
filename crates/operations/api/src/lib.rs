//! HTTP API of Overdue: orders for shops without an order service of their own, timers, notifications from payment
//! gateways, health and metrics. Start with [`router()`], which lists all routes; `changes.rs` and `orders.rs` hold the
//! handlers for orders. [`serve`] runs the router on a [`Listener`], and [`serve_not_ready`] handles requests on the
//! same port until the process is ready.

mod auth;
mod body;
mod changes;
mod check;
mod client_timeout;
mod deadline_changes;
mod decisions;
#[cfg(test)]
mod description;
mod etag;
#[cfg(test)]
mod failing_database;
mod guess_limiter;
mod health;
mod idempotency;
mod input;
mod limits;
mod metrics;
mod notify;
mod openapi;
mod orders;
#[cfg(test)]
mod parameters;
mod prefix;
mod problem;
mod problem_kind;
mod replica;
mod router;
mod server;
mod service;
mod stored_responses;
mod timers;
mod token;
mod transaction;

pub use axum::Router;
pub use body::{TimerList, TimerView};
pub use check::CheckView;
pub use health::{Readiness, ReadinessCheck, ServerCheck};
pub use metrics::Metrics;
pub use openapi::openapi;
pub use problem::Problem;
pub use problem_kind::ProblemKind;
pub use replica::Replica;
pub use router::router;
pub use server::{Listener, serve, serve_not_ready};
pub use service::{Monitoring, OrderService};
pub use stored_responses::ResponseCleanup;
pub use token::{BadToken, Token};
