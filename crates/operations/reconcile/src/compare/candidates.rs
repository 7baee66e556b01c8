//! Suggests orders for a payment whose number no order has.

use std::io;

use super::coverage::{CLOCK_MARGIN, FOLLOW_UP_MARGIN};
use super::join::Join;
use crate::inputs::ListedOrder;
use crate::report::{Candidate, CandidateReason, Item};

const CANDIDATES_MAX: usize = 3;

/// Returns the orders that the payment names, then those with its amount that were payable at its time.
pub(super) fn find(payment: &Item, order_hints: &[String], join: &mut Join) -> io::Result<Vec<Candidate>> {
    let mut candidates = Vec::new();

    for name in order_hints.iter().chain([&payment.trade_no]) {
        add(
            &mut candidates,
            &join.orders_named(name, CANDIDATES_MAX)?,
            CandidateReason::Named,
        );
    }

    // An order that has a row is unlikely, because it would have been paid twice.
    for has_row in [false, true] {
        for until in [payment.at, payment.at.saturating_add(CLOCK_MARGIN)] {
            let mut orders = join.orders_with_amount(payment.amount.minor, has_row, until, CANDIDATES_MAX)?;
            orders.retain(|order| may_be_paid_by(order, payment));

            add(&mut candidates, &orders, CandidateReason::AmountAndTime);
            if !candidates.is_empty() {
                return Ok(candidates);
            }
        }
    }

    Ok(candidates)
}

fn may_be_paid_by(order: &ListedOrder, payment: &Item) -> bool {
    let earliest_deadline = payment.at.saturating_sub(FOLLOW_UP_MARGIN);

    order.amount == payment.amount && order.payable.is_some_and(|payable| payable.until >= earliest_deadline)
}

fn add(candidates: &mut Vec<Candidate>, orders: &[ListedOrder], reason: CandidateReason) {
    for order in orders {
        if candidates.len() < CANDIDATES_MAX && candidates.iter().all(|other| other.order.id != order.id) {
            candidates.push(Candidate {
                order: order.into(),
                reason,
            });
        }
    }
}
