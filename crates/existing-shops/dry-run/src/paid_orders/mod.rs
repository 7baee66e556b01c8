//! An order that the shop has marked as paid must have a payment at its gateway. If many have none, Overdue queries the
//! wrong numbers or account, and would close a paid order whose notification is lost. `tally` has the rule, which the
//! check, the dry run, `doctor` and the metrics share; `recorded` applies it to the responses that workers have stored.

mod recorded;
mod tally;

pub(crate) use self::recorded::missing_payments;
pub use self::recorded::recorded_payments;
pub use self::tally::{PaymentLookup, PaymentTally, Share};
