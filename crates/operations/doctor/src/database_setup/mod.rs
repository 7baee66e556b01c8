//! Checks of how the database is set up. They only read, or roll back what they try; only `grant_roles` writes.
//!
//! | file | finds |
//! | --- | --- |
//! | `setup`, `privileges`, `triggers` | settings, privileges and triggers that are missing or wrong |
//! | `trial_close` | errors that the close of an order would meet |
//! | `views`, `view_assumptions` | problems in views over a shop's own tables |

mod privileges;
mod setup;
mod trial_close;
mod triggers;
mod view_assumptions;
mod views;

pub use self::privileges::{grant_roles, remote_order_findings, role_names, uses_roles};
pub use self::setup::setup_findings;
pub use self::trial_close::try_closing;
pub use self::view_assumptions::view_assumptions;
pub use self::views::view_findings;
