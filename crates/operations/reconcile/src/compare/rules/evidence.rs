//! Decides how certain the difference of a payment is.

use gateway_statements::Period;
use shop_types::{GatewayName, Provider};
use store::orders::Creation;
use time::Duration;

use crate::compare::coverage::{Coverage, Rows};
use crate::compare::group::{Group, Link, Payment, Source};
use crate::inputs::{ListedOrder, ListedTrade};
use crate::report::{Certainty, Item, ItemKind};

/// Time that the shop's callback gets to record a payment.
const CALLBACK_TIME: Duration = Duration::seconds(30);

const OLDER_THAN_ORDER: &str = "a payment is older than the order, so it may belong to another system with the same \
                                number; do not refund it for this order";

/// Returns the certainty and remark of a payment's item. `kept` is the payment that its order keeps instead.
pub(super) fn evidence(
    group: &Group,
    link: &Link<'_>,
    item: &Item,
    kept: Option<&Link<'_>>,
    coverage: &Coverage,
) -> (Certainty, Option<String>) {
    let payment = link.payment;
    if item.kind == ItemKind::UnknownPayment {
        return (Certainty::Statement, None);
    }

    if [link]
        .into_iter()
        .chain(kept)
        .any(|link| is_older_than_order(link, coverage))
    {
        return (Certainty::NotVerified, Some(OLDER_THAN_ORDER.to_owned()));
    }

    // A payment is a second one only if the first has not gone back either.
    let involved = || [payment].into_iter().chain(kept.map(|kept| kept.payment));
    let doubt = involved().find_map(|payment| payment_doubt(payment, coverage));
    if let Some(doubt) = doubt.or_else(|| order_doubt(group, link, item, coverage)) {
        return (Certainty::NotVerified, Some(doubt.to_owned()));
    }

    let certainty = if involved().any(|payment| payment.source == Source::Statement) {
        Certainty::Statement
    } else {
        Certainty::Confirmed
    };

    // Alipay's response to a query does not show a partial refund at all.
    let hides_refunds =
        certainty == Certainty::Confirmed && GatewayName(&item.gateway).provider() == Some(Provider::Alipay);
    let may_have_more_refunds =
        hides_refunds || involved().any(|payment| payment.has_unstated_refunds) || is_share(item);
    let remarks = [
        kept.map(|kept| format!("the other payment is {} at {}", kept.trade_no, kept.payment.row.gateway)),
        may_have_more_refunds.then(|| "check for a partial refund since the latest statement".to_owned()),
        payment.discrepancy.clone(),
    ];

    (
        certainty,
        remarks
            .into_iter()
            .flatten()
            .reduce(|all, next| format!("{all}; {next}")),
    )
}

fn is_older_than_order(link: &Link<'_>, coverage: &Coverage) -> bool {
    let mut creations = link.orders.iter().filter_map(|order| order.created_at);
    creations.any(|at| Creation::is_after(at, link.payment.row.at, coverage.now))
}

/// Returns true if the item concerns a part of the remaining money, so that a partial refund would settle it.
fn is_share(item: &Item) -> bool {
    item.open_minor < item.amount.minor - item.refunded_minor
}

/// Returns a reason why the gateway may not have the money.
fn payment_doubt(payment: &Payment, coverage: &Coverage) -> Option<&'static str> {
    let row = &payment.row;
    let is_unqueried = payment.source == Source::Statement;

    if payment.source == Source::Contradicted {
        Some("a query does not find this payment; the statement may be of another account")
    } else if payment.may_be_refunded_in_full() {
        Some("it was refunded, and the gateway does not report whether in full; include the later statements")
    } else if is_unqueried && !coverage.rules_out(&row.gateway, Rows::Refunds, Period::at(row.at)) {
        Some("the statements may lack its refund; add those with the refunds of this day and the next")
    } else {
        None
    }
}

/// Returns a reason why the payment may fit its orders after all.
fn order_doubt(group: &Group, link: &Link<'_>, item: &Item, coverage: &Coverage) -> Option<&'static str> {
    match (item.kind, &link.orders[..]) {
        (ItemKind::PaidButUnpaid, _) if (coverage.now - item.at).abs() < CALLBACK_TIME => {
            Some("it was paid moments ago, so the shop may still record it")
        }
        (ItemKind::WrongAmount, [order])
            if item.amount.minor < order.amount.minor && has_unknown_trade(group, order, coverage) =>
        {
            Some("another trade of the order may have paid the rest")
        }
        _ if is_share(item) && link.payment.lacks_later_refunds => {
            Some("this share of the payment may have been refunded; include the later statements")
        }
        _ => None,
    }
}

/// Returns true if neither the statements nor a query show whether one of the order's trades was paid.
fn has_unknown_trade(group: &Group, order: &ListedOrder, coverage: &Coverage) -> bool {
    let paid_trades = group.paid_trades();
    let is_absent = |trade: &ListedTrade| {
        order
            .payable
            .is_some_and(|payable| coverage.rules_out(&trade.gateway, Rows::Payments, payable))
    };

    order
        .trades
        .iter()
        .any(|trade| !paid_trades.contains(&trade.key()) && !group.is_unpaid(trade) && !is_absent(trade))
}
