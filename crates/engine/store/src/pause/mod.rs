//! Pauses, during which no order closes by its deadline. `migrations/functions/pauses.sql` has the rules.
//!
//! During a pause, a worker queries a due order without closing its trades, and drops its message. The transaction that
//! ends the pause moves the deadlines and creates new timeouts. A deadline that cannot be written into the shop's row
//! goes into `deadline_changes`, as do an operator's changes for a shop file.

mod gate;
mod periods;
mod switch;

pub use self::gate::PauseGate;
pub use self::periods::{Pauses, current_pause};
pub use self::switch::{PauseResult, Resumed, older_processes, pause, resume};
