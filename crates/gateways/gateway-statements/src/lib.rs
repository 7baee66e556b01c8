//! A statement is a gateway's own list of the payments and refunds of one account. This crate has its [`Row`] and
//! [`Summary`], which all gateways share, and reads their files ([`read_file`]). It makes no network calls, and
//! keeps no column that identifies a customer.

mod file;
mod period;
mod row;
mod summary;

pub use file::{FILE_BYTES_MAX, FileError, UNPACKED_BYTES_MAX, read_file};
pub use period::{BEIJING, Period};
pub use row::{MoneyFields, Row, RowKind, RowSender};
pub use summary::{Contents, Schedule, Summary};
