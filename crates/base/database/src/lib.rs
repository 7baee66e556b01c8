//! Connections to PostgreSQL. Two drivers reach the same server in the same way, with the same hosts, TLS and session
//! settings from one URL: sqlx takes part in a shop's transactions and runs migrations, tokio-postgres serves the
//! worker. Start with [`DatabaseUrl`], then [`SqlxPool`] and [`Client`]; [`migrate()`] and [`check()`] manage the
//! schema.
//!
//! Neither driver can replace the other. Services with sqlx must be able to arm timeouts in their own transactions. The
//! worker cancels calls, for example at a time limit, and a cancelled `begin()` of sqlx can return a connection with an
//! open transaction to the pool. tokio-postgres rolls back, and it can also send several statements in one round trip.
//!
//! Using only tokio-postgres inside the program would remove about 400 lines here (`sqlx_pool`, `channel_binding`,
//! `session_comparison`, a part of `pool`). But the program would need its own migrator and a second version of the
//! crate `outbox`, and its API would stop using the functions that shops link.

mod attempt;
mod attempt_failure;
mod channel_binding;
mod checked_connection;
mod client;
mod clock;
mod connector;
pub mod driver;
mod encoding;
mod error;
mod external;
mod hidden_rows;
mod host;
mod passfile;
mod pool;
mod row_security;
mod schema;
mod session;
mod session_comparison;
mod shared_sessions;
mod sqlstate;
mod sqlx_pool;
mod tables;
mod text_query;
mod tokio_pool;
mod url;

pub use client::{Arguments, CallError, Client, is_conversion_error};
pub use clock::{ServerTime, read_clock};
pub use deadpool_postgres::{ClientWrapper, Transaction};
pub use encoding::OtherEncoding;
pub use error::DatabaseError;
pub use external::ExternalDatabase;
pub use hidden_rows::HiddenRows;
pub use pool::{PoolSettings, PoolState, STATEMENT_TIMEOUT, SqlxConnection, SqlxPool, response_timeout};
pub use row_security::is_rejected_by_row_security;
pub use schema::{LARGE_INDEXES, LargeIndex, SchemaError, build_large_indexes, check, migrate};
pub use session::Purpose;
pub use session_comparison::{Difference, SessionProperties, differences, session_properties};
pub use sqlstate::means_busy;
pub use tables::TABLES;
pub use url::DatabaseUrl;
