//! Checks for `overdue doctor`, `overdue audit`, the metrics and the console. They only read, or roll back what they
//! try, except `grant_roles` and `Checks`, which keeps the last reports.
//!
//! | file | finds |
//! | --- | --- |
//! | `audit` | orders, stock, payments and timers that break a rule |
//! | `setup`, `rights` | faults in the setup of the database |
//! | `view_flaws`, `slow_lookups` | faults in views over a shop's own tables |
//! | `health` | orders, timers and refunds that wait for too long, and missing indexes |
//! | `clocks` | a difference between the clocks of the database and of this process |
//! | `process_flaws`, `circuit_flaws` | processes, gateways and endpoints that fail |

mod audit;
mod circuit_flaws;
mod clocks;
mod health;
mod held_orders_flaw;
mod last_checks;
mod process_flaws;
mod rights;
mod setup;
mod slow_lookups;
mod view_flaws;

pub use self::audit::{Audit, Check, audit};
pub use self::circuit_flaws::circuit_flaws;
pub use self::clocks::clock_difference;
pub use self::health::{
    missing_indexes, orders_past_deadline, orders_unclear_at_gateway, parked_messages, refunds_needing_person,
    refunds_waiting, timers_past_due,
};
pub use self::held_orders_flaw::held_orders_flaw;
pub use self::last_checks::{CheckRow, Checks};
pub use self::process_flaws::process_flaws;
pub use self::rights::grant_roles;
pub use self::setup::{Flaw, flaws, remote_order_flaws};
pub use self::slow_lookups::{SlowLookup, slow_lookups};
pub use self::view_flaws::view_flaws;
