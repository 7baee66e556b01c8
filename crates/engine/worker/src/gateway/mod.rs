//! Queries payment gateways about open payments and closes their trades. `gateway_queries` runs the `close_protocol`
//! for many orders side by side, `gateway_client` makes the calls, and a `circuit_breaker` stops them while a gateway
//! fails.
//!
//! No row is locked during a call, so a response counts only if the trade and the deadline are still the same. Gateways
//! differ by their `Capabilities`, and by methods of `PaymentGateway` such as `min_close_age`. An order whose payment
//! is authorized or takes days has no message; the sweep queries it.

pub(crate) mod account_reader;
mod backlog;
pub(crate) mod circuit_breaker;
pub(crate) mod close_protocol;
pub(crate) mod duplicate_trades;
pub(crate) mod gateway_client;
pub(crate) mod gateway_queries;
pub(crate) mod gateway_settings;
pub(crate) mod gateways;
pub(crate) mod permits;
mod rate_limit;
pub(crate) mod refund_calls;
pub(crate) mod trade_response;
pub(crate) mod urgency;
