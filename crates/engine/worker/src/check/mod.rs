//! The check of one order on request, which adds a query before the deadline to the passive close. Start with
//! `checker`. `finding` interprets the responses of gateways, and `report` has the result.
//!
//! A check syncs the order, creates its timeout, queries its trades, and settles the order if it is paid or due. The
//! table `order_checks` limits its queries across processes.

pub(crate) mod checker;
mod finding;
pub(crate) mod report;
