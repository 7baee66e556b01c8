//! Finds paid orders without a payment. An order belongs to the period of its creation.

use std::collections::BTreeSet;

use gateway_statements::Period;
use support::bilingual::Bilingual;
use support::both;
use time::{Duration, OffsetDateTime};

use crate::compare::coverage::{Coverage, Rows};
use crate::compare::group::{Group, Source};
use crate::inputs::{ListedOrder, ListedTrade, OrderState, Subject};
use crate::report::{Certainty, Item, ItemKind};

pub(crate) const IN_ANOTHER_STATEMENT: Bilingual = Bilingual::new(
    "its payment may be in another statement, such as the next day's",
    "其付款可能在其他账单中，例如次日的账单",
);

const REVERSED: Bilingual = Bilingual::new(
    "a payment was reversed (REVOKED), so the shop has no money from it",
    "有一笔付款已被撤销（REVOKED），商城并未收到这笔钱",
);

/// Reason why the statements cannot have the payment of an order.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Unlisted {
    NoTrade,
    /// The payments of this gateway were not read for the order's time.
    Gateway(String),
    /// They were read for earlier and later times. WeChat Pay has no statement for a day without trades.
    Skipped(String),
}

/// Paid order for which no payment is known, apart from reversed ones.
struct Unpaid<'a> {
    order: &'a ListedOrder,
    created_at: OffsetDateTime,
    /// Trades without a reversed payment.
    other_trades: Vec<&'a ListedTrade>,
}

pub(super) fn judge(group: &Group, coverage: &Coverage) -> Vec<Item> {
    let mut items = omitted_payments(group, coverage);

    for unpaid in without_payment(group).filter(|unpaid| unpaid.is_compared(coverage)) {
        let order = unpaid.order;
        let is_absent = |trade: &&ListedTrade| {
            group.is_unpaid(trade) || coverage.rules_out_payment(&trade.gateway, order, Duration::ZERO)
        };

        let (certainty, doubt) = if order.trades.iter().all(|trade| group.is_unpaid(trade)) {
            (Certainty::Confirmed, None)
        } else if group.has_payment_under_way {
            let doubt = both!(
                "its payment is authorized or under way, but the money has not arrived",
                "其付款已授权或正在进行，但款项尚未到账",
            );
            (Certainty::NotVerified, Some(doubt))
        } else if group
            .payments
            .iter()
            .any(|payment| payment.source == Source::Both && group.is_reversed(&payment.row))
        {
            let doubt = both!("a query still finds the payment", "查询仍能查到这笔付款");
            (Certainty::NotVerified, Some(doubt))
        } else if unpaid.other_trades.iter().all(is_absent) {
            (Certainty::Statement, None)
        } else {
            (Certainty::NotVerified, Some(IN_ANOTHER_STATEMENT))
        };

        let cause = unpaid.has_reversal().then_some(REVERSED);
        items.extend(item(
            order,
            certainty,
            Bilingual::clauses(cause.into_iter().chain(doubt)),
        ));
    }

    items
}

/// Returns the reason for each paid order that cannot be compared, unless it is from before or after the statements.
pub(crate) fn unlisted_orders(group: &Group, coverage: &Coverage) -> impl Iterator<Item = Unlisted> {
    without_payment(group)
        .filter(|unpaid| !unpaid.is_compared(coverage))
        .filter_map(|Unpaid { order, created_at, .. }| {
            let mut gateways = order.trades.iter().map(|trade| &trade.gateway);

            if let Some(gateway) = gateways.clone().find(|gateway| coverage.skips(gateway, created_at)) {
                Some(Unlisted::Skipped(gateway.clone()))
            } else if coverage.any_includes(created_at) {
                let unread = gateways.find(|gateway| !coverage.includes(gateway, Rows::Payments, created_at));
                Some(unread.cloned().map_or(Unlisted::NoTrade, Unlisted::Gateway))
            } else {
                None
            }
        })
}

/// Returns the paid orders that should have a payment at a gateway, and for which none is known.
fn without_payment(group: &Group) -> impl Iterator<Item = Unpaid<'_>> {
    let (paid_trades, reversed_trades) = (group.paid_trades(), group.reversed_trades());

    group
        .orders
        .iter()
        .filter(|order| order.state == OrderState::Paid && order.amount.minor > 0)
        .filter(move |order| order.trades.iter().all(|trade| !paid_trades.contains(&trade.key())))
        .filter_map(move |order| {
            let others = order
                .trades
                .iter()
                .filter(|trade| !reversed_trades.contains(&trade.key()));

            Some(Unpaid {
                order,
                created_at: order.payable?.since,
                other_trades: others.collect(),
            })
        })
        .filter(|unpaid| unpaid.other_trades.iter().all(|trade| trade.is_queried))
}

impl Unpaid<'_> {
    fn has_reversal(&self) -> bool {
        self.other_trades.len() < self.order.trades.len()
    }

    /// Returns true if the order belongs to this report. That of a reversal does, whenever it was created.
    fn is_compared(&self, coverage: &Coverage) -> bool {
        let is_covered = |trade: &ListedTrade| coverage.includes(&trade.gateway, Rows::Payments, self.created_at);

        self.has_reversal() || (!self.order.trades.is_empty() && self.order.trades.iter().all(is_covered))
    }
}

/// Returns an item for each paid order with a payment that the statements should list, but that only a query has found.
fn omitted_payments(group: &Group, coverage: &Coverage) -> Vec<Item> {
    const REMARK: Bilingual = Bilingual::new(
        "a query finds the payment, but the statement lacks it",
        "查询到了这笔付款，但账单中没有",
    );

    if group.payments.iter().all(|payment| payment.source != Source::Query) {
        return Vec::new();
    }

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

fn item(order: &ListedOrder, certainty: Certainty, remark: Option<Bilingual>) -> Option<Item> {
    let subject = Subject::Order(order.id.clone());
    let ListedTrade { gateway, trade_no, .. } = order.trades.first()?;

    Some(Item {
        certainty,
        remark,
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
