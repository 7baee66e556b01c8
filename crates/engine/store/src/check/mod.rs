//! Checks for `overdue doctor`, `overdue audit`, the metrics and the console. They only read, or roll back what they
//! try. Two items here do write: `grant_roles` grants privileges, and `Checks` stores the last reports for the console.
//!
//! | file | finds |
//! | --- | --- |
//! | `audit`, `balance` | orders, stock, payments and timers that break a rule |
//! | `setup`, `privileges`, `triggers`, `trial_close` | problems in the setup of the database |
//! | `views`, `view_assumptions`, `slow_lookups` | problems in views over a shop's own tables |
//! | `health` | orders, timers and refunds that wait for too long, and missing indexes |
//! | `held_orders` | orders that were overdue before Overdue first ran |
//! | `clocks` | a difference between the clocks of the database and of this process |
//! | `processes`, `circuits` | processes, gateways and endpoints that fail |

mod audit;
mod balance;
mod circuits;
mod clocks;
mod health;
mod held_orders;
mod last_checks;
mod privileges;
mod processes;
mod setup;
mod shop_files;
mod slow_lookups;
mod trial_close;
mod triggers;
mod view_assumptions;
mod views;

pub use self::audit::{Audit, Check, audit};
pub use self::balance::{Balance, BalancePeriod};
pub use self::circuits::circuit_findings;
pub use self::clocks::clock_difference;
pub use self::health::{
    OverdueCounts, missing_indexes, overdue_counts, parked_messages, refunds_needing_operator, refunds_waiting,
    timers_past_due,
};
pub use self::held_orders::{count_held_orders, held_orders_finding, is_time_zone_in_doubt};
pub use self::last_checks::{CheckRow, Checks};
pub use self::privileges::{grant_roles, remote_order_findings, role_names, uses_roles};
pub use self::processes::{WebhooksRole, process_findings, unchecked_loops};
pub use self::setup::setup_findings;
pub use self::shop_files::compare_shop_files;
pub(crate) use self::slow_lookups::missing_transaction_index;
pub use self::slow_lookups::{list_index_advice, slow_lookups};
pub use self::trial_close::try_closing;
pub use self::view_assumptions::view_assumptions;
pub use self::views::view_findings;
