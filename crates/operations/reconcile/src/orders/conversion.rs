//! Combines a shop's orders and Overdue's records into listed orders.

use gateway_statements::Period;
use order::{Deadline, OrderId};
use shop_types::{PaymentAttempt, ShopOrder, ShopStatus, Trade};
use store::orders::history::OrderRecord;
use store::orders::remote::CopiedOrder;
use time::{Duration, OffsetDateTime};

use crate::inputs::{ListedOrder, ListedTrade, OrderPage, OrderState};

/// Time by which the shop's clock may be ahead of Overdue's.
const CLOCK_TOLERANCE: Duration = Duration::minutes(5);

/// Returns the valid ones of these IDs.
pub(super) fn order_ids(ids: &[String]) -> Vec<OrderId> {
    ids.iter().filter_map(|id| OrderId::new(id).ok()).collect()
}

/// Converts an order that the shop has reported.
pub(super) fn of_shop(order: ShopOrder, unqueried_gateways: &[String]) -> ListedOrder {
    ListedOrder {
        id: order.id.to_string(),
        // The shop will not deliver such an order, so its payment needs attention.
        state: if order.row.is_paid_and_cancelled {
            OrderState::Cancelled
        } else {
            state(order.status)
        },
        created_at: order.created_at,
        paid_at: None,
        payable: payable(order.created_at, Some(order.deadline.instant())),
        trades: listed_trades(order.trades(), unqueried_gateways),
        amount: order.amount,
        paid_with: None,
    }
}

/// Converts those records that have a row in `orders`.
pub(super) fn of_records(records: Vec<OrderRecord>) -> OrderPage {
    let mut page = OrderPage::default();

    for record in records {
        let assumed = default_trade(&record).filter(|_| !record.has_attempts);
        let trades = record.trades.iter().chain(&assumed).chain(&record.watched_trades);

        let Some(status) = record.status else { continue };
        let Some(amount) = record.amount else {
            let problem = "`amount_minor` or `currency` is null".to_owned();
            page.unreadable.push((record.id, problem));
            continue;
        };

        page.orders.push(ListedOrder {
            id: record.id,
            state: state(status),
            amount,
            created_at: record.created_at,
            paid_at: record.paid_at,
            payable: payable(record.created_at.or(record.paid_at), record.paid_at.or(record.deadline)),
            trades: listed_trades(trades, &[]),
            paid_with: record.transaction_id,
        });
    }

    page
}

/// Returns the trade of an order that has no attempts.
pub(super) fn default_trade(record: &OrderRecord) -> Option<Trade> {
    Some(Trade {
        gateway: record.default_gateway.clone()?,
        trade_no: record.id.clone(),
    })
}

/// Adds the trades that Overdue remembers to an order, except those of an earlier order with the same ID. Returns false
/// if the record's copy may be of such an order.
pub(super) fn add_remembered_trades(order: &mut ShopOrder, record: &OrderRecord) -> bool {
    let is_copied = copy(record).is_none_or(|copy| shop_orders::is_copy_of(&copy, order));
    let is_watched = match (order.created_at, record.watched_since) {
        (Some(created_at), Some(seen_at)) => created_at <= seen_at + CLOCK_TOLERANCE,
        _ => true,
    };

    let copied = record.trades.iter().filter(|_| is_copied);
    let watched = record.watched_trades.iter().filter(|_| is_watched);

    // Copies get the placeholder before their trades are known, so it does not show that no gateway was used.
    let trades = copied.chain(watched).filter(|trade| trade.has_gateway());
    order.attempts.extend(trades.cloned().map(PaymentAttempt::of));
    is_copied
}

/// Returns the copy, unless it has no deadline: a cart gets its time of creation only at the checkout.
fn copy(record: &OrderRecord) -> Option<CopiedOrder> {
    let trades = record.trades.iter().filter(|trade| trade.has_gateway());

    Some(CopiedOrder {
        status: record.status?,
        created_at: record.created_at?,
        deadline: Deadline::at(record.deadline?),
        trade_nos: trades.map(|trade| trade.trade_no.clone()).collect(),
    })
}

fn state(status: ShopStatus) -> OrderState {
    match status {
        ShopStatus::Pending => OrderState::Unpaid,
        ShopStatus::Paid => OrderState::Paid,
        ShopStatus::Cancelled | ShopStatus::Closed => OrderState::Cancelled,
        ShopStatus::Unclassified => OrderState::Unclassified,
    }
}

/// Returns the time between the two. They may be reversed, because a shop can store an order after its payment.
fn payable(created_at: Option<OffsetDateTime>, end: Option<OffsetDateTime>) -> Option<Period> {
    let (created_at, end) = created_at.zip(end)?;

    Some(Period {
        since: created_at.min(end),
        until: created_at.max(end),
    })
}

/// Converts trades, and drops repeated ones.
fn listed_trades<'a>(trades: impl Iterator<Item = &'a Trade>, unqueried_gateways: &[String]) -> Vec<ListedTrade> {
    let mut listed = Vec::new();

    for trade in trades {
        let gateway = trade.gateway_without_account().to_owned();
        let trade = ListedTrade {
            is_queried: trade.has_gateway() && !unqueried_gateways.contains(&gateway),
            gateway,
            trade_no: trade.trade_no.clone(),
        };

        if !listed.contains(&trade) {
            listed.push(trade);
        }
    }

    listed
}
