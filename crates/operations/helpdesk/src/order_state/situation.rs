//! The most important fact about an order, which its headline states.

use store::money::group::Difference;
use store::orders::PaidWith;

use super::current_order::{CurrentOrder, Standing};
use super::facts::{OrderFacts, ShopReading};
use super::payment::{Fate, OrderPayment, Surplus};

/// Subject of an order's headline.
#[derive(Debug, Clone)]
pub enum Situation {
    /// Money was received. Of several payments, this is the most urgent, or else the last.
    Payment(Box<OrderPayment>),
    /// No payment is known, and the order is open past its deadline.
    Overdue(Delay),
    /// Any other situation.
    Order(Phase),
}

/// Reason why an order is open past its deadline.
#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::IntoStaticStr, strum::VariantArray)]
#[strum(serialize_all = "snake_case", prefix = "overdue_")]
pub enum Delay {
    /// A dry run closes nothing.
    DryRun,
    /// The order was overdue before Overdue started.
    Held,
    /// The order was already overdue when the current pause began.
    Paused,
    /// A message of the order is parked.
    Parked,
    /// No worker is running.
    NoWorker,
    /// The circuit breaker of the order's gateway is open.
    GatewayDown,
    /// The shop's hook has failed, or is still running.
    Hook,
    /// The shop's hook has requested a later call.
    Postponed,
    /// No obstacle is known.
    Unexplained,
}

/// Situation of an order that no single payment describes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::IntoStaticStr, strum::VariantArray)]
#[strum(serialize_all = "snake_case")]
pub enum Phase {
    /// The order waits, and no attempt to pay is known.
    Waiting,
    /// The customer has begun to pay.
    PaymentBegun,
    /// A payment is authorized, or takes days.
    PaymentUnderWay,
    /// A query has found money, but the payment is not stored.
    PaymentFound,
    /// The order is marked as paid, and no gateway has reported its payment to Overdue.
    MarkedPaid,
    /// The order has ended, and the gateways have reported all its trades as unpaid.
    EndedUnpaid,
    /// The order has ended, and no payment is known.
    Ended,
    /// The order has ended after it was marked as paid.
    EndedAfterPayment,
    /// The order has a status of the shop's own.
    Unclassified,
    /// The order was deleted.
    Deleted,
    /// The order has a problem that is not the fate of a payment.
    NeedsReview,
    /// Overdue's records may be those of an earlier order with the same ID.
    ReusedId,
    /// No order has the ID.
    NotFound,
    /// The shop cannot be read, and Overdue has no copy.
    ShopUnavailable,
}

impl Situation {
    pub(super) fn of(facts: &OrderFacts, order: &CurrentOrder, payments: &[OrderPayment]) -> Self {
        if matches!(facts.shop, ShopReading::ReusedId(_)) {
            return Self::Order(Phase::ReusedId);
        }

        let main = payments.iter().max_by_key(|payment| {
            let is_second = payment.surplus == Some(Surplus::SecondPayment);
            (payment.fate.is_problem(), payment.fate.is_in_progress(), is_second)
        });
        let is_unsettled = main.is_some_and(|payment| payment.fate.is_problem() || payment.fate.is_in_progress());
        let has_problem = facts.entries.iter().any(|entry| entry.is_open)
            || facts.context.dry_run_problem.is_some()
            || (order.standing == Standing::Paid && is_unbalanced(facts));

        match (main, phase(facts, order)) {
            _ if has_problem && !is_unsettled => Self::Order(Phase::NeedsReview),
            (Some(payment), _) => Self::Payment(Box::new(payment.clone())),
            (None, Phase::Waiting | Phase::PaymentBegun) if order.is_overdue => Self::Overdue(Delay::of(facts)),
            (None, phase) => Self::Order(phase),
        }
    }

    pub(super) fn fate(&self) -> Option<Fate> {
        match self {
            Self::Payment(payment) => Some(payment.fate),
            Self::Overdue(_) | Self::Order(_) => None,
        }
    }

    /// Returns the name of the situation for programs, such as `not_recorded`.
    #[must_use]
    pub fn code(&self) -> &'static str {
        match self {
            Self::Payment(payment) => payment.fate.into(),
            Self::Overdue(delay) => delay.into(),
            Self::Order(phase) => phase.into(),
        }
    }
}

impl Delay {
    /// Returns the obstacle that has to be removed first.
    pub(super) fn of(facts: &OrderFacts) -> Self {
        let obstacles = &facts.obstacles;
        let candidates = [
            (facts.context.is_dry_run, Self::DryRun),
            (obstacles.is_held, Self::Held),
            (facts.context.paused_since.is_some(), Self::Paused),
            (obstacles.parked.is_some(), Self::Parked),
            (obstacles.lacks_worker, Self::NoWorker),
            (obstacles.gateway_fault.is_some(), Self::GatewayDown),
            (obstacles.hook_problem.is_some(), Self::Hook),
            (obstacles.is_postponed, Self::Postponed),
        ];

        let first = candidates.into_iter().find(|(applies, _)| *applies);
        first.map_or(Self::Unexplained, |(_, delay)| delay)
    }
}

/// Returns true if the group of a paid order has a difference that no entry shows yet. The shop may have paid the order
/// since Overdue last copied it.
fn is_unbalanced(facts: &OrderFacts) -> bool {
    let mut group = facts.group.clone();
    if let ShopReading::Found(found) = &facts.shop {
        let copies = group.orders.iter_mut().filter(|order| order.id == found.id.as_str());
        for copy in copies.filter(|copy| !matches!(copy.state, store::orders::CurrentOrder::Paid(_))) {
            copy.state = store::orders::CurrentOrder::Paid(PaidWith::Unnamed);
        }
    }

    group
        .differences()
        .iter()
        .any(|difference| !matches!(difference, Difference::Waiting(..)))
}

fn phase(facts: &OrderFacts, order: &CurrentOrder) -> Phase {
    let trades = &facts.trades;
    let has_begun = trades
        .iter()
        .any(|trade| trade.is_open && (trade.is_confirmed || order.start_of(trade, facts).is_some()));
    let is_verified_unpaid = !trades.is_empty() && trades.iter().all(|trade| trade.is_verified_unpaid);

    let has_found_money = (order.deadline.is_some() && facts.context.payment_found_for == order.deadline)
        || facts
            .obstacles
            .parked
            .as_ref()
            .is_some_and(|message| message.is_about_payment);
    let was_paid = facts.stored.as_ref().is_some_and(|row| row.paid_at.is_some())
        || facts
            .log
            .iter()
            .any(|row| row.to_status == "paid" || row.from_status.as_deref() == Some("paid"));

    match order.standing {
        Standing::Missing => Phase::NotFound,
        Standing::Unknown => Phase::ShopUnavailable,
        _ if trades.iter().any(|trade| trade.is_under_way) => Phase::PaymentUnderWay,
        Standing::Paid => Phase::MarkedPaid,
        _ if has_found_money => Phase::PaymentFound,
        Standing::Pending if has_begun => Phase::PaymentBegun,
        Standing::Pending => Phase::Waiting,
        Standing::Unclassified => Phase::Unclassified,
        _ if was_paid => Phase::EndedAfterPayment,
        Standing::Deleted => Phase::Deleted,
        Standing::Closed | Standing::Cancelled if is_verified_unpaid => Phase::EndedUnpaid,
        Standing::Closed | Standing::Cancelled => Phase::Ended,
    }
}
