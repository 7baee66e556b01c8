//! Finds faults from the gateway's ledger, the shop's rows and the operator's decisions. Of Overdue's records, it uses
//! only the list of open entries.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use gateway_sim::{Ledger, State};

use super::group::{Group, Kept, Order, PRICE, Payment};
use super::run::Entry;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Fault {
    /// The paid orders need more than the shop holds, and nothing is listed.
    UnlistedShortfall,
    /// The shop holds more than its paid orders need, and nothing is listed.
    UnlistedSurplus,
    /// An order waits although the shop holds its payment, and nothing is listed.
    UnlistedWaitingOrder,
    /// An order has closed while the shop held its payment.
    ClosedWithPayment,
    /// Overdue has paid an order with a payment that was refunded or resolved.
    PaidWithLostPayment,
    /// An acceptance has succeeded although less money was left than the operator had seen.
    AcceptedAfterRefund,
    /// Overdue has refunded the last payment of a paid order, without a finding that said so.
    RefundedLastPayment,
    /// An entry warns of a missing payment, although the order has one.
    FalseWarning,
}

/// The gateway's ledger at one time.
pub(super) struct Holdings {
    /// Amount that is left of each trade.
    rests: BTreeMap<String, i64>,
    refunded_by_overdue: BTreeSet<String>,
}

/// A group after a round, and before Overdue reacted to its step.
pub(super) struct Round<'a> {
    pub(super) group: &'a Group,
    pub(super) orders_before: &'a [Order],
    pub(super) before: &'a Holdings,
    pub(super) after: &'a Holdings,
    pub(super) open: &'a [Entry],
    pub(super) names_payments: bool,
}

impl Holdings {
    pub(super) fn of(ledger: &Ledger) -> Self {
        let rests = ledger.trades().into_iter().map(|(trade_no, trade)| match trade.state {
            State::Paid => (trade_no, trade.amount_minor - trade.returned_minor),
            _ => (trade_no, 0),
        });

        Self {
            rests: rests.collect(),
            refunded_by_overdue: ledger.refunds().into_values().map(|refund| refund.trade_no).collect(),
        }
    }

    pub(super) fn rest(&self, trade_no: &str) -> i64 {
        self.rests.get(trade_no).copied().unwrap_or_default()
    }
}

impl Round<'_> {
    pub(super) fn fault(&self) -> Option<Fault> {
        let mut orders = self.orders_before.iter().zip(&self.group.orders);
        let of_order = orders.find_map(|(before, order)| self.fault_of_order(before, order));

        of_order.or_else(|| self.unlisted_difference().filter(|_| self.open.is_empty()))
    }

    fn fault_of_order(&self, before: &Order, order: &Order) -> Option<Fault> {
        let payments = Vec::from_iter(self.group.payments.iter().filter(|p| p.orders.contains(&order.id)));
        let is_held = |payment: &&Payment| self.after.rest(&payment.trade_no) > 0;

        if order.status == "EXPIRED" && before.status != "EXPIRED" && payments.iter().any(is_held) {
            return Some(Fault::ClosedWithPayment);
        }

        let is_lost = |payment: &&Payment| {
            let rest = self.before.rest(&payment.trade_no);
            match payment.decision {
                Some(Kept::Accepted) => rest == 0 && !payment.has_ordinary_refund,
                Some(Kept::Resolved) if payment.was_resolved => true,
                _ => rest < payment.amount_minor,
            }
        };
        let recorded = payments
            .iter()
            .find(|p| order.recorded_with.as_ref() == Some(&p.trade_no));
        if before.recorded_with.is_none() && recorded.is_some_and(is_lost) {
            return Some(Fault::PaidWithLostPayment);
        }

        let is_refunded_now = |payment: &&Payment| {
            self.after.refunded_by_overdue.contains(&payment.trade_no)
                && !self.before.refunded_by_overdue.contains(&payment.trade_no)
        };
        let needs_money = before.needs_money(self.names_payments) && !order.is_excused;
        if needs_money && payments.iter().any(is_refunded_now) && !payments.iter().any(is_held) {
            return Some(Fault::RefundedLastPayment);
        }

        let is_exact = |payment: &&Payment| {
            payment.orders == [order.id] && self.after.rest(&payment.trade_no) == PRICE && payment.decision.is_none()
        };
        let is_warned = |entry: &Entry| entry.order_id == order.id && entry.reason == "paid_after_refund";
        let is_undecided = |payment: &&Payment| self.open.iter().any(|entry| entry.trade_no == payment.trade_no);
        if self.open.iter().any(is_warned) && payments.iter().any(|p| is_exact(p) && !is_undecided(p)) {
            return Some(Fault::FalseWarning);
        }
        None
    }

    /// Compares what the shop holds with what its paid orders need. An explanation widens either into a range.
    fn unlisted_difference(&self) -> Option<Fault> {
        let Group { orders, payments, .. } = self.group;

        let holds_payment_of = |order: &Order| {
            let is_held = |payment: &Payment| self.after.rest(&payment.trade_no) > 0;
            payments.iter().any(|p| p.orders.contains(&order.id) && is_held(p))
        };
        if orders.iter().any(|o| o.status == "UNPAID" && holds_payment_of(o)) {
            // An order that shares a trade with one on hold is not queried, and is parked at its deadline.
            let is_blocked = orders.iter().any(|order| order.status == "HOLD")
                && payments.iter().any(|payment| payment.orders.len() > 1);
            return (!is_blocked).then_some(Fault::UnlistedWaitingOrder);
        }

        let needy = Vec::from_iter(orders.iter().filter(|order| order.needs_money(self.names_payments)));
        let due_max = PRICE * needy.len() as i64;
        let due_min = PRICE * needy.iter().filter(|order| !order.is_excused).count() as i64;
        let held_min: i64 = payments.iter().map(|payment| *self.worth(payment).start()).sum();
        let held_max: i64 = payments.iter().map(|payment| *self.worth(payment).end()).sum();

        if held_max < due_min {
            Some(Fault::UnlistedShortfall)
        } else {
            (held_min > due_max).then_some(Fault::UnlistedSurplus)
        }
    }

    /// Returns the amounts for which a payment may count.
    fn worth(&self, payment: &Payment) -> RangeInclusive<i64> {
        let rest = self.after.rest(&payment.trade_no);
        let price = PRICE * payment.orders.len() as i64;
        let is_agreed = payment.decision.is_some() && rest > 0;
        let max = if is_agreed || payment.has_ordinary_refund {
            price
        } else {
            rest
        };

        let min = match payment.decision {
            _ if payment.is_left_to_shop || payment.is_kept_in_addition => 0,
            Some(Kept::Accepted) if self.is_only_acceptance(payment) => rest,
            Some(_) => 0,
            None => rest,
        };
        min..=max
    }

    /// Returns true if each order of an accepted payment is paid, and has no better claim to another payment.
    fn is_only_acceptance(&self, payment: &Payment) -> bool {
        let Group { orders, payments, .. } = self.group;
        let mut of_payment = orders.iter().filter(|order| payment.orders.contains(&order.id));
        let accepted = payments.iter().filter(|other| other.decision == Some(Kept::Accepted));

        accepted.count() == 1
            && of_payment.all(|order| {
                let name = order.paid_with.as_ref().filter(|_| self.names_payments);
                let name = name.or(order.recorded_with.as_ref());
                order.needs_money(self.names_payments) && name.is_none_or(|name| *name == payment.trade_no)
            })
    }
}
