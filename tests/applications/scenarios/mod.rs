//! Tests that run for each application.

pub(crate) mod closes;
pub(crate) mod concurrency;
pub(crate) mod hook_burst;
pub(crate) mod hook_faults;
pub(crate) mod hooks;
pub(crate) mod setup;
