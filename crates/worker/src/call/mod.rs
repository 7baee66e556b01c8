//! Makes calls to the order store that survive failures. `retry_until` retries while a server is unavailable,
//! `isolate_failures` splits a failing batch until the faulty order stands alone, and the `failure_history` decides
//! whether the order or the database is at fault.

pub(crate) mod batch_parts;
pub(crate) mod call_item;
pub(crate) mod failure_history;
pub(crate) mod isolate_failures;
pub(crate) mod retry_until;
