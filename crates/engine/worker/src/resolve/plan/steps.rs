//! The steps that planning collects for a batch.

use order::{OrderId, ParkReason};
use store::orders::{CloseRequest, Payment, ReceivedPayment, TradeClose, TradeNote, UnmatchedPayment};

use super::trade_rules::AfterClose;
use crate::gateway::trade_response::TradeQuery;
use crate::outcome::{OrderOutcome, Recheck};

/// `Plan` lists the next steps for the orders of a batch.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Plan {
    /// Orders to close.
    pub(crate) close: Vec<CloseRequest>,
    /// Notes and later queries that depend on the result of the close.
    pub(crate) after_close: Vec<AfterClose>,
    /// Orders in `close` that have waited for a payment under way. Their delay does not count as lateness.
    pub(crate) late_by_design: Vec<OrderId>,
    /// Payments to record.
    pub(crate) pay: Vec<Payment>,
    /// Payments in `pay` that a query has found for a waiting order. The shop's own callback may be recording them.
    pub(crate) found: Vec<ReceivedPayment>,
    /// States of unpaid trades to record.
    pub(crate) notes: Vec<TradeNote>,
    /// Payments that cannot be credited to their order, for example because the amount is wrong.
    pub(crate) unmatched: Vec<UnmatchedPayment>,
    /// Trades to query, by order.
    pub(crate) queries: Vec<(OrderId, Vec<TradeQuery>)>,
    /// Outcomes of the orders that need no more work in this batch.
    pub(crate) outcomes: Vec<(OrderId, OrderOutcome)>,
    /// Orders whose gateways are to be queried later.
    pub(crate) rechecks: Vec<Recheck>,
    /// Orders to load again, because the order store returned nothing about them.
    pub(crate) reload: Vec<OrderId>,
}

impl Plan {
    /// Returns the attempts to close trades that the queries begin.
    pub(crate) fn trade_closes(&self) -> Vec<TradeClose> {
        self.queries
            .iter()
            .filter_map(|(_, queries)| queries.first()?.trade_close(false))
            .collect()
    }

    pub(super) fn set_outcome(&mut self, id: &OrderId, outcome: OrderOutcome) {
        self.outcomes.push((id.clone(), outcome));
    }
}

pub(super) fn parked(reason: ParkReason, detail: String) -> OrderOutcome {
    OrderOutcome::Parked { reason, detail }
}
