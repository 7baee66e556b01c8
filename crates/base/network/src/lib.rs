//! Shared setup of outgoing connections. [`ca`] stores the CA certificates that the process trusts, [`http`] creates
//! HTTP clients that use them and the configured proxy, and [`tls`] verifies the certificates of database servers.

pub mod ca;
pub mod http;
pub mod tls;
