//! Gateways and payments: the gateways that all processes share (`gateways`), the orders behind trade numbers
//! (`trades`), the rule for late payments (`late_payment_rule`), refunds (`refunds`), the outcomes of payments
//! (`outcomes`, `traced_payments`), payments that need a follow-up (`follow_ups`) or an operator (`entries`), and the
//! rules for all the money of connected orders (`group`).
//!
//! [`Refunds`] and [`Entries`] share the table `refunds`. The two statements that apply the decision table write it,
//! `record_refund.sql` stores a gateway's response, and `open_entry.sql` creates the entries of a reconciliation. All
//! other code calls `migrations/functions/payment_refunds.sql` or `payment_entries.sql`, except to prune or rename an
//! order.

mod early_schedule;
mod entries;
mod follow_ups;
pub mod gateways;
pub mod group;
mod late_payment_rule;
mod operator_reason;
mod outcomes;
mod paid_orders;
mod payment_list;
mod refund_record;
mod refunds;
mod traced_payments;
mod trades;

pub use self::early_schedule::EarlySchedule;
pub use self::entries::{Entries, EntryChange};
pub use self::follow_ups::{FollowUps, Recheck};
pub use self::late_payment_rule::{LatePaymentRule, RuleOrigin};
pub use self::operator_reason::OperatorReason;
pub use self::outcomes::{CurrentOutcome, PaymentStatus, payments_of_order};
pub use self::paid_orders::{PaidOrder, gateways_in_use, recent_paid_orders, watched_orders_without_payment};
pub use self::payment_list::{ListedPayment, PaymentFilter, PaymentListSummary, list_payments};
pub use self::refund_record::{
    EntryDetail, RecordDetail, RecordStatus, RecordTimes, RefundDetail, RefundKind, RefundRecord, Resolution, records,
};
pub use self::refunds::{BulkRetry, DueRefund, RefundProgress, RefundStep, Refunds, Retry};
pub(crate) use self::traced_payments::{pruned_before, with_traced_payments};
pub use self::trades::Trades;
