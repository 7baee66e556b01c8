//! Client library for order services written in Rust: it arms payment timeouts and timers, and publishes events, within
//! the service's own database transactions. It only writes to PostgreSQL; Overdue's relay sends the messages to
//! RabbitMQ after the commit. Start with [`arm()`]; [`arm_timer`] and [`announce_paid`] work in the same way.
//!
//! ```no_run
//! # use order as overdue_order;
//! use overdue_order::{Deadline, OrderId};
//!
//! async fn create_order(pool: &sqlx::PgPool, id: &OrderId, deadline: Deadline) -> Result<(), sqlx::Error> {
//!     let mut transaction = pool.begin().await?;
//!     // … insert the order …
//!     overdue_outbox::arm(&mut transaction, id, deadline).await?;
//!     transaction.commit().await
//! }
//! ```

mod arm;
mod event;
mod timer;

pub use arm::arm;
pub use event::{OrderPaid, announce_gateway_payment, announce_paid};
pub use timer::{Timer, TimerDue, TimerFilter, arm_timer, cancel_timer, lock_timer, make_timer_due, timer, timers};
