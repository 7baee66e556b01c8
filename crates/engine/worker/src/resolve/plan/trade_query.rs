//! Part of the plan that decides what the close protocol may do with a trade.

use order::{OrderId, OrderStatus, PaymentFacts};
use store::orders::LoadedOrder;
use time::OffsetDateTime;

use crate::gateway::trade_response::TradeQuery;
use crate::gateway::urgency::{Urgency, is_late};
use crate::resolve::order_source::OrderSource;

/// Returns the query for one trade, with the history that the order store has recorded for the order's trades.
pub(crate) fn trade_query(
    id: &OrderId,
    loaded: &LoadedOrder,
    payment: &PaymentFacts,
    now: OffsetDateTime,
) -> TradeQuery {
    let at_gateway = || loaded.trades.iter().filter(|trade| trade.gateway == payment.gateway);
    let is_seen = at_gateway().any(|trade| trade.is_seen && trade.trade_no == payment.trade_no);
    let is_other_seen = at_gateway().any(|trade| trade.is_seen && trade.trade_no != payment.trade_no);

    // The recorded trades of a remote order may be older than its status.
    let has_ended = matches!(loaded.facts.status, OrderStatus::Closed | OrderStatus::Cancelled)
        && loaded.trades_open_until.is_none();
    let recorded = at_gateway().find(|trade| trade.trade_no == payment.trade_no);

    TradeQuery {
        received: loaded
            .trades
            .iter()
            .filter(|trade| trade.transaction_id.is_some())
            .cloned()
            .collect(),
        is_abandoned: has_ended && recorded.is_some_and(|trade| trade.is_abandoned),
        closes: !loaded.is_paused && !loaded.keeps_trades_open(now),
        is_pending: loaded.facts.status == OrderStatus::Pending,
        creation: loaded.creation,
        is_seen,
        is_other_seen,
        ..TradeQuery::new(id.clone(), loaded.facts.deadline, payment.clone(), now)
    }
}

/// Makes the query of a late order give way to others, unless a client or a received payment waits for it.
pub(super) fn with_urgency(query: TradeQuery, source: OrderSource) -> TradeQuery {
    let can_wait = is_late(query.deadline, query.queried_at) && query.received.is_empty();
    let urgency = match source {
        OrderSource::GatewayQueue if can_wait => Urgency::Queued,
        OrderSource::SweepGateway if can_wait => Urgency::Swept,
        _ => Urgency::Normal,
    };

    TradeQuery { urgency, ..query }
}
