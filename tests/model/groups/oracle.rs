//! The invariant, computed from the ledger, the shop's rows and the operator's decisions.

use store::money::OperatorReason::{self, JointPayment, KeptPaymentChanged, OnlyPayment, OtherPayment, PaidAfterClose};
use store::money::group::{Funds, GroupOrder, GroupPayment, RowState};
use store::orders::{CurrentOrder, PaidWith};

use super::world::{PRICE, Trade, World};

/// Returns true if an entry is open, or the shop holds what its paid orders need.
pub(super) fn is_listed_or_balanced(world: &World) -> bool {
    let group = &world.group;
    let is_listed = group.payments.iter().any(|payment| payment.open_row().is_some())
        || group.notices.iter().any(|notice| notice.row.state == RowState::Open);

    let waits = |order: &GroupOrder| order.state == CurrentOrder::Pending && holds_payment_of(world, order);
    let paid = || group.orders.iter().filter(|order| is_paid(order));
    let due_max = PRICE * paid().count() as i64;
    let due_min = PRICE * paid().filter(|order| !world.excused.contains(&order.id)).count() as i64;

    let worths = group
        .payments
        .iter()
        .zip(&world.ledger)
        .map(|(payment, trade)| worth(world, payment, trade));
    let (held_min, held_max) = worths.fold((0, 0), |sum, worth| (sum.0 + worth.0, sum.1 + worth.1));

    is_listed || (!group.orders.iter().any(waits) && held_min <= due_max && held_max >= due_min)
}

/// Returns the lowest and highest amount for which a payment may count.
fn worth(world: &World, payment: &GroupPayment, trade: &Trade) -> (i64, i64) {
    let is_agreed = decision(payment).is_some() && trade.rest_minor > 0;
    let max = match is_agreed || trade.has_ordinary_refund {
        true => PRICE * payment.orders.len() as i64,
        false => trade.rest_minor,
    };

    // An accepted payment counts, unless the operator keeps it in addition to one that an order names or has accepted.
    let accepted = world
        .group
        .payments
        .iter()
        .filter(|other| decision(other) == Some(RowState::Accepted));
    let is_claimed = |order: &GroupOrder| match &order.state {
        CurrentOrder::Paid(PaidWith::Number(name)) => *name == payment.trade_no,
        _ => is_paid(order),
    };
    let mut orders = world
        .group
        .orders
        .iter()
        .filter(|order| payment.orders.contains(&order.id));
    let counts = match decision(payment) {
        Some(RowState::Accepted) => accepted.count() == 1 && orders.all(is_claimed) && !has_seen_other(payment),
        decision => decision.is_none(),
    };

    let min = if counts && !trade.is_left_to_shop {
        trade.rest_minor
    } else {
        0
    };
    (min, max)
}

/// Returns the state in which an operator has left a payment with the shop.
fn decision(payment: &GroupPayment) -> Option<RowState> {
    let refund = payment.refund.as_ref().map(|refund| refund.row.state);
    let state = refund.or(payment.entry.as_ref().map(|entry| entry.row.state));
    state.filter(|state| matches!(state, RowState::Accepted | RowState::Resolved))
}

fn has_seen_other(payment: &GroupPayment) -> bool {
    let refund = payment.refund.as_ref().map(|refund| &refund.row);
    let row = refund.or(payment.entry.as_ref().map(|entry| &entry.row));
    row.is_some_and(|row| row.reason == Some(KeptPaymentChanged))
}

/// Records whether Overdue's refund has left a paid order without money.
pub(super) fn note_refund(world: &mut World, at: usize) {
    let payment = &world.group.payments[at];
    let mut orders = world
        .group
        .orders
        .iter()
        .filter(|order| payment.orders.contains(&order.id));
    let has_emptied = orders.any(|order| is_paid(order) && !holds_payment_of(world, order));

    world.has_refunded_last |= has_emptied && !world.ledger[at].is_warned;
}

/// Records that an operator who returns the only payment as `other_payment` says that the order was paid in another
/// way.
pub(super) fn note_return(world: &mut World, at: usize) {
    let row = world.group.payments[at].open_row().unwrap();
    let payments = world.group.payments.iter();

    let is_only = payments
        .filter(|payment| payment.orders.contains(&row.order_id))
        .count()
        == 1;
    if is_only && row.reason == Some(OtherPayment) {
        world.excused.push(row.order_id.clone());
    }
    world.ledger[at].is_warned |= row.reason.is_some_and(is_warning);
}

/// Returns true if a finding tells the operator that a paid order may need the payment.
fn is_warning(reason: OperatorReason) -> bool {
    matches!(
        reason,
        OnlyPayment | OtherPayment | KeptPaymentChanged | PaidAfterClose | JointPayment
    )
}

/// Returns the amount that the payment's entry shows.
pub(super) fn shown_minor(payment: &GroupPayment) -> i64 {
    match payment.funds {
        Funds::Reduced(Some(rest)) => rest,
        _ => payment.amount_minor.unwrap(),
    }
}

fn holds_payment_of(world: &World, order: &GroupOrder) -> bool {
    let mut payments = world.group.payments.iter().zip(&world.ledger);
    payments.any(|(payment, trade)| payment.orders.contains(&order.id) && trade.rest_minor > 0)
}

fn is_paid(order: &GroupOrder) -> bool {
    matches!(order.state, CurrentOrder::Paid(_))
}
