//! The state of the model, and the actions of customer, staff and operator.

use store::money::OperatorReason;
use store::money::group::{Clearance, Decision, Funds, Group, GroupOrder, GroupPayment, RowState, Shown};
use store::orders::{CurrentOrder, PaidWith};

use super::{Groups, Mistake, Scenario, oracle, records};

pub(super) const PRICE: i64 = 100;

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) struct World {
    /// Overdue's records. The states of the orders are the shop's, because Overdue reads them before every step.
    pub(super) group: Group,
    /// The gateway's side of each payment in `group`.
    pub(super) ledger: Vec<Trade>,
    /// IDs of the orders of which an operator has confirmed that they need no payment.
    pub(super) excused: Vec<String>,
    refunds_by_staff: u8,
    pub(super) has_accepted_less: bool,
    pub(super) has_refunded_last: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(super) struct Trade {
    pub(super) rest_minor: i64,
    /// True if staff have refunded it while it needed no decision.
    pub(super) has_ordinary_refund: bool,
    /// True if one of its orders was cancelled after it had been paid.
    pub(super) is_left_to_shop: bool,
    /// True if the operator who returned it was told that an order may need it.
    pub(super) is_warned: bool,
}

/// An atomic event. The numbers are positions of payments, unless they are named otherwise.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Action {
    /// The customer makes the payment at this position of the scenario.
    Pay(usize),
    MarkPaid {
        order: usize,
        payment: usize,
    },
    Cancel {
        order: usize,
    },
    RefundInDashboard {
        payment: usize,
        is_whole: bool,
    },
    Decide(usize, Decision),
    Resolve(usize),
    ResolveNotice(usize),
    /// The decision table decides about the payment.
    Record(usize),
    /// The refunder checks and requests its refund.
    Refund(usize),
    Review,
}

impl World {
    pub(super) fn new(scenario: Scenario) -> Self {
        let order = |id: &&str| GroupOrder {
            id: (*id).to_owned(),
            amount_minor: PRICE,
            currency: "CNY".to_owned(),
            state: CurrentOrder::Pending,
            stored_name: None,
            has_ended_before: false,
            has_unqueried_trade: false,
        };

        Self {
            group: Group {
                orders: scenario[0].0.iter().map(order).collect(),
                ..Group::default()
            },
            ledger: Vec::new(),
            excused: Vec::new(),
            refunds_by_staff: 0,
            has_accepted_less: false,
            has_refunded_last: false,
        }
    }

    pub(super) fn add_actions(&self, scenario: Scenario, actions: &mut Vec<Action>) {
        let Group {
            orders,
            payments,
            notices,
        } = &self.group;

        let is_unpaid = |at: &usize| payments.iter().all(|payment| payment.trade_no != at.to_string());
        actions.extend((0..scenario.len()).filter(is_unpaid).map(Action::Pay));
        actions.extend((0..orders.len()).map(|order| Action::Cancel { order }));
        actions.extend((0..notices.len()).map(Action::ResolveNotice));
        actions.extend(self.worker_actions());

        for (at, payment) in payments.iter().enumerate() {
            let waits = |order: &usize| {
                orders[*order].state == CurrentOrder::Pending && payment.orders.contains(&orders[*order].id)
            };
            let marks = (0..orders.len()).filter(waits);
            actions.extend(marks.map(|order| Action::MarkPaid { order, payment: at }));

            if self.refunds_by_staff == 0 && self.ledger[at].rest_minor > 0 {
                actions.extend([true, false].map(|is_whole| Action::RefundInDashboard { payment: at, is_whole }));
            }
            if payment.open_row().is_some() {
                let decisions = [Decision::Accept(None), Decision::Return];
                actions.extend(decisions.map(|decision| Action::Decide(at, decision)));
                actions.push(Action::Resolve(at));
            }
        }
    }

    pub(super) fn worker_actions(&self) -> impl Iterator<Item = Action> {
        let of_payments = (0..self.ledger.len()).flat_map(|at| [Action::Record(at), Action::Refund(at)]);
        of_payments.chain([Action::Review])
    }

    pub(super) fn take(&mut self, action: Action, model: &Groups) {
        match action {
            Action::Pay(at) => self.pay(at, model.scenario),
            Action::MarkPaid { order, payment } => {
                let paid_with = match model.names_payments {
                    true => PaidWith::Number(self.group.payments[payment].trade_no.clone()),
                    false => PaidWith::Unnamed,
                };
                self.group.orders[order].state = CurrentOrder::Paid(paid_with);
            }
            Action::Cancel { order } => self.cancel(order),
            Action::RefundInDashboard { payment, is_whole } => {
                let trade = &mut self.ledger[payment];
                trade.rest_minor = if is_whole { 0 } else { trade.rest_minor - 30 };
                trade.has_ordinary_refund = self.group.payments[payment].open_row().is_none();
                self.refunds_by_staff += 1;
            }
            Action::Decide(at, decision) => self.decide(at, decision, model.mistake),
            Action::Resolve(at) => {
                self.group.payments[at].is_newly_resolved = true;
                let row = records::open_row(&mut self.group.payments[at]);
                row.state = RowState::Resolved;
                if row.reason == Some(OperatorReason::PaidAfterRefund) {
                    self.excused.push(row.order_id.clone());
                }
            }
            Action::ResolveNotice(at) => {
                let row = &mut self.group.notices[at].row;
                if (row.state, row.reason) == (RowState::Open, Some(OperatorReason::PaidAfterRefund)) {
                    row.state = RowState::Resolved;
                    self.excused.push(row.order_id.clone());
                }
            }
            Action::Record(at) => {
                let current = self.queried();
                records::record(&mut self.group.payments[at], &current.payments[at], &current);
            }
            Action::Refund(at) => self.refund(at, model.mistake),
            Action::Review => self.review(model.mistake),
        }
        self.excused.sort();
        self.excused.dedup();
    }

    fn pay(&mut self, at: usize, scenario: Scenario) {
        let (orders, amount_minor) = scenario[at];
        let orders = Vec::from_iter(orders.iter().map(|id| (*id).to_owned()));

        self.group.payments.push(GroupPayment {
            trade_no: at.to_string(),
            transaction_id: Some(at.to_string()),
            amount_minor: Some(amount_minor),
            currency: Some("CNY".to_owned()),
            blocked_orders: orders.clone(),
            orders,
            ..GroupPayment::default()
        });
        self.ledger.push(Trade {
            rest_minor: amount_minor,
            ..Trade::default()
        });
    }

    fn cancel(&mut self, order: usize) {
        let order = &mut self.group.orders[order];
        let was_paid = matches!(order.state, CurrentOrder::Paid(_));
        order.state = CurrentOrder::Ended;

        for (payment, trade) in self.group.payments.iter().zip(&mut self.ledger) {
            trade.is_left_to_shop |= was_paid && payment.orders.contains(&order.id);
        }
    }

    /// Returns the group with the funds that the gateway reports.
    fn queried(&self) -> Group {
        let mut group = self.group.clone();

        for (payment, trade) in group.payments.iter_mut().zip(&self.ledger) {
            payment.funds = match trade.rest_minor {
                0 => Funds::Returned,
                rest if Some(rest) < payment.amount_minor => Funds::Reduced(Some(rest)),
                _ => Funds::Intact,
            };
        }
        group
    }

    fn decide(&mut self, at: usize, decision: Decision, mistake: Mistake) {
        let payment = &self.group.payments[at];
        let row = payment.open_row().unwrap();
        let order = self.group.orders.iter().find(|order| order.id == row.order_id).unwrap();
        let shown = Shown {
            number: row.number.clone(),
            reason: row.reason,
            funds: payment.funds.clone(),
            is_order_open: order.state == CurrentOrder::Pending,
        };
        let is_order_paid = matches!(order.state, CurrentOrder::Paid(_));

        // The crate `shop` rejects these.
        let has_no_effect = match decision {
            Decision::Return => shown.funds != Funds::Intact,
            Decision::Accept(_) => shown.funds == Funds::Returned || (payment.refund.is_some() && shown.is_order_open),
        };
        if has_no_effect {
            return;
        }

        let clearance = match (mistake, decision) {
            (Mistake::DecisionsUnchecked, _) | (Mistake::ReturnsUnchecked, Decision::Return) => Clearance::Clear,
            _ => self.queried().check_decision(decision, &shown),
        };
        let payment = &mut self.group.payments[at];
        match (clearance, decision) {
            (Clearance::Clear, Decision::Accept(_)) => {
                self.has_accepted_less |= self.ledger[at].rest_minor < oracle::shown_minor(payment);
                records::accept(payment, shown.is_order_open);
            }
            (Clearance::Clear, Decision::Return) => {
                oracle::note_return(self, at);
                records::return_payment(&mut self.group.payments[at], is_order_paid);
            }
            (Clearance::Doubt(reason, _), _) => records::open_row(payment).reason = Some(reason),
            _ => {}
        }
    }

    fn refund(&mut self, at: usize, mistake: Mistake) {
        let refund = self.group.payments[at].refund.as_ref();
        let Some(refund) = refund.filter(|refund| refund.row.state == RowState::Requested) else {
            return;
        };

        let is_unchecked = mistake == Mistake::ReturnsUnchecked && self.group.payments[at].entry.is_some();
        let (state, reason) = match self.queried().check_refund(&refund.row.number) {
            _ if is_unchecked => (RowState::Sent, None),
            Clearance::Clear => (RowState::Sent, None),
            Clearance::Doubt(reason, _) | Clearance::Named(reason) => (RowState::Open, Some(reason)),
            _ => return,
        };

        let payment = &mut self.group.payments[at];
        let row = &mut payment.refund.as_mut().unwrap().row;
        (row.state, row.reason) = (state, reason);
        if state == RowState::Sent {
            payment.blocked_orders.clear();
            self.ledger[at].rest_minor = 0;
            oracle::note_refund(self, at);
        }
    }

    fn review(&mut self, mistake: Mistake) {
        let current = match self.group.needs_queries() {
            true => self.queried(),
            false => self.group.clone(),
        };

        for change in current.review() {
            records::apply(&mut self.group, change, mistake != Mistake::DifferencesUnlisted);
        }
        for payment in &mut self.group.payments {
            payment.is_newly_resolved = false;
        }
    }
}
