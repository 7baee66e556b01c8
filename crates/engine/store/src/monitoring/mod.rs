//! Records for the console and the metrics: running processes (`processes`), work per minute (`totals`), steps of
//! single orders (`step_log`), and actions of operators. No order depends on them.

mod circuit_state;
mod counts;
mod delayed_loop;
mod lateness;
mod operator_actions;
mod processes;
mod startup;
mod step_log;
mod totals;

pub use self::circuit_state::{CircuitState, CircuitTarget};
pub use self::counts::{AmountTotals, Count};
pub use self::delayed_loop::{DelayedLoop, LOOP_DELAY_MAX};
pub use self::lateness::{LATENESS_BOUNDS_S, Lateness};
pub use self::operator_actions::{ACTION_DEAD_AFTER, ActionEnd, ActionRow, ActionStart, NewAction, OperatorActions};
pub use self::processes::{HEARTBEAT_EVERY, Heartbeat, ProbeRequest, ProcessRow, Processes, SILENT_AFTER};
pub use self::startup::{Startup, Supervisor};
pub use self::step_log::{OrderStep, OrderStepRow, StepLog, StepLogWriter, delete_old_steps, order_steps};
pub use self::totals::{TOTALS_RETENTION, Totals, record_minute, totals};
