//! The subcommands of `overdue`, except `run`, `setup`, `settings`, `dev` and `demo`, which are modules
//! beside this one. `cli.rs` calls them. The private modules are parts of `publish` (`id_list`, `csv_quotes`) and of
//! `shop` (`shop_service`, whose report `gateway` also uses).

pub(crate) mod attention;
pub(crate) mod audit;
pub(crate) mod console_password;
mod csv_quotes;
pub(crate) mod doctor;
pub(crate) mod effective_settings;
pub(crate) mod gateway;
pub(crate) mod healthcheck;
mod helpdesk_access;
mod id_list;
pub(crate) mod late_payments;
pub(crate) mod manual;
pub(crate) mod migrate;
pub(crate) mod notify;
pub(crate) mod order;
mod order_lookup;
pub(crate) mod parked;
pub(crate) mod pause;
pub(crate) mod payments;
pub(crate) mod prune;
pub(crate) mod publish;
pub(crate) mod reconcile;
pub(crate) mod refunds;
pub(crate) mod shop;
mod shop_service;
pub(crate) mod stock;
pub(crate) mod timer;
pub(crate) mod topology;
pub(crate) mod vectors;
pub(crate) mod watch;
pub(crate) mod webhook;
