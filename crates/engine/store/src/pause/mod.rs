//! Pauses, during which no order closes by its deadline. `migrations/functions/pauses.sql` has the rules.

mod gate;
mod periods;
mod switch;

pub use self::gate::PauseGate;
pub use self::periods::{Pauses, current_pause};
pub use self::switch::{PauseResult, Resumed, older_processes, pause, resume};
