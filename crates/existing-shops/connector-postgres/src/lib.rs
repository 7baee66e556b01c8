//! PostgreSQL as the database of a shop file. [`connector()`] combines a file with this driver: `driver` logs in, and
//! `session` and `dialect` implement the traits of `connector-sql`.
//!
//! Nothing outlives a transaction on the server: statements are sent as text, and settings and locks are local. So a
//! migration of the shop invalidates no prepared statement, and a pooler may share its sessions with the shop.

mod catalog;
mod dialect;
mod driver;
mod error;
mod session;
mod settings;
mod url;
mod values;
mod wire;

pub use self::driver::{ReadUrl, connector, draft_file};
pub use self::url::PostgresUrl;
