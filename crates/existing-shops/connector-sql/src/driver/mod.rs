//! Traits that a database implements: [`Driver`] connects, [`Session`] runs statements and reads the catalog, and
//! [`Dialect`] writes the SQL that differs between databases.

mod connection;
mod dialect;
mod error;
mod pool;
mod types;

pub use self::connection::{Connection, Driver, Fetch, Session};
pub use self::dialect::Dialect;
pub(crate) use self::error::LockedRow;
pub use self::error::{Cause, SqlError};
pub(crate) use self::pool::Pool;
pub use self::types::{
    Account, ColumnKind, Executed, FullRead, LockWait, NoWait, ResultColumn, Rollback, ServerInfo, TableStatus,
};
