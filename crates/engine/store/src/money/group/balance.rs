//! The invariant of a group: **the money that the shop still holds equals the amounts of the paid orders.**
//!
//! A difference needs no entry if it is explained:
//!
//! - the order names a payment outside the queried gateways,
//! - the shop has refunded a payment that had paid its order,
//! - the payment is left to the shop, or
//! - an operator has accepted the payment, resolved its entry, or confirmed that the order has another payment.
//!
//! Any other difference must have an open entry, unless a refund or a recording is under way. The decision table checks
//! the amount of each payment when it arrives, and lists or refunds those that do not fit. Later changes can therefore
//! cause only the three kinds of [`Difference`].

use super::payment::Standing;
use super::{Funds, Group, GroupOrder, GroupPayment, Notice, RefundOrigin, RowState};
use crate::money::OperatorReason::{self, KeptPaymentChanged, PaidAfterRefund, PaymentMissing, ResolvedButWaiting};
use crate::orders::{CurrentOrder, PaidWith};

/// Violation of the invariant, with the order and the payment that it concerns.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Difference<'a> {
    /// The order is paid, but this payment has gone back, and it has no other.
    Unfunded(&'a GroupOrder, &'a GroupPayment),
    /// The order cannot close because of this payment, whose entry has ended.
    Waiting(&'a GroupOrder, &'a GroupPayment),
    /// This payment counted as the order's, but an operator has accepted another one for it.
    Surplus(&'a GroupOrder, &'a GroupPayment),
}

/// Support that a paid order has apart from one payment, from the weakest to the strongest.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Backing {
    None,
    /// Another payment has gone back or is in doubt, as described.
    Lost(String),
    /// No query can show another payment, for this reason.
    Unreported(String),
    /// The gateway of another payment has not responded, for this reason.
    Unknown(String),
    /// The order names a payment that no gateway has reported.
    Outside,
    Intact,
}

impl Group {
    /// Returns the differences that are neither explained, listed nor about to be settled.
    #[must_use]
    pub fn differences(&self) -> Vec<Difference<'_>> {
        let mut differences = self.unlisted();
        differences.retain(|difference| !difference.is_settling());
        differences
    }

    /// Returns true if a difference waits for a query or a recording, after which the group needs another review.
    #[must_use]
    pub fn is_settling(&self) -> bool {
        self.unlisted().iter().any(Difference::is_settling)
    }

    /// Returns the IDs of the pending orders that cannot close because of a payment whose entry has ended.
    pub fn blocked_orders(&self) -> impl Iterator<Item = &str> {
        let blocked = self
            .orders
            .iter()
            .filter(|order| self.blocking_payment(order).is_some());
        blocked.map(|order| order.id.as_str())
    }

    fn unlisted(&self) -> Vec<Difference<'_>> {
        let mut differences = Vec::new();

        for order in &self.orders {
            let is_listed = |reason| {
                self.open_notices(order)
                    .any(|notice| notice.first_reason == Some(reason))
            };

            if let Some(payment) = self.lost_payment(order).filter(|_| !is_listed(PaidAfterRefund)) {
                differences.push(Difference::Unfunded(order, payment));
            }
            if let Some(payment) = self.blocking_payment(order).filter(|_| !is_listed(ResolvedButWaiting)) {
                differences.push(Difference::Waiting(order, payment));
            }

            let surplus = self
                .payments_of(order)
                .filter(|payment| self.is_displaced(order, payment));
            differences.extend(surplus.map(|payment| Difference::Surplus(order, payment)));
        }
        differences
    }

    /// Returns the last payment of a paid order if none of its payments holds money, and nothing explains that.
    pub(super) fn lost_payment<'a>(&'a self, order: &'a GroupOrder) -> Option<&'a GroupPayment> {
        // In a shop's table, a closed order that becomes paid needs its stock again, however it was paid.
        let lacks_stock = order.has_ended_before && order.state != CurrentOrder::Paid(PaidWith::Stored);
        if !order.is_paid() || (self.is_paid_outside(order) && !lacks_stock) {
            return None;
        }

        let is_in_doubt = self.is_in_doubt(order);
        if self.payments_of(order).any(|payment| counts(payment, is_in_doubt)) {
            return None;
        }

        let with_rows = self
            .payments_of(order)
            .filter(|payment| payment.rows().next().is_some());
        with_rows.last().filter(|payment| !self.is_excused(order, payment))
    }

    /// Returns true if an operator has been asked about the order's money. A refund by the shop is then no ordinary
    /// one, also if the operator has resolved the entry before it showed that refund.
    pub(super) fn is_in_doubt(&self, order: &GroupOrder) -> bool {
        let is_about_money =
            |notice: &Notice| matches!(notice.first_reason, Some(PaidAfterRefund | ResolvedButWaiting));

        self.open_notices(order).any(is_about_money)
            || self
                .payments_of(order)
                .any(|payment| payment.standing() == Standing::Listed || payment.is_newly_resolved)
    }

    /// Returns true if an operator has confirmed that the order does not need its lost payment.
    fn is_excused(&self, order: &GroupOrder, lost: &GroupPayment) -> bool {
        let has_resolved_notice = self.notices.iter().any(|notice| {
            let is_about_it = match notice.first_reason {
                Some(PaidAfterRefund) => notice.transaction_id == lost.transaction_id,
                reason => reason == Some(PaymentMissing),
            };
            is_about_it && notice.row.order_id == order.id && notice.row.state == RowState::Resolved
        });

        let entries = || {
            let entries = self.payments_of(order).filter_map(|payment| payment.entry.as_ref());
            entries.map(|entry| &entry.row).filter(|row| row.order_id == order.id)
        };
        let has_resolved_entry =
            entries().any(|row| (row.state, row.reason) == (RowState::Resolved, Some(PaidAfterRefund)));

        // Such a refund relied on another payment. If Overdue knows of none, it was made outside the queried gateways.
        let relied_on_other = match lost.refund.as_ref().map(|refund| refund.origin) {
            Some(RefundOrigin::SecondPayment) => true,
            Some(RefundOrigin::Operator) => {
                entries().any(|row| row.reason.is_some_and(OperatorReason::assumes_other_payment))
            }
            _ => false,
        };
        has_resolved_notice || has_resolved_entry || (relied_on_other && self.payments_of(order).count() == 1)
    }

    /// Returns a payment that keeps a pending order open although no open entry says so.
    pub(super) fn blocking_payment(&self, order: &GroupOrder) -> Option<&GroupPayment> {
        let blocking = || {
            self.payments
                .iter()
                .filter(|payment| payment.blocked_orders.contains(&order.id))
        };
        if order.state != CurrentOrder::Pending || blocking().any(|payment| payment.standing() == Standing::Listed) {
            return None;
        }

        let is_settled = |state| matches!(state, RowState::Accepted | RowState::Resolved);
        blocking().find(|payment| payment.rows().next().is_some_and(|row| is_settled(row.state)))
    }

    fn is_displaced(&self, order: &GroupOrder, payment: &GroupPayment) -> bool {
        // With `KeptPaymentChanged`, the operator has seen the other payment.
        let is_accepted = |other: &GroupPayment| {
            other != payment
                && !other.is_copy_of(payment)
                && other.standing() == Standing::Accepted
                && other.funds != Funds::Returned
                && other.entry.as_ref().is_none_or(|entry| !entry.predates_groups)
                && other
                    .rows()
                    .next()
                    .is_some_and(|row| row.reason != Some(KeptPaymentChanged))
                && (other.entry.is_some() || order.names(other))
        };

        let lacks_decision = match payment.standing() {
            Standing::Accepted => payment.entry.as_ref().is_some_and(|entry| entry.is_kept_by_overdue),
            standing => standing == Standing::Ordinary,
        };

        order.is_paid()
            && !order.names(payment)
            && lacks_decision
            && payment.funds != Funds::Returned
            && self.payments_of(order).any(is_accepted)
    }

    /// Returns what supports an order without this payment. An order that names another payment depends on that one.
    pub(super) fn backing(&self, order: &GroupOrder, without: &GroupPayment) -> Backing {
        if self.is_paid_outside(order) {
            return Backing::Outside;
        }

        let names_other = order.name().is_some() && !order.names(without);
        let others = self.payments.iter().filter(|other| match names_other {
            true => order.names(other),
            false => *other != without && other.orders.contains(&order.id) && !other.is_foreign(),
        });
        others
            .filter(|other| !other.is_copy_of(without))
            .map(|other| self.backing_by(other))
            .max()
            .unwrap_or(Backing::None)
    }

    fn backing_by(&self, payment: &GroupPayment) -> Backing {
        let number = payment.transaction_id.as_ref().unwrap_or(&payment.trade_no);
        let name = format!("the order's other payment, {number} at {},", payment.gateway);
        let lost = |state: &str| Backing::Lost(format!("{name} {state}"));

        let standing = payment.standing();
        let is_agreed = matches!(standing, Standing::Ordinary | Standing::Accepted);
        // The hold of such a refund cannot be overridden.
        let is_named = self.orders_of(payment).any(|order| order.names(payment));
        let is_leaving = payment.refund.is_some() && matches!(standing, Standing::Refunding | Standing::Listed);

        match &payment.funds {
            _ if standing == Standing::Refunded || (is_leaving && !is_named) => lost("has a refund too"),
            Funds::Returned => lost("is refunded"),
            Funds::Reduced(Some(_)) => lost("is partly refunded"),
            Funds::Reduced(None) => lost("is refunded in whole or in part"),
            Funds::Contested(problem) => lost(&format!("is in doubt: {problem}")),
            _ if standing == Standing::Resolved && !is_named => lost("was settled outside Overdue"),
            _ if !is_agreed && !self.is_enough(payment) => Backing::None,
            Funds::Unreported(why) => Backing::Unreported(format!("{name} cannot be checked: {why}")),
            Funds::Unknown(why) => Backing::Unknown(format!("{name} cannot be checked: {why}")),
            Funds::Intact | Funds::Unqueried => Backing::Intact,
        }
    }

    /// Returns true if a payment has at least the amount of its paid orders.
    fn is_enough(&self, payment: &GroupPayment) -> bool {
        let due_minor = self.due_minor(payment, |_| true);
        due_minor
            .zip(payment.amount_minor)
            .is_some_and(|(due, paid)| paid >= due)
    }

    /// Returns the sum of the selected paid orders of a payment, or `None` if one has another currency.
    pub(super) fn due_minor(&self, payment: &GroupPayment, select: impl Fn(&GroupOrder) -> bool) -> Option<i64> {
        let mut paid = self.orders_of(payment).filter(|order| order.is_paid() && select(order));

        paid.try_fold(0_i64, |sum, order| {
            (payment.currency.as_ref() == Some(&order.currency)).then(|| sum.saturating_add(order.amount_minor))
        })
    }

    fn open_notices<'a>(&'a self, order: &'a GroupOrder) -> impl Iterator<Item = &'a Notice> {
        let is_open = |notice: &&Notice| notice.row.order_id == order.id && notice.row.state == RowState::Open;
        self.notices.iter().filter(is_open)
    }
}

/// Returns true if a payment holds money for its paid order, explains why it does not, or is listed itself.
fn counts(payment: &GroupPayment, is_in_doubt: bool) -> bool {
    let is_returned = payment.funds == Funds::Returned;

    match payment.standing() {
        Standing::Refunded => false,
        Standing::Deciding | Standing::Refunding => true,
        // The review is about to end a refund whose money has arrived.
        Standing::Listed => !(is_returned && payment.refund.is_some()),
        Standing::Ordinary => !(is_in_doubt && payment.funds.rest().is_some()),
        Standing::Accepted | Standing::Resolved => {
            let was_returned = payment
                .entry
                .as_ref()
                .is_some_and(|entry| entry.known_funds == Funds::Returned);
            !(was_returned || (is_in_doubt && is_returned))
        }
    }
}

impl Backing {
    /// Returns true if the order is paid without the payment.
    pub(super) fn is_enough(&self) -> bool {
        matches!(self, Self::Outside | Self::Intact)
    }
}

impl<'a> Difference<'a> {
    /// Returns the order and the payment.
    #[must_use]
    pub fn parts(self) -> (&'a GroupOrder, &'a GroupPayment) {
        let (Self::Unfunded(order, payment) | Self::Waiting(order, payment) | Self::Surplus(order, payment)) = self;
        (order, payment)
    }

    fn is_settling(&self) -> bool {
        match self {
            Self::Unfunded(order, _) => order.has_unqueried_trade,
            Self::Waiting(_, payment) => payment.entry.as_ref().is_some_and(|entry| entry.is_passing),
            Self::Surplus(..) => false,
        }
    }
}
