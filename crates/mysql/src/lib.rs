//! MySQL and MariaDB as the database of a shop file. [`connector()`] combines a file with this driver: `connection`
//! logs in, `session` and `dialect` implement the traits of `sql-connector`, and `draft` writes a first file for
//! `overdue shop init`.

mod catalog;
mod connection;
mod dialect;
mod draft;
mod error;
mod session;
mod setup;
mod values;
mod wire;

pub use connection::{MySqlUrl, ReadUrl, connector};
pub use draft::{MALL, draft_file};
