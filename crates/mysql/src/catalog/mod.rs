//! Reads the server's descriptions of tables, triggers, privileges and query plans.

mod engines;
mod explain;
mod information_schema;
mod tables;
mod triggers;

pub(crate) use self::engines::engine_problems;
pub(crate) use self::explain::full_read;
pub(crate) use self::information_schema::account;
pub(crate) use self::tables::table;
