//! Runs the periodic loops of a process. A loop implements [`Periodic`]: a [`Schedule`], one round of work, and the
//! text of its warning. The [`Runner`] repeats the round, and records whether it succeeds in time (`health.rs`).
//!
//! To add a loop, add its [`LoopName`], implement [`Periodic`], and pass the value to
//! [`Runner::run`]. Metrics, alert and `overdue doctor` then cover it.

mod health;
mod leadership;
mod loop_name;
mod round;
mod runner;
mod schedule;

pub use health::{LoopStatus, Progress};
pub use leadership::{Lead, Leadership};
pub use loop_name::LoopName;
pub use round::{Next, Periodic, Warning};
pub use runner::Runner;
pub use schedule::Schedule;
