//! Compares each payment with its orders.

use std::collections::BTreeMap;

use super::evidence::evidence;
use crate::compare::coverage::Coverage;
use crate::compare::group::{Group, Link, Payment, Source, trade_keys};
use crate::inputs::{Handling, ListedOrder, OrderState};
use crate::report::{Item, ItemKind, ItemOrder};

/// Payments that are not fully refunded, by the ID of their paid order. The order keeps the first.
type PaymentsByOrder<'a> = BTreeMap<&'a str, Vec<&'a Link<'a>>>;

pub(super) fn judge(group: &Group, coverage: &Coverage) -> Vec<Item> {
    let mut links = group.links();
    links.retain(|link| handling(group, link) != Some(Handling::Refunded) && !group.is_reversed(&link.payment.row));

    // A payment that the shop has refunded may be a part whose goods were returned, or a surplus one.
    let adds_up_with_refunded = is_paid_in_parts(group, &links);
    links.retain(|link| link.payment.rest_minor() > 0);
    if adds_up_with_refunded || is_paid_in_parts(group, &links) {
        return Vec::new();
    }

    let by_order = payments_by_order(group, &links);
    let has_listed_payment = links.iter().any(|link| link.payment.source != Source::Query);

    let mut items = Vec::new();
    for link in &links {
        let Some((kind, open_minor)) = difference(link, &by_order) else {
            continue;
        };

        // Any other problem of an unlisted payment belongs to the report of its own period.
        if link.payment.source != Source::Query || (kind == ItemKind::PaidTwice && has_listed_payment) {
            let mut item = item(link, kind, open_minor);
            (item.certainty, item.remark) = evidence(group, link, &item, kept_instead(link, &by_order), coverage);
            items.push(item);
        }
    }

    items
}

fn handling(group: &Group, link: &Link<'_>) -> Option<Handling> {
    // Most groups have none, and need not copy their numbers into a subject.
    if group.handling.is_empty() {
        return None;
    }

    group.handling.get(&link.subject()).copied()
}

fn payments_by_order<'a>(group: &'a Group, links: &'a [Link<'a>]) -> PaymentsByOrder<'a> {
    let mut by_order = PaymentsByOrder::new();
    for link in links {
        for order in link.orders.iter().filter(|order| order.state == OrderState::Paid) {
            by_order.entry(&order.id).or_default().push(link);
        }
    }

    for order in &group.orders {
        let Some(links) = by_order.get_mut(order.id.as_str()) else {
            continue;
        };

        // A payment with an entry stays the surplus one, so that the other does not get an entry too.
        links.sort_by_cached_key(|link| {
            (
                link.payment.may_be_refunded_in_full() || link.payment.source == Source::Contradicted,
                !is_recorded(order, link),
                !matches!(
                    handling(group, link),
                    None | Some(Handling::Applied | Handling::Explained)
                ),
                sum(&link.orders) != link.payment.rest_minor(),
                link.payment.row.at,
                &link.payment.row.transaction_id,
            )
        });
    }

    by_order
}

/// Returns true if the order names this payment as its own.
fn is_recorded(order: &ListedOrder, link: &Link<'_>) -> bool {
    let row = &link.payment.row;
    let mut numbers = trade_keys(row)
        .map(|(_, number)| number)
        .chain([link.trade_no, &row.transaction_id]);

    numbers.any(|number| order.paid_with.as_deref() == Some(number))
}

/// Returns the problem of a payment, and the amount that it concerns.
fn difference(link: &Link<'_>, by_order: &PaymentsByOrder<'_>) -> Option<(ItemKind, i64)> {
    let amount = &link.payment.row.amount;
    let rest_minor = link.payment.rest_minor();
    let payments_of = |order: &ListedOrder| by_order.get(order.id.as_str()).map_or(&[][..], Vec::as_slice);

    if link.orders.is_empty() {
        return Some((ItemKind::UnknownPayment, rest_minor));
    }

    let keeps_payment = |order: &&ListedOrder| payments_of(order).first().is_some_and(|kept| std::ptr::eq(*kept, link));
    let (paid, others): (Vec<_>, Vec<_>) = link.orders.iter().copied().partition(keeps_payment);
    let due_minor = sum(&paid);

    if amount.minor < due_minor || paid.iter().any(|order| order.amount.currency != amount.currency) {
        return Some((ItemKind::WrongAmount, rest_minor));
    }

    // A refund for a paid order, as after a return, is not a difference.
    let surplus_minor = rest_minor.saturating_sub(due_minor);
    if surplus_minor <= 0 {
        return None;
    }

    let has = |state| others.iter().any(|order| order.state == state);
    Some(if has(OrderState::Unpaid) || has(OrderState::Unclassified) {
        (ItemKind::PaidButUnpaid, surplus_minor)
    } else if has(OrderState::Cancelled) {
        (ItemKind::PaidButCancelled, surplus_minor)
    } else if has(OrderState::Paid) {
        (ItemKind::PaidTwice, surplus_minor)
    } else {
        (ItemKind::WrongAmount, rest_minor)
    })
}

/// Returns true if the payments add up to the amount of their only order, like a deposit and the rest.
fn is_paid_in_parts(group: &Group, links: &[Link<'_>]) -> bool {
    let [order] = &group.orders[..] else {
        return false;
    };

    let is_part =
        |link: &Link<'_>| !link.orders.is_empty() && link.payment.row.amount.currency == order.amount.currency;
    let amounts = links.iter().map(|link| link.payment.row.amount.minor);

    order.state == OrderState::Paid
        && links.iter().all(is_part)
        && amounts.fold(0, i64::saturating_add) == order.amount.minor
}

fn sum(orders: &[&ListedOrder]) -> i64 {
    orders
        .iter()
        .map(|order| order.amount.minor)
        .fold(0, i64::saturating_add)
}

fn item(link: &Link<'_>, kind: ItemKind, open_minor: i64) -> Item {
    let Payment {
        row,
        account,
        refunded_minor,
        ..
    } = link.payment;

    Item {
        account: account.clone(),
        refunded_minor: *refunded_minor,
        open_minor,
        orders: link.orders.iter().copied().map(ItemOrder::from).collect(),
        ..Item::new(kind, link.subject(), (&row.gateway, link.trade_no), row.at, &row.amount)
    }
}

/// Returns another payment that one of this payment's orders keeps.
fn kept_instead<'a>(link: &Link<'a>, by_order: &PaymentsByOrder<'a>) -> Option<&'a Link<'a>> {
    link.orders
        .iter()
        .filter_map(|order| by_order.get(order.id.as_str())?.first().copied())
        .find(|kept| !std::ptr::eq(*kept, link))
}
