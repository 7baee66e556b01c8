//! Compares the statements of payment gateways with a shop's orders. A [`Reconciliation`] only reads, through the
//! traits of `inputs`, and returns a [`Report`]; its rules are in `compare/rules`.

mod accepted_refunds;
mod accounts;
mod compare;
mod daily;
mod error;
mod inputs;
mod orders;
pub mod output;
mod report;
mod spool;
mod stored_records;

pub use accounts::accounts;
pub use compare::{FileAccounts, Progress, Reconciliation, Statements};
pub use daily::{DailyReconciliation, DayResult, StatementDays, assign_payment};

pub use error::ReconcileError;
pub use inputs::{
    Account, CreationRange, Handling, ListedOrder, ListedTrade, OrderPage, OrderSource, OrderState, RecordedRefund,
    Records, StatementError, Subject,
};
pub use orders::{ServiceOrders, ShopOrders, StoredOrders};

pub use report::{
    Candidate, CandidateReason, Certainty, Gap, GapKind, Item, ItemKind, ItemOrder, ItemTotal, Items, Report, Tally,
    Total, Verdict,
};
pub use stored_records::StoredRecords;
