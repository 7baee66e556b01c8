//! The check of one order on request, which adds a query before the deadline to the passive close. Start with
//! `checker`. `finding` interprets the responses of gateways, and `report` has the result.

pub(crate) mod checker;
mod finding;
pub(crate) mod report;
