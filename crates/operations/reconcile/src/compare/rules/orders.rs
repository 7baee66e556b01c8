//! Finds paid orders without a payment. An order belongs to the period of its creation.

use std::collections::BTreeSet;

use gateway_statements::Period;

use crate::compare::coverage::{Coverage, Rows};
use crate::compare::group::{Group, Source};
use crate::inputs::{ListedOrder, ListedTrade, OrderState, Subject};
use crate::report::{Certainty, Item, ItemKind};

/// Reason why the statements cannot have the payment of an order.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Unlisted {
    NoTrade,
    /// The payments of this gateway were not read for the order's time.
    Gateway(String),
}

pub(super) fn judge(group: &Group, coverage: &Coverage) -> Vec<Item> {
    let mut items = omitted_payments(group, coverage);

    for (order, payable) in without_payment(group, coverage) {
        if unlisted(order, payable, coverage).is_some() {
            continue;
        }

        let is_unpaid = |trade: &ListedTrade| group.is_unpaid(trade);
        let is_absent =
            |trade: &ListedTrade| is_unpaid(trade) || coverage.rules_out(&trade.gateway, Rows::Payments, payable);

        items.extend(if order.trades.iter().all(is_unpaid) {
            item(order, Certainty::Confirmed, None)
        } else if group.has_payment_under_way {
            item(
                order,
                Certainty::NotVerified,
                Some("its payment is authorized or under way, but the money has not arrived"),
            )
        } else if order.trades.iter().all(is_absent) {
            item(order, Certainty::Statement, None)
        } else {
            item(
                order,
                Certainty::NotVerified,
                Some("its payment may be in another statement, such as the next day's"),
            )
        });
    }

    items
}

/// Returns the reason for each paid order that cannot be compared.
pub(crate) fn unlisted_orders(group: &Group, coverage: &Coverage) -> impl Iterator<Item = Unlisted> {
    without_payment(group, coverage).filter_map(|(order, payable)| unlisted(order, payable, coverage))
}

/// Returns the paid orders of the period that should have a payment at a gateway, and for which none is known.
fn without_payment<'a>(group: &'a Group, coverage: &Coverage) -> impl Iterator<Item = (&'a ListedOrder, Period)> {
    let paid_trades = group.paid_trades();
    let lacks_payment = move |trade: &ListedTrade| trade.is_queried && !paid_trades.contains(&trade.key());

    group
        .orders
        .iter()
        .filter(|order| order.state == OrderState::Paid && order.amount.minor > 0)
        .filter(move |order| order.trades.iter().all(&lacks_payment))
        .filter_map(|order| Some((order, order.payable?)))
        .filter(|(_, payable)| coverage.any_includes(payable.since))
}

fn unlisted(order: &ListedOrder, payable: Period, coverage: &Coverage) -> Option<Unlisted> {
    if order.trades.is_empty() {
        return Some(Unlisted::NoTrade);
    }

    order
        .trades
        .iter()
        .find(|trade| !coverage.includes(&trade.gateway, Rows::Payments, payable.since))
        .map(|trade| Unlisted::Gateway(trade.gateway.clone()))
}

/// Returns an item for each paid order with a payment that the statements should list, but that only a query has found.
fn omitted_payments(group: &Group, coverage: &Coverage) -> Vec<Item> {
    const REMARK: &str = "a query finds the payment, but the statement lacks it";

    let mut links = group.links();
    links.retain(|link| {
        let row = &link.payment.row;
        link.payment.source == Source::Query && coverage.must_list(&row.gateway, Rows::Payments, Period::at(row.at))
    });

    let mut seen = BTreeSet::new();
    links
        .into_iter()
        .flat_map(|link| link.orders)
        .filter(|order| order.state == OrderState::Paid && seen.insert(&order.id))
        .filter_map(|order| item(order, Certainty::NotVerified, Some(REMARK)))
        .collect()
}

fn item(order: &ListedOrder, certainty: Certainty, remark: Option<&str>) -> Option<Item> {
    let subject = Subject::Order(order.id.clone());
    let ListedTrade { gateway, trade_no, .. } = order.trades.first()?;

    Some(Item {
        certainty,
        remark: remark.map(str::to_owned),
        orders: vec![order.into()],
        ..Item::new(
            ItemKind::PaymentMissing,
            subject,
            (gateway, trade_no),
            order.payable?.since,
            &order.amount,
        )
    })
}
