//! Records of the comparison with the gateways' statements: its schedule and results (`days`), the entries that it
//! opens (`differences`), payments without an order (`unknown_payments`), and a summary for checks (`coverage`).

mod accepted_refunds;
mod coverage;
mod days;
mod differences;
mod handling;
mod iso_date;
mod progress;
mod unknown_payments;

pub use self::accepted_refunds::{AcceptedRefund, accepted_refunds};
pub use self::coverage::{StatementCoverage, StatementStatus, statement_coverage};
pub use self::days::{DayResult, StatementDays};
pub use self::differences::{Difference, DifferenceEntry, Differences};
pub use self::handling::{DifferenceKey, DifferenceKind, StoredHandling};
pub use self::progress::{StatementProgress, statement_progress};
pub(crate) use self::unknown_payments::IS_UNKNOWN;
pub use self::unknown_payments::{UnknownPayment, UnknownPayments, UnknownTotal};
