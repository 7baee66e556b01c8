//! Checks that several crates share. They only read. The others are in the crate `doctor`.
//!
//! | file | finds |
//! | --- | --- |
//! | `audit`, `balance` | orders, stock, payments and timers that break a rule |
//! | `slow_lookups` | missing indexes on a shop's own tables |
//! | `held_orders` | orders that were overdue before Overdue first ran |
//! | `clocks` | a difference between the clocks of the database and of this process |

mod audit;
mod balance;
mod clocks;
mod held_orders;
mod slow_lookups;

pub use self::audit::{AUDIT_GRACE, Audit, Check, RuleName, audit};
pub use self::balance::{Balance, BalancePeriod};
pub use self::clocks::clock_difference;
pub use self::held_orders::{count_held_orders, held_orders_finding, is_time_zone_in_doubt};
pub use self::slow_lookups::{list_index_advice, missing_transaction_index, slow_lookups};
