//! Reads the server's descriptions of tables, triggers, privileges and query plans.

mod engines;
mod explain;
mod information_schema;
mod table_list;
mod tables;
mod triggers;

pub(crate) use self::engines::engine_problems;
pub(crate) use self::explain::full_read;
pub(crate) use self::information_schema::account;
pub(crate) use self::table_list::{list_tables, missing_read_grant};
pub(crate) use self::tables::table;
