//! Findings about the running processes, from their heartbeats: missing roles and delayed loops (`heartbeats`),
//! gateways and endpoints that fail (`circuits`), and shop files that differ (`shop_files`). The console shows them,
//! too.

mod circuits;
mod heartbeats;
mod shop_files;

pub(crate) use self::circuits::circuit_findings;
pub use self::circuits::{circuit_finding, failing_circuits};
pub(crate) use self::heartbeats::unchecked_loops;
pub use self::heartbeats::{WebhooksRole, process_findings};
pub(crate) use self::shop_files::compare_shop_files;
