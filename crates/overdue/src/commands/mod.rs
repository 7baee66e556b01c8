//! Commands that have no folder of their own in the crate, with a file for each.

pub(crate) mod audit;
pub(crate) mod console_password;
mod csv_quotes;
pub(crate) mod gateway;
pub(crate) mod healthcheck;
mod id_list;
pub(crate) mod late_payments;
pub(crate) mod manual;
pub(crate) mod migrate;
pub(crate) mod order;
pub(crate) mod parked;
pub(crate) mod prune;
pub(crate) mod publish;
pub(crate) mod refunds;
pub(crate) mod shop;
mod shop_service;
pub(crate) mod stock;
pub(crate) mod timer;
pub(crate) mod topology;
pub(crate) mod vectors;
pub(crate) mod watch;
pub(crate) mod webhook;
