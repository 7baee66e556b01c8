//! Reads the server's descriptions of tables, privileges and query plans.

mod explain;
mod privileges;
mod queries;
mod schemas;
mod tables;

pub(crate) use self::explain::{full_reads, query_columns, result_columns};
pub(crate) use self::privileges::{grants, missing_read_grant};
pub(crate) use self::queries::with_shop_tables;
pub(crate) use self::schemas::{list_tables, search_path};
pub(crate) use self::tables::table;
