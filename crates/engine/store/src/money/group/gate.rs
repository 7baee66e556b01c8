//! The check before each refund, and before each decision of an operator. Days may pass between a decision and its
//! refund, and staff change orders and refund payments without notifying Overdue.
//!
//! A decision waives only the finding that the operator was shown.

use super::balance::Backing;
use super::{Funds, Group, GroupOrder, GroupPayment, Refund, RefundOrigin, RowState};
use crate::money::OperatorReason::{
    self, InvalidReport, JointPayment, KeptPaymentChanged, OnlyPayment, PaidAfterClose, RefundedAtGateway, SurplusNow,
    SurplusUnverified, UnclearSurplus,
};
use crate::orders::{CurrentOrder, PaidWith};

/// Result of the check. Of several, the last variant takes precedence.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Clearance {
    /// The refund or decision may take effect.
    Clear,
    /// No query can verify a fact, for this reason. An operator may still decide.
    Unverifiable(String),
    /// The shop or a gateway has not responded, for this reason.
    Wait(String),
    /// The payment or its order is not as the operator has seen it. The review has the new advice.
    Changed(String),
    /// An operator must decide with this finding in view.
    Doubt(OperatorReason, String),
    /// A paid order names the payment, which no operator can waive. A refund is held for this reason.
    Named(OperatorReason),
}

/// Decision of an operator about a payment.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Decision {
    /// Keep the payment. The operator may have looked up the rest that a partial refund has left.
    Accept(Option<i64>),
    /// Refund the payment.
    Return,
}

/// Entry as an operator has seen it.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Shown {
    /// Number of the entry, or of the held refund.
    pub number: String,
    /// Reason for the entry.
    pub reason: Option<OperatorReason>,
    /// State of the money.
    pub funds: Funds,
    /// True if its order was pending or unclassified.
    pub is_order_open: bool,
}

/// Problem of a refund with [`OperatorReason::SurplusNow`].
pub(super) const BECAME_SURPLUS: &str = "the payment was waiting for an operator, and its order does not need it now";

impl Group {
    /// Checks the refund with this number before its request.
    #[must_use]
    pub fn check_refund(&self, number: &str) -> Clearance {
        let payment = self.payment_with(number);
        let refund = payment.and_then(|payment| payment.refund.as_ref());

        // Another process may have held the refund, or an operator may have kept the payment.
        match payment.zip(refund.filter(|refund| refund.row.state == RowState::Requested)) {
            Some((payment, refund)) => self.check_surplus(payment, refund, refund.overridden_hold),
            None => Clearance::Wait("the refund has changed since it was claimed".to_owned()),
        }
    }

    /// Checks an operator's decision before it applies.
    #[must_use]
    pub fn check_decision(&self, decision: Decision, shown: &Shown) -> Clearance {
        let Some(payment) = self.payment_with(&shown.number) else {
            return Clearance::Changed("another problem has replaced this one".to_owned());
        };
        let row = payment.rows().find(|row| row.number == shown.number);
        let order = row.and_then(|row| self.order(&row.order_id));

        let of_funds = match &payment.funds {
            // Without the gateway's response, any other finding would rest on stored facts.
            Funds::Unknown(why) => return Clearance::Wait(format!("the payment cannot be queried now: {why}")),
            Funds::Reduced(Some(rest)) if decision == Decision::Accept(Some(*rest)) => Clearance::Clear,
            funds if funds.is_less_than(&shown.funds) => {
                return Clearance::Changed("some or all of the payment was refunded at the gateway".to_owned());
            }
            Funds::Contested(problem) if shown.reason != Some(InvalidReport) && payment.refund.is_none() => {
                return Clearance::Changed(format!("the payment is in doubt: {problem}"));
            }
            Funds::Unreported(why) => Clearance::Unverifiable(why.clone()),
            Funds::Unqueried => Clearance::Unverifiable(format!("Overdue does not query {}", payment.gateway)),
            _ => Clearance::Clear,
        };

        let of_orders = match (decision, &payment.refund, order) {
            (Decision::Accept(_), _, Some(order)) => self.check_acceptance(payment, order, shown),
            (Decision::Accept(_), _, None) => Clearance::Clear,
            (Decision::Return, Some(refund), _) => self.check_surplus(payment, refund, shown.reason),
            (Decision::Return, None, _) => self.check_return(payment, order, shown),
        };
        of_funds.or_worse(of_orders)
    }

    /// Checks that an order for which a payment is accepted has not been cancelled or paid otherwise meanwhile.
    fn check_acceptance(&self, payment: &GroupPayment, order: &GroupOrder, shown: &Shown) -> Clearance {
        let changed = |change: &str| Clearance::Changed(format!("the order has {change}"));

        match &order.state {
            CurrentOrder::Unreadable(problem) => unreadable(problem),
            _ if order.is_open() || !shown.is_order_open => Clearance::Clear,
            CurrentOrder::Paid(_) if order.names(payment) => Clearance::Clear,
            CurrentOrder::Paid(_) => match self.backing(order, payment) {
                Backing::Intact | Backing::Outside => changed("been paid in another way"),
                Backing::Unknown(why) => Clearance::Wait(why),
                Backing::None if order.has_unqueried_trade => unqueried_trade(),
                _ => Clearance::Clear,
            },
            _ => changed("ended"),
        }
    }

    /// Checks the refund that returning an entry's payment would create.
    pub(super) fn check_return(&self, payment: &GroupPayment, order: Option<&GroupOrder>, shown: &Shown) -> Clearance {
        let is_unclear = payment.entry.as_ref().and_then(|entry| entry.first_reason) == Some(UnclearSurplus);
        let id = order.map_or("", |order| &order.id);

        let findings = self.orders_of(payment).map(|order| match &order.state {
            // Only Overdue has named the payment, and the return corrects that.
            CurrentOrder::Paid(PaidWith::Stored | PaidWith::Unnamed) if is_unclear => {
                self.check_backing(payment, order, order.id == id)
            }
            _ => self.check_order(payment, RefundOrigin::Operator, order, order.id == id),
        });

        // The operator has relied on an order that waited.
        let is_paid_now = shown.is_order_open && order.is_some_and(GroupOrder::is_paid);
        worst_unless(findings, |finding| !is_paid_now && is_waived_by(shown.reason, finding))
    }

    /// Checks that the payment of a refund is surplus. `overridden` is a hold that an operator has waived.
    pub(super) fn check_surplus(
        &self,
        payment: &GroupPayment,
        refund: &Refund,
        overridden: Option<OperatorReason>,
    ) -> Clearance {
        let of_funds = match &payment.funds {
            Funds::Returned | Funds::Reduced(_) => doubt(RefundedAtGateway, "the payment has another refund"),
            Funds::Unknown(why) => Clearance::Wait(format!("the payment cannot be queried now: {why}")),
            _ => Clearance::Clear,
        };
        let of_orders = self
            .orders_of(payment)
            .map(|order| self.check_order(payment, refund.origin, order, order.id == refund.row.order_id));

        // Staff may have compensated the customer while the entry was open.
        let is_automatic = matches!(refund.origin, RefundOrigin::Late | RefundOrigin::SecondPayment);
        let needs_consent = is_automatic && refund.replaces_entry && overridden.is_none();

        let returned = payment
            .entry
            .as_ref()
            .filter(|entry| entry.row.state == RowState::Returned);
        let shown = returned.and_then(|entry| entry.row.reason);
        let is_waived = |finding| Some(finding) == overridden || is_waived_by(shown, finding);

        match worst_unless(of_orders.chain([of_funds]), is_waived) {
            Clearance::Wait(_) | Clearance::Unverifiable(_) if overridden == Some(SurplusUnverified) => {
                Clearance::Clear
            }
            Clearance::Clear if needs_consent => doubt(SurplusNow, BECAME_SURPLUS),
            clearance => clearance,
        }
    }

    /// Checks that one order does not need a payment. `is_own` is false for the other orders of a joint payment.
    fn check_order(&self, payment: &GroupPayment, origin: RefundOrigin, order: &GroupOrder, is_own: bool) -> Clearance {
        use RefundOrigin::{Late, Operator, OperatorWhileUnpaid, SecondPayment};

        // The order keeps this very payment, under the name of another account.
        let is_kept_copy =
            |other: &GroupPayment| other.is_copy_of(payment) && other.refund.is_none() && other.open_row().is_none();
        if order.is_paid() && self.payments_of(order).any(is_kept_copy) {
            return Clearance::Named(KeptPaymentChanged);
        }

        let has_other_name = order.name().is_some() && !order.names(payment);
        // An operator must restore the stock of a table's order that has ended, whichever payment it names.
        let has_stock =
            order.state == CurrentOrder::Paid(PaidWith::Stored) || (origin != Late && !order.has_ended_before);

        match (&order.state, origin) {
            (CurrentOrder::Unreadable(problem), _) => unreadable(problem),
            (CurrentOrder::Ended, _) => Clearance::Clear,

            _ if order.names(payment) && !is_own => Clearance::Named(JointPayment),
            (_, Late | OperatorWhileUnpaid) if order.names(payment) => Clearance::Named(PaidAfterClose),
            (_, SecondPayment | Operator) if order.names(payment) => Clearance::Named(KeptPaymentChanged),

            (CurrentOrder::Paid(_), Late | OperatorWhileUnpaid) if is_own && !(has_other_name && has_stock) => doubt(
                PaidAfterClose,
                "the shop has marked the order as paid since the decision to refund",
            ),
            (CurrentOrder::Paid(PaidWith::Unqueried), _) => Clearance::Clear,
            (_, SecondPayment) if is_own => match self.backing(order, payment) {
                Backing::None | Backing::Outside => {
                    doubt(KeptPaymentChanged, "the payment that the order keeps is not on record")
                }
                _ => self.check_backing(payment, order, is_own),
            },
            (CurrentOrder::Paid(_), _) => self.check_backing(payment, order, is_own),
            (CurrentOrder::Unclassified, Late) => doubt(
                SurplusUnverified,
                "the order is now neither waiting, paid nor cancelled",
            ),
            // A payment with a refund cannot pay a waiting order.
            _ => Clearance::Clear,
        }
    }

    fn check_backing(&self, payment: &GroupPayment, order: &GroupOrder, is_own: bool) -> Clearance {
        match self.backing(order, payment) {
            Backing::Intact | Backing::Outside => Clearance::Clear,
            Backing::Unknown(why) => Clearance::Wait(why),
            Backing::Unreported(why) => Clearance::Unverifiable(why),
            Backing::None if order.has_unqueried_trade => unqueried_trade(),
            _ if !is_own => doubt(JointPayment, "another of its orders is paid, and has no other payment"),
            Backing::Lost(problem) => Clearance::Doubt(KeptPaymentChanged, problem),
            Backing::None => doubt(OnlyPayment, "the order is marked as paid, and has no other payment"),
        }
    }
}

/// Returns true if an operator who returns a payment for the reason `shown` has this finding in view.
fn is_waived_by(shown: Option<OperatorReason>, finding: OperatorReason) -> bool {
    match finding {
        OnlyPayment => shown.is_some_and(|shown| shown == OnlyPayment || shown.assumes_other_payment()),
        KeptPaymentChanged => shown == Some(KeptPaymentChanged),
        _ => false,
    }
}

fn worst_unless(findings: impl Iterator<Item = Clearance>, is_waived: impl Fn(OperatorReason) -> bool) -> Clearance {
    findings
        .filter(|finding| !matches!(finding, Clearance::Doubt(reason, _) if is_waived(*reason)))
        .fold(Clearance::Clear, Clearance::or_worse)
}

fn doubt(reason: OperatorReason, problem: &str) -> Clearance {
    Clearance::Doubt(reason, problem.to_owned())
}

fn unreadable(problem: &str) -> Clearance {
    Clearance::Wait(format!("the order cannot be loaded: {problem}"))
}

fn unqueried_trade() -> Clearance {
    Clearance::Wait("another trade of the order has yet to be queried".to_owned())
}

impl Clearance {
    /// Problem of [`Clearance::Named`].
    pub const NAMED: &str = "the order is paid with this payment, so a refund requires cancelling the order";

    fn or_worse(self, other: Self) -> Self {
        let rank = |clearance: &Self| match clearance {
            Self::Clear => 0,
            Self::Unverifiable(_) => 1,
            Self::Wait(_) => 2,
            Self::Changed(_) => 3,
            Self::Doubt(..) => 4,
            Self::Named(_) => 5,
        };
        if rank(&other) > rank(&self) { other } else { self }
    }
}
