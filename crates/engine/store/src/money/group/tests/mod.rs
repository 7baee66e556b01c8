//! Builders for groups. Orders cost 100. Each payment's name is its trade number, transaction and entry number.

mod balance;
mod gate;
mod review;

use super::{Entry, Funds, Group, GroupOrder, GroupPayment, Notice, Refund, RefundOrigin, Row, RowState};
use crate::money::OperatorReason;
use crate::orders::{CurrentOrder, PaidWith};

const PAID: CurrentOrder = CurrentOrder::Paid(PaidWith::Unnamed);

fn paid_with(number: &str) -> CurrentOrder {
    CurrentOrder::Paid(PaidWith::Number(number.to_owned()))
}

/// Returns a group whose orders have the IDs `1`, `2` and so on.
fn group(orders: &[CurrentOrder], payments: impl IntoIterator<Item = GroupPayment>) -> Group {
    let order = |(id, state): (u32, &CurrentOrder)| GroupOrder {
        id: id.to_string(),
        amount_minor: 100,
        currency: "CNY".to_owned(),
        state: state.clone(),
        stored_name: None,
        has_ended_before: false,
        has_unqueried_trade: false,
    };

    Group {
        orders: (1..).zip(orders).map(order).collect(),
        payments: payments.into_iter().collect(),
        notices: Vec::new(),
    }
}

/// Returns a payment of order 1 that needed no operator.
fn payment(name: &str) -> GroupPayment {
    GroupPayment {
        trade_no: name.to_owned(),
        transaction_id: Some(name.to_owned()),
        amount_minor: Some(100),
        currency: Some("CNY".to_owned()),
        orders: vec!["1".to_owned()],
        blocked_orders: vec!["1".to_owned()],
        is_decided: true,
        ..GroupPayment::default()
    }
}

fn row(number: &str, state: RowState, reason: Option<OperatorReason>) -> Row {
    Row {
        number: number.to_owned(),
        order_id: "1".to_owned(),
        state,
        reason,
        ..Row::default()
    }
}

impl GroupPayment {
    fn joint(mut self) -> Self {
        self.orders.push("2".to_owned());
        self.blocked_orders.push("2".to_owned());
        self.of(200)
    }

    fn of(mut self, amount_minor: i64) -> Self {
        self.amount_minor = Some(amount_minor);
        self
    }

    fn with(mut self, funds: Funds) -> Self {
        self.funds = funds;
        self
    }

    fn listed(self, reason: OperatorReason) -> Self {
        self.ended(RowState::Open, reason)
    }

    fn ended(mut self, state: RowState, reason: OperatorReason) -> Self {
        self.entry = Some(Entry {
            row: row(&self.trade_no, state, Some(reason)),
            first_reason: Some(reason),
            known_funds: self.funds.clone(),
            ..Entry::default()
        });
        self
    }

    /// Adds a refund with the number `refund-` and the payment's name.
    fn refunded(mut self, state: RowState, origin: RefundOrigin) -> Self {
        self.refund = Some(Refund {
            row: row(&format!("refund-{}", self.trade_no), state, None),
            origin,
            ..Refund::default()
        });
        self
    }
}

impl Group {
    /// Adds a notice about order 1 and the payment `a`.
    fn noticed(mut self, state: RowState, reason: OperatorReason) -> Self {
        self.notices.push(Notice {
            row: row("notice", state, Some(reason)),
            first_reason: Some(reason),
            transaction_id: Some("a".to_owned()),
        });
        self
    }

    fn changed(mut self, change: impl FnOnce(&mut Self)) -> Self {
        change(&mut self);
        self
    }
}
