//! Derives the entries of a group from its current facts. A review never requests a refund or pays an order.

use super::balance::Backing;
use super::gate::BECAME_SURPLUS;
use super::payment::Standing;
use super::{
    Clearance, Difference, Entry, Funds, Group, GroupOrder, GroupPayment, Notice, Refund, Row, RowState, Shown,
};
use crate::money::EntryChange;
use crate::money::OperatorReason::{
    self, AssignedByOperator, BeforeStart, CancelledAgain, CancelledByShop, FoundInStatement, InvalidReport,
    JointPayment, KeptPaymentChanged, MissedByShop, OldOrder, OnlyPayment, OtherPayment, PaidAfterClose,
    PaidAfterRefund, RefundFailed, RefundReversed, RefundedAtGateway, ResolvedButWaiting, SharedTransaction,
    SurplusNow, UnclassifiedOrder, UnclearSurplus, UnknownOrder, WrongAmount,
};
use crate::orders::CurrentOrder;

/// Change that a review calls for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum GroupChange<'a> {
    /// A difference gets an entry.
    List(Difference<'a>),
    /// An open row changes or ends.
    Update(&'a Row, EntryChange),
    /// The customer has the money of this held or failed refund.
    Refunded(&'a Row),
    /// The payment of this resolved entry has gone back while an order waited or was in doubt, so it pays no order.
    PaidBack(&'a Row),
    /// The payment has paid another order, and the decision table has yet to decide for this open one.
    Decide(&'a GroupOrder, &'a GroupPayment),
}

impl Group {
    /// Returns the changes that the facts call for. New entries come first, so that no order is unlisted in between.
    #[must_use]
    pub fn review(&self) -> Vec<GroupChange<'_>> {
        if !self.is_known() {
            return Vec::new();
        }

        let mut changes = Vec::from_iter(self.differences().into_iter().map(GroupChange::List));
        for payment in &self.payments {
            let Some(row) = payment.open_row() else {
                changes.extend(self.paid_back_entry(payment).map(GroupChange::PaidBack));
                changes.extend(
                    self.passed_over(payment)
                        .map(|order| GroupChange::Decide(order, payment)),
                );
                continue;
            };

            let change = match (&payment.refund, &payment.entry) {
                (Some(refund), _) if refund.row == *row && payment.funds == Funds::Returned => {
                    changes.extend((!self.is_settling()).then_some(GroupChange::Refunded(row)));
                    continue;
                }
                (Some(refund), _) if refund.row == *row => self.review_refund(payment, refund),
                (_, Some(entry)) => self.review_entry(payment, entry),
                _ => None,
            };
            changes.extend(update(row, change));
        }

        for notice in self.notices.iter().filter(|notice| notice.row.state == RowState::Open) {
            changes.extend(update(&notice.row, self.review_notice(notice)));
        }
        changes
    }

    /// Returns false if the shop or a gateway has not responded.
    #[must_use]
    pub fn is_known(&self) -> bool {
        !self
            .orders
            .iter()
            .any(|order| matches!(order.state, CurrentOrder::Unreadable(_)))
            && !self
                .payments
                .iter()
                .any(|payment| matches!(payment.funds, Funds::Unknown(_)))
    }

    /// Returns false if a review can do without queries: nothing about a payment is open or was until now, and the
    /// records balance.
    #[must_use]
    pub fn needs_queries(&self) -> bool {
        let is_open = |notice: &Notice| notice.row.state == RowState::Open && notice.transaction_id.is_some();
        let may_need_money = |order: &GroupOrder| order.is_paid() || order.is_open();
        let needs_query = |payment: &GroupPayment| {
            payment.open_row().is_some() || (payment.is_newly_resolved && self.orders_of(payment).any(may_need_money))
        };

        self.payments.iter().any(needs_query) || self.notices.iter().any(is_open) || !self.differences().is_empty()
    }

    fn paid_back_entry<'a>(&self, payment: &'a GroupPayment) -> Option<&'a Row> {
        let entry = payment
            .entry
            .as_ref()
            .filter(|entry| entry.known_funds != Funds::Returned)?;
        let is_paid_back = (payment.standing(), &payment.funds) == (Standing::Resolved, &Funds::Returned);
        let is_unsettled = |order: &GroupOrder| order.is_open() || self.is_in_doubt(order);

        (is_paid_back && self.orders_of(payment).any(is_unsettled)).then_some(&entry.row)
    }

    /// Returns the orders that still wait for a payment which needs no operator.
    fn passed_over<'a>(&'a self, payment: &'a GroupPayment) -> impl Iterator<Item = &'a GroupOrder> {
        self.orders.iter().filter(|order| {
            payment.standing() == Standing::Ordinary && order.is_open() && payment.blocked_orders.contains(&order.id)
        })
    }

    /// Checks a held or failed refund again. A failed one keeps its problem, which remains to be fixed.
    fn review_refund(&self, payment: &GroupPayment, refund: &Refund) -> Option<EntryChange> {
        match payment.funds {
            _ if refund.row.reason == Some(RefundReversed) => return None,
            Funds::Reduced(_) => return Some(EntryChange::Advise(RefundedAtGateway, None)),
            Funds::Intact => {}
            _ => return None,
        }

        let overridden = refund.overridden_hold.filter(|_| refund.has_failed);
        let (reason, problem) = match self.check_surplus(payment, refund, overridden) {
            Clearance::Clear if refund.has_failed => (RefundFailed, String::new()),
            Clearance::Clear => (SurplusNow, BECAME_SURPLUS.to_owned()),
            Clearance::Doubt(reason, problem) => (reason, problem),
            Clearance::Named(reason) => (reason, Clearance::NAMED.to_owned()),
            Clearance::Unverifiable(_) | Clearance::Wait(_) | Clearance::Changed(_) => return None,
        };
        Some(EntryChange::Advise(reason, (!refund.has_failed).then_some(problem)))
    }

    fn review_entry(&self, payment: &GroupPayment, entry: &Entry) -> Option<EntryChange> {
        // Such a transaction belongs to one of two groups, so this one alone proves nothing.
        let first_reason = entry.first_reason.filter(|reason| *reason != SharedTransaction)?;
        let order = self.order(&entry.row.order_id)?;
        let advise = |reason| EntryChange::Advise(reason, None);

        Some(match &payment.funds {
            Funds::Unqueried | Funds::Unreported(_) | Funds::Unknown(_) => return None,
            Funds::Returned => self.after_full_refund(payment, entry, order),
            Funds::Reduced(rest) if payment.funds.is_less_than(&entry.known_funds) => {
                EntryChange::Reduce(RefundedAtGateway, *rest)
            }

            _ if entry.awaits_shop && order.is_paid() => EntryChange::RepeatAcceptance,
            _ if entry.awaits_shop => advise(self.reason_by_order(payment, MissedByShop, order)),

            _ if self.is_exact_now(payment, first_reason) => EntryChange::EndKept,
            _ if entry.known_funds != Funds::Intact => advise(RefundedAtGateway),
            Funds::Contested(problem) => EntryChange::Advise(InvalidReport, Some(problem.clone())),
            _ if self.has_finding_of_gate(payment, entry, order) => return None,
            _ => advise(self.reason_by_order(payment, first_reason, order)),
        })
    }

    /// The entry ends, unless an order still depends on the payment.
    fn after_full_refund(&self, payment: &GroupPayment, entry: &Entry, order: &GroupOrder) -> EntryChange {
        let reason = match self.depends_on(order, payment) {
            true if order.is_paid() => PaidAfterRefund,
            _ if self.orders_of(payment).any(|order| self.depends_on(order, payment)) => RefundedAtGateway,
            _ => return EntryChange::EndReturned,
        };

        match entry.known_funds {
            Funds::Returned => EntryChange::Advise(reason, None),
            _ => EntryChange::Reduce(reason, Some(0)),
        }
    }

    /// Returns true if an order is open, or is paid and has nothing but this payment.
    fn depends_on(&self, order: &GroupOrder, payment: &GroupPayment) -> bool {
        order.is_open() || (order.is_paid() && !payment.is_foreign() && !self.backing(order, payment).is_enough())
    }

    /// Returns true if staff have corrected an amount or refunded a surplus, so that the payment fits its paid orders.
    fn is_exact_now(&self, payment: &GroupPayment, first_reason: OperatorReason) -> bool {
        let rest_minor = match payment.funds {
            Funds::Intact if first_reason == WrongAmount => payment.amount_minor,
            Funds::Reduced(rest) if matches!(first_reason, WrongAmount | JointPayment) => rest,
            _ => None,
        };
        let due_minor = self.due_minor(payment, |order| self.depends_on(order, payment));
        let is_doubtful = |order: &GroupOrder| order.is_open() || (order.is_paid() && order.has_ended_before);

        rest_minor.is_some_and(|rest| rest > 0 && Some(rest) == due_minor) && !self.orders_of(payment).any(is_doubtful)
    }

    /// Returns true if the entry shows why a return was rejected, and that still applies.
    fn has_finding_of_gate(&self, payment: &GroupPayment, entry: &Entry, order: &GroupOrder) -> bool {
        let unwaived = Shown {
            number: entry.row.number.clone(),
            reason: None,
            funds: Funds::Intact,
            is_order_open: false,
        };

        matches!(entry.row.reason, Some(OnlyPayment | KeptPaymentChanged | JointPayment))
            && matches!(self.check_return(payment, Some(order), &unwaived),
                        Clearance::Doubt(reason, _) if Some(reason) == entry.row.reason)
    }

    /// Returns the reason for a payment whose money has not changed. The previous advice is no input, so the original
    /// one returns if the order changes back.
    fn reason_by_order(&self, payment: &GroupPayment, first: OperatorReason, order: &GroupOrder) -> OperatorReason {
        let backing = order.is_paid().then(|| self.backing(order, payment));
        let has_other = backing.as_ref().is_some_and(Backing::is_enough);
        let has_lost_other = matches!(backing, Some(Backing::Lost(_)));

        let is_about_order = matches!(
            first,
            MissedByShop
                | OldOrder
                | UnclassifiedOrder
                | PaidAfterClose
                | CancelledByShop
                | OtherPayment
                | UnclearSurplus
                | BeforeStart
        );
        let mut others = self.orders_of(payment).filter(|other| other.id != order.id);
        let serves_other = others.any(|other| self.depends_on(other, payment));

        match (first, &order.state) {
            (FoundInStatement | AssignedByOperator, _) if has_lost_other => KeptPaymentChanged,
            _ if !is_about_order => first,
            _ if serves_other && !self.depends_on(order, payment) => JointPayment,

            (OldOrder, CurrentOrder::Pending) => OldOrder,
            (_, CurrentOrder::Pending) => MissedByShop,
            (BeforeStart | OldOrder, CurrentOrder::Ended | CurrentOrder::Missing) => BeforeStart,
            (_, CurrentOrder::Ended) => CancelledByShop,
            (_, CurrentOrder::Missing) => UnknownOrder,
            (MissedByShop | OldOrder | CancelledByShop, CurrentOrder::Unclassified) => UnclassifiedOrder,

            (MissedByShop | OldOrder | UnclassifiedOrder | CancelledByShop, _) if has_other => OtherPayment,
            (OtherPayment | UnclearSurplus | BeforeStart, _) if has_lost_other => KeptPaymentChanged,
            (CancelledByShop, CurrentOrder::Paid(_)) => PaidAfterClose,
            // The order is marked as paid, and nothing proves that this payment has paid it.
            (MissedByShop | OldOrder | UnclassifiedOrder, CurrentOrder::Paid(_)) => OtherPayment,
            (BeforeStart, CurrentOrder::Paid(_)) if !has_other => OtherPayment,
            _ => first,
        }
    }

    fn review_notice(&self, notice: &Notice) -> Option<EntryChange> {
        let order = self.order(&notice.row.order_id)?;

        let reason = match (notice.first_reason?, &order.state) {
            // The stock may have returned twice.
            (PaidAfterClose, CurrentOrder::Ended) => CancelledAgain,
            (PaidAfterRefund, CurrentOrder::Ended) if order.has_ended_before => CancelledAgain,
            (PaidAfterRefund | ResolvedButWaiting, CurrentOrder::Unclassified) => return None,
            (PaidAfterRefund, _) if self.lost_payment(order).is_none() => return Some(EntryChange::EndNotice),
            (ResolvedButWaiting, _) if self.blocking_payment(order).is_none() => {
                // The entry for a lost payment must exist before this one ends.
                return (!self.is_settling()).then_some(EntryChange::EndNotice);
            }
            (first_reason, CurrentOrder::Paid(_)) => first_reason,
            _ => return None,
        };
        Some(EntryChange::Advise(reason, None))
    }
}

/// Returns the change, unless the row has this advice already.
fn update(row: &Row, change: Option<EntryChange>) -> Option<GroupChange<'_>> {
    let is_new = |change: &EntryChange| match change {
        EntryChange::Advise(reason, problem) => {
            row.reason != Some(*reason) || (problem.is_some() && *problem != row.problem)
        }
        _ => true,
    };
    change.filter(is_new).map(|change| GroupChange::Update(row, change))
}
