//! HTTP calls that both sides sign, between Overdue and payment gateways or the shop's order service. [`Secrets`] signs
//! requests and verifies responses; start there. [`Environment`] holds transport, clock and nonces, [`ReplayGuard`]
//! rejects repeated responses, and [`conformance`] checks a service from outside.

pub mod conformance;
mod environment;
mod replay;
mod signature;

pub use environment::{
    BodyStream, Clock, Environment, HttpTransport, Nonce, RandomNonce, SystemClock, Transport, TransportError,
    TransportErrorKind,
};
pub use replay::{ReplayGuard, SKEW_MAX, is_fresh};
pub use signature::{BadSignature, Secrets, hmac_signature, json_request};
