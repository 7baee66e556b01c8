//! Simulated shop with the tables of macrozheng/mall in MySQL or MariaDB, for the demo. Start with [`Mall`]. `orders`
//! has the shop's own code, `job` its cron job, and `reconciliation` compares its tables.
//!
//! The shop shares no code with Overdue, which closes its orders.

mod job;
mod mall;
mod orders;
mod reconciliation;
mod retry;

pub use job::{OrderState, StoredOrder};
pub use mall::{Mall, SeedData};
pub use orders::{Line, NewOrder};
pub use reconciliation::{Counts, Reconciliation, Timeouts};
