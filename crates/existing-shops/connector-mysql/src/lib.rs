//! MySQL and MariaDB as the database of a shop file. [`connector()`] combines a file with this driver: `connection`
//! logs in, and `session` and `dialect` implement the traits of `connector-sql`.

mod catalog;
mod codes;
mod connection;
mod dialect;
mod error;
mod session;
mod setup;
mod values;
mod wire;

pub use connection::{MySqlUrl, ReadUrl, connector, draft_file};
pub use connector_sql::MALL;
