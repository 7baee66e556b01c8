//! Looks for the payment of a pending order by querying its trades, for early queries, reminders and checks. It closes
//! no trade and stores nothing.

use database::ServerTime;
use order::{OrderId, PaymentFacts, PaymentState, Prepay};
use store::orders::LoadedOrder;
use time::OffsetDateTime;
use tokio::time::{Instant, timeout_at};

use crate::gateway::close_protocol::run_close_protocol;
use crate::gateway::duplicate_trades::close_duplicates;
use crate::gateway::gateways::Gateways;
use crate::gateway::trade_response::{TradeQuery, TradeResponse};
use crate::resolve::plan::trade_query;

/// `TradeSearch` queries each trade once, without a retry.
pub(crate) struct TradeSearch<'a> {
    pub(crate) gateways: &'a Gateways,
    pub(crate) priority: Priority,
    /// Time at which the remaining trades get the verdict `Held`.
    pub(crate) until: Instant,
}

/// Share of a gateway's limits that a query may use.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Priority {
    /// The query takes its turn among the other calls.
    Normal,
    /// The query waits while other calls need the capacity.
    Spare,
}

impl TradeSearch<'_> {
    /// Queries the started trades that `is_due` selects. If one is paid, the others are queried too, because they may
    /// be the same payment under another number. [`TradeResponse::received_payment`] then returns each payment once.
    pub(crate) async fn query(
        &self,
        id: &OrderId,
        order: &LoadedOrder,
        is_due: impl Fn(&PaymentFacts) -> bool,
    ) -> Vec<TradeResponse> {
        let (due, others): (Vec<_>, Vec<_>) = started_trades(order).partition(|trade| is_due(trade));

        let mut responses = Vec::new();
        for trade in due {
            responses.push(self.query_trade(id, order, trade).await);
        }
        if responses.iter().any(|response| response.received_payment().is_some()) {
            for trade in others {
                responses.push(self.query_trade(id, order, trade).await);
            }
        }

        close_duplicates(&mut responses);
        responses
    }

    /// Queries every trade that may bring in money, even if the shop has not recorded a call to the gateway.
    pub(crate) async fn query_payable(&self, id: &OrderId, order: &LoadedOrder) -> Vec<TradeResponse> {
        let mut responses = Vec::new();
        for trade in order.facts.payable() {
            responses.push(self.query_trade(id, order, trade).await);
        }

        close_duplicates(&mut responses);
        responses
    }

    async fn query_trade(&self, id: &OrderId, order: &LoadedOrder, trade: &PaymentFacts) -> TradeResponse {
        let now = OffsetDateTime::now_utc();
        let query = TradeQuery {
            closes: false,
            retries: false,
            is_abandoned: false,
            ..trade_query(id, order, trade, now)
        };
        let client = match self.gateways.client_or_verdict(&trade.gateway) {
            Ok(client) => client,
            Err(verdict) => return TradeResponse::new(query, verdict),
        };

        let run = async {
            if self.priority == Priority::Spare {
                client.wait_for_spare_capacity().await;
            }
            run_close_protocol(&client, query.clone(), ServerTime::from(now), None).await
        };
        if Instant::now() < self.until
            && let Ok(response) = timeout_at(self.until, run).await
        {
            return response;
        }

        TradeResponse::too_slow(query.clone())
    }
}

/// Returns the open trades of an order for which the gateway was called.
pub(crate) fn started_trades(order: &LoadedOrder) -> impl Iterator<Item = &PaymentFacts> {
    let has_started = |trade: &&PaymentFacts| trade.state == PaymentState::Open && trade.prepay != Prepay::None;
    order.facts.payments.iter().filter(has_started)
}
