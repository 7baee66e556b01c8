//! Changes of Overdue's records, which the product makes in SQL.

use store::money::EntryChange;
use store::money::OperatorReason::{
    self, JointPayment, MissedByShop, PaidAfterRefund, RefundedAtGateway, ResolvedButWaiting, UnclearSurplus,
    WrongAmount,
};
use store::money::group::{
    Difference, Entry, Funds, Group, GroupChange, GroupPayment, Notice, Refund, RefundOrigin, Row, RowState,
};
use store::orders::{CurrentOrder, PaidWith};

use super::world::PRICE;

/// Decides about a new payment, or again about one that the shop has missed. `current` has its funds at the gateway.
pub(super) fn record(payment: &mut GroupPayment, current: &GroupPayment, group: &Group) {
    let is_missed = |entry: &Entry| {
        (entry.first_reason, entry.row.state, entry.awaits_shop) == (Some(MissedByShop), RowState::Open, false)
    };
    let was_missed = payment.entry.as_ref().is_some_and(is_missed);
    if payment.is_decided && !(was_missed && current.funds == Funds::Intact) {
        return;
    }
    payment.is_decided = true;

    let orders = Vec::from_iter(group.orders.iter().filter(|order| payment.orders.contains(&order.id)));
    let holds_money = |other: &&GroupPayment| other.is_decided && other.refund.is_none() && *other != current;
    let pending = orders.iter().find(|order| order.state == CurrentOrder::Pending);
    let without_it = orders.iter().find(|order| match &order.state {
        CurrentOrder::Paid(PaidWith::Number(name)) => *name != payment.trade_no,
        CurrentOrder::Paid(_) => group
            .payments
            .iter()
            .filter(holds_money)
            .any(|other| other.orders.contains(&order.id)),
        _ => true,
    });

    let (order, reason) = match (pending, without_it) {
        _ if payment.amount_minor != Some(PRICE * orders.len() as i64) => (&orders[0], WrongAmount),
        (_, Some(order)) if current.funds != Funds::Intact => (pending.unwrap_or(order), RefundedAtGateway),
        (Some(order), _) => (order, MissedByShop),
        (_, Some(order)) if orders.len() > 1 => (order, JointPayment),
        (_, Some(order)) if order.state == CurrentOrder::Paid(PaidWith::Unnamed) => (order, UnclearSurplus),
        (_, Some(order)) => {
            let is_late = order.state == CurrentOrder::Ended;
            let origin = if is_late {
                RefundOrigin::Late
            } else {
                RefundOrigin::SecondPayment
            };
            add_refund(payment, &order.id, origin, was_missed);
            return payment.entry = None;
        }
        (None, None) => return payment.entry = None,
    };

    payment.funds = current.funds.clone();
    add_entry(payment, &order.id, reason);
}

pub(super) fn open_row(payment: &mut GroupPayment) -> &mut Row {
    let refund = payment.refund.iter_mut().map(|refund| &mut refund.row);
    let mut rows = refund.chain(payment.entry.iter_mut().map(|entry| &mut entry.row));
    rows.find(|row| row.state == RowState::Open).unwrap()
}

/// Accepts a payment. The shop has no way to let Overdue record it, so its entry stays while the order waits.
pub(super) fn accept(payment: &mut GroupPayment, is_order_open: bool) {
    match &mut payment.entry {
        Some(entry) if is_order_open => (entry.awaits_shop, entry.row.reason) = (true, Some(MissedByShop)),
        _ => open_row(payment).state = RowState::Accepted,
    }
}

pub(super) fn return_payment(payment: &mut GroupPayment, is_order_paid: bool) {
    if let Some(refund) = &mut payment.refund {
        (refund.row.state, refund.overridden_hold) = (RowState::Requested, refund.row.reason);
        return;
    }

    let row = open_row(payment);
    row.state = RowState::Returned;
    let order_id = row.order_id.clone();
    let origin = if is_order_paid {
        RefundOrigin::Operator
    } else {
        RefundOrigin::OperatorWhileUnpaid
    };
    add_refund(payment, &order_id, origin, false);
}

/// Applies a change of a review.
pub(super) fn apply(group: &mut Group, change: GroupChange<'_>, lists_differences: bool) {
    match change {
        GroupChange::List(difference) if lists_differences => list(group, difference),
        // `record` decides for all orders of a payment at once.
        GroupChange::List(_) | GroupChange::Decide(..) => {}
        GroupChange::PaidBack(row) => reduce(payment_with(group, &row.number), Funds::Returned),
        GroupChange::Refunded(row) => open_row(payment_with(group, &row.number)).state = RowState::Sent,
        GroupChange::Update(row, change) => match group.notices.iter_mut().find(|notice| notice.row == *row) {
            Some(notice) if change == EntryChange::EndNotice => notice.row.state = RowState::Matched,
            Some(_) => {}
            None => update(payment_with(group, &row.number), change),
        },
    }
}

fn update(payment: &mut GroupPayment, change: EntryChange) {
    if let EntryChange::Reduce(_, Some(0)) | EntryChange::EndReturned = change {
        reduce(payment, Funds::Returned);
    } else if let EntryChange::Reduce(_, rest) = change {
        reduce(payment, Funds::Reduced(rest));
    }

    let row = open_row(payment);
    match change {
        EntryChange::Advise(reason, problem) => (row.reason, row.problem) = (Some(reason), problem),
        EntryChange::Reduce(reason, _) => row.reason = Some(reason),
        EntryChange::EndReturned => (row.state, row.reason) = (RowState::Resolved, None),
        _ => row.state = RowState::Accepted,
    }
}

fn reduce(payment: &mut GroupPayment, funds: Funds) {
    let entry = payment.entry.as_mut().unwrap();
    (entry.known_funds, entry.awaits_shop) = (funds.clone(), false);
    payment.funds = funds;
}

fn list(group: &mut Group, difference: Difference<'_>) {
    let (order, listed) = difference.parts();
    let payment = group
        .payments
        .iter_mut()
        .find(|payment| payment.trade_no == listed.trade_no)
        .unwrap();

    let reason = match (difference, &mut payment.entry) {
        (Difference::Surplus(..), _) => return add_entry(payment, &order.id, UnclearSurplus),
        (Difference::Waiting(..), Some(entry)) if entry.row.state == RowState::Accepted => {
            entry.row = row(entry.row.number.clone(), &order.id, MissedByShop);
            return entry.awaits_shop = true;
        }
        (Difference::Waiting(..), _) => ResolvedButWaiting,
        (Difference::Unfunded(..), _) => PaidAfterRefund,
    };

    let number = format!("{} {} {}", reason.code(), listed.trade_no, order.id);
    group.notices.retain(|notice| notice.row.number != number);
    group.notices.push(Notice {
        row: row(number, &order.id, reason),
        first_reason: Some(reason),
        transaction_id: listed.transaction_id.clone(),
    });
}

fn payment_with<'a>(group: &'a mut Group, number: &str) -> &'a mut GroupPayment {
    let trade_no = group.payment_with(number).unwrap().trade_no.clone();
    group
        .payments
        .iter_mut()
        .find(|payment| payment.trade_no == trade_no)
        .unwrap()
}

fn add_entry(payment: &mut GroupPayment, order_id: &str, reason: OperatorReason) {
    payment.entry = Some(Entry {
        row: row(format!("entry {}", payment.trade_no), order_id, reason),
        first_reason: Some(reason),
        known_funds: payment.funds.clone(),
        ..Entry::default()
    });
}

fn add_refund(payment: &mut GroupPayment, order_id: &str, origin: RefundOrigin, replaces_entry: bool) {
    let row = Row {
        number: format!("refund {}", payment.trade_no),
        order_id: order_id.to_owned(),
        state: RowState::Requested,
        ..Row::default()
    };

    payment.refund = Some(Refund {
        row,
        origin,
        replaces_entry,
        ..Refund::default()
    });
}

fn row(number: String, order_id: &str, reason: OperatorReason) -> Row {
    Row {
        number,
        order_id: order_id.to_owned(),
        reason: Some(reason),
        ..Row::default()
    }
}
