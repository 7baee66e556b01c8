//! Turns settings into running parts. Start with [`run`], which starts and stops the roles of a process; `run/roles`
//! has a file per role. Commands share the rest: [`servers`], [`gateways`] and [`order_location`] connect to what the
//! settings name, and [`telemetry`] sets up the log.

// The future of a role nests more deeply than the default allows.
#![recursion_limit = "256"]

pub mod diagnosis;
pub mod gateways;
mod log_filter;
pub mod order_location;
pub mod run;
pub mod servers;
pub mod supervisor;
pub mod telemetry;
pub mod watch_report;
