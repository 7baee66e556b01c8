//! The types of tokio-postgres that a statement needs, for crates that keep their own SQL. Connections come only from
//! [`Client`](crate::Client).

pub use tokio_postgres::error::SqlState;
pub use tokio_postgres::types::{ToSql, Type};
pub use tokio_postgres::{Error, IsolationLevel, Row, Transaction};
