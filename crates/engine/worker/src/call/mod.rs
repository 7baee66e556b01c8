//! Makes calls to the order store that survive failures. `retry_until` retries while a server is unavailable,
//! `isolate_failures` splits a failing batch until the bad order is isolated, and the `failure_history` decides
//! whether the order or the database is the cause.
//!
//! A batch is split in four, repeatedly, and not directly into single orders, because a bad order must not delay the
//! others. With one such order among 4,096, they close within a second in 18 transactions; one by one they take about
//! 15 s. Calls for single orders would also have to stop after a few failures, so as not to flood a broken store. The
//! good orders that follow several bad ones would then not be tried.

pub(crate) mod failure_history;
pub(crate) mod isolate_failures;
pub(crate) mod retry_until;
