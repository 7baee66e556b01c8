//! The one thing that support should do about an order.

use super::current_order::CurrentOrder;
use super::facts::OrderFacts;
use super::payment::Fate;
use super::situation::{Delay, Phase, Situation};

/// Next step for an operator.
#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::VariantArray)]
pub enum Step {
    /// No step is needed.
    Nothing,
    /// The order closes at its deadline unless it is paid.
    AwaitDeadline,
    /// The order stays open until it gets a deadline.
    SetDeadline,
    /// The order stays open until the pause ends.
    AwaitResume,
    /// Overdue follows the payment or its refund.
    AwaitPayment,
    /// The order should close soon.
    AwaitClose,
    /// The order's entries need a decision, and have their own advice.
    Decide,
    /// The payment must be recorded in the shop.
    RecordInShop,
    /// The payment is settled, but its order must be paid or cancelled in the shop.
    SettleInShop,
    /// Only the shop and the gateway have the remaining facts.
    CompareWithGateway,
    /// The shop closes its orders itself during a dry run.
    LeaveToShop,
    /// Old orders must be released.
    ReleaseOldOrders,
    /// The parked message has the cause and the advice.
    OpenParked,
    /// A worker must be started.
    StartWorker,
    /// The gateway must respond again.
    AwaitGateway,
    /// The shop's hook must succeed.
    FixHook,
    /// The order must be looked up in the shop.
    LookInShop,
    /// The order must be searched by another number.
    Search,
}

impl Step {
    pub(super) fn of(facts: &OrderFacts, order: &CurrentOrder, situation: &Situation) -> Self {
        let has_entry = facts.entries.iter().any(|entry| entry.is_open);
        // A message about a payment stays parked until its order has ended, and names no error that could be fixed.
        let has_error = facts
            .obstacles
            .parked
            .as_ref()
            .is_some_and(|message| !message.is_about_payment);

        match situation.fate() {
            Some(Fate::Deciding) if has_entry => Self::for_progress(facts),
            _ if has_entry => Self::Decide,
            Some(Fate::NotRecorded) => Self::RecordInShop,
            Some(Fate::Resolved) if order.is_pending() => Self::SettleInShop,
            _ if has_error => Self::OpenParked,
            Some(Fate::Recording | Fate::Deciding) if facts.context.is_dry_run => Self::CompareWithGateway,
            Some(fate) if fate.is_in_progress() => Self::for_progress(facts),
            Some(fate) if fate.is_problem() || fate == Fate::LeftToShop => Self::CompareWithGateway,
            _ => Self::for_order(facts, order, situation),
        }
    }

    fn for_progress(facts: &OrderFacts) -> Self {
        if facts.obstacles.lacks_worker {
            Self::StartWorker
        } else {
            Self::AwaitPayment
        }
    }

    fn for_order(facts: &OrderFacts, order: &CurrentOrder, situation: &Situation) -> Self {
        match situation {
            Situation::Order(Phase::NotFound) => Self::Search,
            Situation::Order(Phase::ShopUnavailable | Phase::Unclassified) => Self::LookInShop,
            Situation::Order(Phase::PaymentUnderWay) => Self::AwaitPayment,
            Situation::Order(Phase::PaymentFound | Phase::NeedsReview | Phase::ReusedId | Phase::EndedAfterPayment) => {
                Self::CompareWithGateway
            }
            _ if !order.is_pending() => Self::Nothing,
            _ if order.deadline.is_none() => Self::SetDeadline,
            _ => match Delay::of(facts) {
                Delay::DryRun => Self::LeaveToShop,
                Delay::Paused => Self::AwaitResume,
                Delay::NoWorker => Self::StartWorker,
                _ if !order.is_overdue => Self::AwaitDeadline,
                Delay::Held => Self::ReleaseOldOrders,
                Delay::GatewayDown => Self::AwaitGateway,
                Delay::Hook => Self::FixHook,
                Delay::Parked | Delay::Postponed | Delay::Unexplained => Self::AwaitClose,
            },
        }
    }
}
