//! Extends or closes one order on request, for the HTTP API, the console and the commands. A caller prepares the order
//! (`prepare.rs`), changes its deadline (`change.rs`), and then gets the warnings about its trades (`finish.rs`). These
//! are separate calls, because the HTTP API commits the change together with its idempotency key.
//!
//! `decisions` accepts or returns a payment for the same callers.

mod change;
mod deadlines;
mod decisions;
mod error;
mod finish;
mod prepare;

pub use self::change::deadline_after;
pub use self::deadlines::Deadlines;
pub use self::decisions::{Decided, DecisionKind, DecisionRequest, DecisionState, Decisions};
pub use self::error::ChangeError;
