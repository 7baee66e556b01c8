//! Calls of the shop's hook by an order store. Each test plays the hook itself, which forces the races.
//! `tests/applications` covers processes and real hooks.

mod closes;
mod conflicts;
mod failures;
mod fixture;
mod pauses;
mod payments;
mod requests;
