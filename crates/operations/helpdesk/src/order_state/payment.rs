//! The payments of an order, and what has become of each.

use order::Money;
use store::money::{CurrentOutcome, OperatorReason};
use time::OffsetDateTime;

use super::current_order::{CurrentOrder, Standing};
use super::facts::{EntryRow, OrderFacts, PaymentRow, money};

/// Current state of a payment, from the customer's point of view.
#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::IntoStaticStr, strum::VariantArray)]
#[strum(serialize_all = "snake_case")]
pub enum Fate {
    /// The payment pays the order.
    Paid,
    /// The order waits, and the shop still has time to record the payment.
    Recording,
    /// The shop has missed the payment.
    NotRecorded,
    /// An operator has accepted the payment, and the shop has yet to record it.
    Accepted,
    /// The order does not wait, and Overdue is about to decide.
    Deciding,
    /// The amount is not that of the order.
    WrongAmount,
    /// The order does not exist.
    WithoutOrder,
    /// An operator must decide, for another reason.
    UnderReview,
    /// The payment is not known to pay the order, and Overdue does not act on it, as in a dry run.
    Unapplied,
    /// Overdue's refund is in progress.
    Refunding,
    /// Overdue's refund has arrived.
    Refunded,
    /// Overdue's refund has failed.
    RefundFailed,
    /// The shop has refunded the payment itself.
    RefundedByShop,
    /// An operator has accepted a payment that the order does not name.
    Kept,
    /// An operator has settled the payment outside Overdue.
    Resolved,
    /// The shop is responsible for the payment, for example because it has cancelled the paid order.
    LeftToShop,
}

impl Fate {
    /// Returns true if an operator has to act.
    #[must_use]
    pub fn is_problem(self) -> bool {
        use Fate::{Accepted, NotRecorded, RefundFailed, Unapplied, UnderReview, WithoutOrder, WrongAmount};

        matches!(
            self,
            NotRecorded | Accepted | WrongAmount | WithoutOrder | UnderReview | Unapplied | RefundFailed
        )
    }

    /// Returns true if a worker takes the next step.
    #[must_use]
    pub fn is_in_progress(self) -> bool {
        matches!(self, Self::Recording | Self::Deciding | Self::Refunding)
    }

    /// Returns true if the payment may yet pay a waiting order, which therefore stays open.
    #[must_use]
    pub fn keeps_order_open(self) -> bool {
        self == Self::Recording || (self.is_problem() && self != Self::RefundFailed)
    }
}

/// Reason why a payment does not pay its order. The names are the stored causes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::EnumString)]
#[strum(serialize_all = "snake_case")]
pub(super) enum Surplus {
    Late,
    SecondPayment,
}

/// Money that a gateway has received for an order.
#[derive(Debug, Clone)]
pub struct OrderPayment {
    /// Name of the gateway.
    pub gateway: String,
    /// Number of the trade at the gateway.
    pub trade_no: String,
    /// Transaction, if the gateway has reported it.
    pub transaction_id: Option<String>,
    /// Amount, if the gateway has reported it.
    pub amount: Option<Money>,
    /// Time of the payment, if the gateway has reported it.
    pub paid_at: Option<OffsetDateTime>,
    /// Current state.
    pub fate: Fate,
    /// Number of Overdue's refund.
    pub refund_no: Option<String>,
    /// Amount that is known to have gone back to the customer.
    pub refunded: Option<Money>,
    pub(super) refunded_at: Option<OffsetDateTime>,
    pub(super) surplus: Option<Surplus>,
    pub(super) is_joint: bool,
    pub(super) went_back: bool,
}

impl OrderPayment {
    pub(super) fn of(row: &PaymentRow, order: &CurrentOrder, facts: &OrderFacts) -> Self {
        let entries: Vec<&EntryRow> = facts.entries.iter().filter(|entry| entry.is_about(row)).collect();
        let refund = entries
            .iter()
            .find(|entry| entry.is_refund && entry.resolution.is_none());

        let fate = match row.outcome {
            CurrentOutcome::Unknown if row.is_watched && row.returned_minor > 0 => Fate::RefundedByShop,
            CurrentOutcome::Unknown if row.is_watched => watched_fate(order, facts),
            _ => fate(row, &entries, order),
        };
        let refunded_minor = match fate {
            Fate::Refunded => refund.and_then(|refund| refund.amount_minor),
            Fate::RefundedByShop => row.amount_minor,
            _ => Some(row.returned_minor).filter(|minor| *minor > 0 && refund.is_none()),
        };

        Self {
            gateway: row.gateway.clone(),
            trade_no: row.trade_no.clone(),
            transaction_id: row.transaction_id.clone(),
            amount: money(row.amount_minor, row.currency.as_deref()),
            paid_at: row.paid_at,
            fate,
            refund_no: refund.map(|refund| refund.refund_no.clone()),
            refunded: money(refunded_minor, row.currency.as_deref()),
            refunded_at: refund.and_then(|refund| refund.ended_at),
            surplus: refund.and_then(|refund| refund.cause.parse().ok()),
            is_joint: row.is_joint,
            went_back: row.went_back,
        }
    }
}

/// Returns the fate of a payment that only a dry run has seen.
fn watched_fate(order: &CurrentOrder, facts: &OrderFacts) -> Fate {
    match order.standing {
        Standing::Pending => Fate::NotRecorded,
        Standing::Paid if facts.context.dry_run_problem.is_none() => Fate::Paid,
        _ => Fate::Unapplied,
    }
}

/// Compares the stored outcome with the order, which the shop may have changed since.
fn fate(row: &PaymentRow, entries: &[&EntryRow], order: &CurrentOrder) -> Fate {
    let is_kept = entries
        .iter()
        .any(|entry| entry.resolution.as_deref() == Some("accepted"));
    let lost_refund = entries
        .iter()
        .find(|entry| entry.reason() == Some(OperatorReason::RefundMissing));

    match (row.outcome, lost_refund) {
        (_, Some(entry)) if entry.is_open => Fate::RefundFailed,
        (CurrentOutcome::Refunded, Some(_)) => Fate::Resolved,
        (CurrentOutcome::Refunded, None) => Fate::Refunded,
        (CurrentOutcome::Refunding, _) => Fate::Refunding,
        (CurrentOutcome::Operator, _) => problem(row, entries, order),
        (CurrentOutcome::Deciding | CurrentOutcome::Unknown, _) if order.is_pending() => Fate::Recording,
        (CurrentOutcome::Deciding, _) => Fate::Deciding,
        (CurrentOutcome::Unknown, _) => Fate::Unapplied,
        (CurrentOutcome::Applied, _) => match order.standing {
            Standing::Paid | Standing::Unclassified => Fate::Paid,
            // The payment is settled, but only for another of its orders.
            Standing::Pending if row.is_joint => Fate::NotRecorded,
            Standing::Pending => Fate::Recording,
            _ => Fate::LeftToShop,
        },
        (CurrentOutcome::LeftToShop, _) => match row.reason.as_deref() {
            Some("returned_by_shop") => Fate::RefundedByShop,
            Some("left_by_operator") if is_kept && order.is_pending() && row.is_joint => Fate::NotRecorded,
            Some("left_by_operator") if is_kept && order.is_pending() => Fate::Recording,
            Some("left_by_operator") if is_kept => Fate::Kept,
            Some("left_by_operator") => Fate::Resolved,
            _ => Fate::LeftToShop,
        },
    }
}

fn problem(row: &PaymentRow, entries: &[&EntryRow], order: &CurrentOrder) -> Fate {
    let reason = row.reason.as_deref().and_then(|code| code.parse().ok());
    let is_accepted = entries.iter().any(|entry| entry.is_open && entry.is_accepted);
    let awaits_shop = is_accepted || reason.is_some_and(OperatorReason::awaits_shop);

    match (reason, order.standing) {
        // The shop has caught up, and a worker is about to end the entry.
        (_, Standing::Paid) if awaits_shop => Fate::Deciding,
        (_, Standing::Pending | Standing::Unclassified) if is_accepted => Fate::Accepted,
        (_, Standing::Pending | Standing::Unclassified) if awaits_shop => Fate::NotRecorded,
        (Some(OperatorReason::RefundFailed | OperatorReason::RefundReversed), _) => Fate::RefundFailed,
        (_, Standing::Missing) => Fate::WithoutOrder,
        (Some(OperatorReason::WrongAmount), _) => Fate::WrongAmount,
        _ => Fate::UnderReview,
    }
}
