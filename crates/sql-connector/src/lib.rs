//! Connector that runs the SQL of a shop file. Start with [`SqlConnector`]: `orders` loads orders, `settle` closes them
//! and records payments, `search` finds waiting ones, `check` tests a file, and `compare` holds it against the shop's
//! own close. Everything that is specific to one database is behind the traits in `driver`.

mod check;
mod compare;
mod database;
mod driver;
mod orders;
mod search;
mod settle;
mod sql_connector;

pub use self::driver::{
    Account, Cause, ColumnKind, Connection, Dialect, Driver, Executed, Fetch, FullRead, LockWait, NoWait, Pool,
    ResultColumn, Rollback, ServerInfo, Session, SqlError, TableStatus,
};
pub use self::sql_connector::SqlConnector;
