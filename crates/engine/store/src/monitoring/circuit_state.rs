//! States of circuit breakers. Each process stores its own with its heartbeat, for the console and `overdue doctor`.

use serde::{Deserialize, Serialize};
use time::OffsetDateTime;

/// Kind of service behind a circuit breaker.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum CircuitTarget {
    /// Payment gateway.
    Gateway,
    /// Endpoint of webhooks.
    Endpoint,
}

/// State of a circuit breaker in a process.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CircuitState {
    /// Kind of service behind it.
    #[serde(rename = "of")]
    pub target: CircuitTarget,
    /// Name of the gateway or endpoint.
    pub name: String,
    /// Kind of call, such as `query`. Empty for endpoints.
    #[serde(default)]
    pub call: String,
    /// Time at which the circuit breaker opened, or `None` if it is closed.
    #[serde(default, with = "time::serde::rfc3339::option")]
    pub open_since: Option<OffsetDateTime>,
    /// Number of failed calls since the last usable response, while the circuit breaker is closed.
    #[serde(default)]
    pub failures: u32,
    /// Time of the first of these failures, for a gateway.
    #[serde(default, with = "time::serde::rfc3339::option")]
    pub failing_since: Option<OffsetDateTime>,
    /// Time of the last usable response.
    #[serde(default, with = "time::serde::rfc3339::option")]
    pub answered_at: Option<OffsetDateTime>,
    /// Time of the next probe, or `None` if the circuit breaker is closed or a probe is running.
    #[serde(default, with = "time::serde::rfc3339::option")]
    pub next_probe: Option<OffsetDateTime>,
    /// Last error.
    #[serde(default)]
    pub fault: Option<String>,
    /// Time of the last error.
    #[serde(default, with = "time::serde::rfc3339::option")]
    pub fault_at: Option<OffsetDateTime>,
    /// Number of running calls of all kinds to the gateway or endpoint.
    #[serde(default)]
    pub in_flight: u64,
    /// Rate limit of the process at the gateway. `None` if there is none, or if the process does not report it.
    #[serde(default)]
    pub calls_per_second_max: Option<u32>,
}

impl CircuitTarget {
    /// Returns the name for tables and URLs.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Gateway => "gateway",
            Self::Endpoint => "endpoint",
        }
    }
}
