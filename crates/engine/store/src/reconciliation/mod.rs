//! Records of the comparison with the gateways' statements: the entries that it opens (`differences`), payments without
//! an order (`unknown_payments`), and a summary for checks (`coverage`). Its schedule is in `reconcile/src/daily`.

mod coverage;
mod differences;
mod handling;
mod iso_date;
mod unknown_payments;

pub use self::coverage::{
    DayDifference, StatementCoverage, StatementDay, StatementStatus, day_differences, statement_coverage,
    statement_days, statement_status,
};
pub use self::differences::{Difference, DifferenceEntry, Differences};
pub use self::handling::{DifferenceKey, DifferenceKind, StoredHandling};
pub use self::unknown_payments::{IS_UNKNOWN, UnknownPayment, UnknownPayments, UnknownTotal};
