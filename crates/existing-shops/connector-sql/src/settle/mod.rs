//! Closes orders and records payments. `close` works through a batch in several transactions, `transaction` runs one of
//! them, and `runner` executes the file's statements, for workers and `overdue shop check` alike.

mod close;
mod job;
mod locked_rows;
mod locking;
mod parts;
mod payment;
mod plans;
mod row_locks;
mod runner;
mod sender;
mod transaction;
mod turns;
mod write;

pub(crate) use self::job::{Job, Observer};
pub(crate) use self::locked_rows::LockedRows;
pub(crate) use self::locking::Locking;
pub(crate) use self::payment::{local_time, payment_parameters, record_payment};
pub(crate) use self::runner::run;
pub(crate) use self::transaction::{Closer, TRANSACTION_ORDERS_MAX};
