//! Decides which payments, orders and refunds of a group need attention. The rules do no I/O, and run both before and
//! after the queries.

mod evidence;
mod orders;
mod payments;
mod refunds;

use support::both;

pub(super) use self::orders::{IN_ANOTHER_STATEMENT, Unlisted, unlisted_orders};
pub(super) use self::refunds::is_unlisted;
use super::coverage::{Coverage, Rows};
use super::group::Group;
use crate::inputs::{Handling, ListedTrade, OrderState};
use crate::report::{Certainty, Item, ItemKind};

/// Returns the items of a group, including the resolved ones.
pub(super) fn judge(group: &Group, coverage: &Coverage) -> Vec<Item> {
    let mut items = payments::judge(group, coverage);
    items.extend(orders::judge(group, coverage));
    items.extend(refunds::judge(group, coverage));

    for item in &mut items {
        item.handling = handling_of(item, group);

        let doubt = match item.handling {
            Some(Handling::InProgress) => both!("Overdue is still handling the payment", "Overdue 仍在处理这笔付款"),
            _ if group.has_stale_order => both!("the order could not be read again", "未能再次读取订单"),
            _ if group.has_unclear_row && item.certainty != Certainty::Confirmed => both!(
                "the statement has a row of an unknown type for this trade, which may be a payment or a refund",
                "账单中这笔交易有一条类型未知的记录，可能是付款或退款",
            ),
            _ => continue,
        };
        item.certainty = Certainty::NotVerified;
        item.remark = Some(doubt);
    }

    items
}

/// Returns the handling of an item's subject, unless that concerned another problem.
fn handling_of(item: &Item, group: &Group) -> Option<Handling> {
    let is_resolved = match *group.handling.get(&item.subject)? {
        Handling::Applied => !matches!(item.kind, ItemKind::PaidButCancelled | ItemKind::PaidButUnpaid),
        Handling::Explained => item.kind == ItemKind::UnknownPayment,
        other => return Some(other),
    };
    is_resolved.then_some(Handling::Resolved)
}

/// Returns the gateways of the items that a query can confirm. Unknown payments are not queried, because other shops
/// may have very many.
pub(super) fn gateways_to_query(group: &Group, coverage: &Coverage) -> impl Iterator<Item = String> {
    judge(group, coverage)
        .into_iter()
        .filter(|item| item.kind != ItemKind::UnknownPayment && item.handling != Some(Handling::Resolved))
        .map(|item| item.gateway)
}

/// Returns the trades by which an order with a payment may have been paid again, before the statements begin or at
/// another gateway. Without a query, each of the two payments looks right in its own statement.
pub(super) fn uncovered_trades<'a>(group: &'a Group, coverage: &Coverage) -> impl Iterator<Item = &'a ListedTrade> {
    let paid_trades = group.paid_trades();

    group
        .orders
        .iter()
        .filter(|order| order.state == OrderState::Paid && !group.payments.is_empty())
        .flat_map(|order| {
            order
                .trades
                .iter()
                .filter_map(|trade| Some((trade, order.payable?.since)))
        })
        .filter(|(trade, created_at)| !coverage.includes(&trade.gateway, Rows::Payments, *created_at))
        .map(|(trade, _)| trade)
        .filter(move |trade| trade.is_queried && !paid_trades.contains(&trade.key()))
}
