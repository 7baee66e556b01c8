//! The actions that can succeed for a problem. The crate `shop` enforces the rules for accepting and returning a
//! payment, and a test executes every offer against it.

use order::OrderId;
use shop_types::ShopStatus;
use store::money::{OperatorReason, RefundKind, RefundRecord};
use support::rejection::Rejection;

use super::item::{AttentionItem, AttentionSubject};
use crate::Action;
use crate::attention::records::OpenRecord;

/// Action on a problem.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AttentionAction {
    /// Read the order again, after the operator has changed it in the shop.
    Check,
    /// Keep the payment for its order.
    Accept,
    /// Refund the payment.
    Return,
    /// Request a failed refund again.
    Retry,
    /// End the entry without moving money.
    Resolve,
    /// Open an entry for an unknown payment at an order.
    Assign,
    /// Dismiss all unknown payments of the same day.
    Dismiss,
}

impl AttentionAction {
    /// Returns the action of the console that does this.
    #[must_use]
    pub fn action(self) -> Action {
        match self {
            Self::Check => Action::PaymentCheck,
            Self::Accept => Action::PaymentAccept,
            Self::Return => Action::PaymentReturn,
            Self::Retry => Action::RefundRetry,
            Self::Resolve => Action::RefundResolve,
            Self::Assign => Action::PaymentAssign,
            Self::Dismiss => Action::PaymentDismiss,
        }
    }
}

/// Reason why Overdue cannot refund a payment that waits for a decision.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ReturnBlocker {
    /// The order is marked as paid with it.
    PaysOrder,
    /// Only a part may be refunded, or the report is incomplete.
    OnlyAtGateway,
}

impl AttentionItem {
    /// Returns the actions that can succeed now.
    #[must_use]
    pub fn actions(&self) -> Vec<AttentionAction> {
        let is_watching = self.deployment.is_watching;

        match &self.subject {
            AttentionSubject::Entry(entry) if !is_watching => {
                entry_actions(entry, self.deployment.location.is_remote())
            }
            AttentionSubject::UnknownPayment(_) if is_watching => vec![AttentionAction::Dismiss],
            AttentionSubject::UnknownPayment(_) => vec![AttentionAction::Assign, AttentionAction::Dismiss],
            _ => Vec::new(),
        }
    }
}

fn entry_actions(entry: &OpenRecord, is_remote: bool) -> Vec<AttentionAction> {
    let record = &entry.record;
    // Resolving this entry brings it back while its order waits.
    if record.operator_reason() == Some(OperatorReason::ResolvedButWaiting) {
        let has_money = record.amount_minor.is_some_and(|minor| minor > 0) && record.transaction_id.is_some();
        return match (is_remote, has_money && has_status(entry, ShopStatus::Pending)) {
            (true, true) => vec![AttentionAction::Check, AttentionAction::Accept],
            (true, false) => vec![AttentionAction::Check],
            (false, true) => vec![AttentionAction::Accept],
            (false, false) => vec![AttentionAction::Resolve],
        };
    }

    let is_payment = is_undecided_payment(record);
    let blocker = return_blocker(entry);
    let can_return = is_payment && blocker.is_none();

    let awaits_shop = is_remote && is_payment && record.operator_reason().is_some_and(OperatorReason::awaits_shop);
    let awaits_cancellation = is_remote && is_payment && blocker == Some(ReturnBlocker::PaysOrder);

    // Only the shop can record a payment that it has missed. Without the entry, its order would wait for ever.
    let stays_pending = awaits_shop && has_status(entry, ShopStatus::Pending);

    let offers = [
        (AttentionAction::Check, awaits_shop || awaits_cancellation),
        (
            AttentionAction::Accept,
            is_payment && !awaits_shop && can_accept(entry, is_remote),
        ),
        (AttentionAction::Return, can_return),
        (AttentionAction::Retry, can_retry(entry)),
        (AttentionAction::Resolve, !(stays_pending && can_return)),
    ];
    offers
        .into_iter()
        .filter_map(|(action, is_offered)| is_offered.then_some(action))
        .collect()
}

/// Returns true if the row stands for money that the merchant still has, and that may be kept or refunded.
pub(super) fn is_undecided_payment(record: &RefundRecord) -> bool {
    let is_payment = matches!(record.kind(), RefundKind::Unmatched | RefundKind::Disputed) || record.is_held();

    is_payment && !is_fully_refunded(record) && OrderId::new(&record.order_id).is_ok()
}

pub(super) fn is_fully_refunded(record: &RefundRecord) -> bool {
    record.went_back() && record.amount_minor == Some(0)
}

pub(super) fn return_blocker(OpenRecord { record, facts }: &OpenRecord) -> Option<ReturnBlocker> {
    let is_complete = record.transaction_id.is_some() && record.amount().is_some_and(|amount| amount.minor > 0);
    let is_reduced = record.went_back() || record.operator_reason() == Some(OperatorReason::RefundedAtGateway);

    if !is_complete || is_reduced || facts.pays_other_order {
        Some(ReturnBlocker::OnlyAtGateway)
    } else if facts.pays_order
        && record.entry().and_then(|entry| entry.first_reason) != Some(OperatorReason::UnclearSurplus)
    {
        Some(ReturnBlocker::PaysOrder)
    } else {
        None
    }
}

fn can_accept(entry: &OpenRecord, is_remote: bool) -> bool {
    let is_open = has_status(entry, ShopStatus::Pending) || has_status(entry, ShopStatus::Unclassified);
    // A worker passes the payment to the shop by its transaction ID.
    let can_be_recorded = !is_remote || entry.record.transaction_id.is_some();

    has_status(entry, ShopStatus::Paid) || (is_open && can_be_recorded && !entry.record.is_held())
}

fn can_retry(OpenRecord { record, facts }: &OpenRecord) -> bool {
    let has_failed = record.refund().is_some() && record.operator_reason() == Some(OperatorReason::RefundFailed);
    let is_permanent = matches!(
        record.rejection(),
        Some(Rejection::PeriodOver | Rejection::AlreadyRefunded | Rejection::AmountTooHigh)
    );

    has_failed && !is_permanent && !facts.is_failure_final
}

pub(super) fn has_status(entry: &OpenRecord, status: ShopStatus) -> bool {
    entry.facts.order_status.as_deref() == Some(status.as_str())
}
