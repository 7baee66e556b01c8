//! Checks of a deployment, which return findings with advice and print nothing. Start with [`Examination`], which runs
//! the checks of `overdue doctor`; other commands share its [`gateway_checks`]. [`ownership`] and [`copied_database`]
//! keep a deployment from using the virtual host or the services of another one.

pub mod backlog;
mod clock;
mod contents;
pub mod copied_database;
pub mod database_setup;
mod deployment;
mod duration;
mod error;
mod escape;
mod examination;
pub mod gateway_checks;
pub mod health;
mod notes;
pub mod ownership;
mod payments;
mod postgresql;
pub mod processes;
mod remote_shop;
mod statements;

pub use deployment::{Deployment, Orders};
pub use error::{DoctorError, describe_sql_error};
pub use examination::Examination;
