//! Connector that runs the SQL of a shop file. Start with [`SqlConnector`]: `orders` loads orders, `settle` closes them
//! and records payments, `search` finds waiting ones, `draft` writes a first file, `check` tests it, and `compare`
//! compares it with the shop's own close. Each database implements the traits in `driver`.
//!
//! In the SQL that this crate builds, a line break follows each expression of the shop file, because the expression
//! may end with a `--` comment.
//!
//! A further database needs a crate like `connector-mysql`, its grammar and quoting in `shop-file/src/syntax`, and its
//! URL in `settings/src/shop_database.rs`.

mod check;
mod compare;
mod database;
mod draft;
mod driver;
mod full_reads;
mod orders;
mod recording_signal;
mod row_limits;
mod search;
mod settle;
mod sql_connector;

pub use self::draft::{MALL, draft_file};
pub use self::driver::{
    Account, Cause, ColumnKind, Connection, Dialect, Driver, Executed, Fetch, FullRead, LockWait, NoWait, ResultColumn,
    Rollback, ServerInfo, Session, SqlError, TableStatus,
};
pub use self::sql_connector::SqlConnector;
