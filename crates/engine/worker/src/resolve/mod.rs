//! Settles orders and fires timers. The `resolver` loads a batch of orders, makes a `plan` for them, queries gateways
//! where payments are open, and writes the results to the order store. `fire_timers` does the same for timers, and
//! `passive_close` for a single order that a request reads.
//!
//! If most orders of the last batch needed no decision, those that are due and have no payment are closed without being
//! loaded.

pub(crate) mod batch_progress;
pub(crate) mod fire_timers;
pub(crate) mod gateway_bypass;
pub(crate) mod handler;
pub(crate) mod order_source;
pub(crate) mod passive_close;
pub(crate) mod plan;
pub(crate) mod resolver;
pub(crate) mod shared_store;
pub(crate) mod shared_timers;
pub(crate) mod unknown_orders;
