use std::collections::HashMap;
use std::time::Duration;

use database::ServerTime;
use order::OrderId;
use store::pause::PauseGate;
use tokio::task::{JoinError, JoinSet};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tracing::Instrument;

use super::close_protocol::run_close_protocol;
use super::duplicate_trades::close_duplicates;
use super::gateways::Gateways;
use super::trade_response::{TradeQuery, TradeResponse};
use crate::call::retry_until::Interrupted;

/// `GatewayQueries` queries the gateways for one batch: all orders at the same time, but the trades of an order one by
/// one. The resolver calls `start` for each order, and then `next_responses` until that returns an empty list. Dropping
/// the value cancels the queries in flight.
pub(crate) struct GatewayQueries<'a> {
    gateways: &'a Gateways,
    in_flight: JoinSet<(OrderId, Vec<TradeResponse>)>,
    pending: HashMap<OrderId, Vec<TradeQuery>>,
    ends_at: Instant,
    /// Time until which responses are collected before the next ones are returned.
    collect_until: Option<Instant>,
}

/// Maximum time during which gateways are queried for one batch.
pub(crate) const GATEWAY_TIME_MAX: Duration = Duration::from_secs(300);

/// Minimum time between two lists of responses while a batch is busy. Each list costs the order store several
/// statements, and a rate limit lets the responses arrive one by one.
const COLLECT_FOR: Duration = Duration::from_millis(100);

/// Number of orders without a response from which a batch is busy.
const BUSY_ORDERS: usize = 32;

impl<'a> GatewayQueries<'a> {
    pub(crate) fn new(gateways: &'a Gateways, time_max: Duration) -> Self {
        let ends_at = Instant::now() + time_max;
        Self {
            gateways,
            in_flight: JoinSet::new(),
            pending: HashMap::new(),
            ends_at,
            collect_until: None,
        }
    }

    /// Starts to query the trades of an order. `time` is the order store's.
    pub(crate) fn start(
        &mut self,
        id: OrderId,
        queries: Vec<TradeQuery>,
        time: ServerTime,
        pause_gate: Option<PauseGate>,
    ) {
        let gateway = &queries[0].payment.gateway;
        let span = tracing::info_span!(target: trace::TARGET, "ask gateway", order = %id, gateway);
        self.pending.insert(id.clone(), queries.clone());
        let clients: Vec<_> = queries
            .iter()
            .map(|query| self.gateways.client_or_verdict(&query.payment.gateway))
            .collect();

        let querying = async move {
            let mut responses = Vec::with_capacity(queries.len());
            for (query, client) in queries.into_iter().zip(clients) {
                responses.push(match client {
                    Ok(client) => run_close_protocol(&client, query, time, pause_gate.as_ref()).await,
                    Err(verdict) => TradeResponse::new(query, verdict),
                });
            }

            close_duplicates(&mut responses);
            (id, responses)
        };
        self.in_flight.spawn(querying.instrument(span));
    }

    /// Waits for a response, and returns it with all others that have arrived. An empty list means that no query is
    /// left.
    pub(crate) async fn next_responses(
        &mut self,
        shutdown: &CancellationToken,
    ) -> Result<Vec<TradeResponse>, Interrupted> {
        let mut responses = Vec::new();
        if self.in_flight.is_empty() {
            return Ok(responses);
        }

        if let Some(until) = self.collect_until {
            tokio::time::sleep_until(until).await;
        }

        let mut next = tokio::select! {
            next = self.in_flight.join_next() => next,
            () = tokio::time::sleep_until(self.ends_at) => return Ok(self.give_up()),
            () = shutdown.cancelled() => return Err(Interrupted),
        };

        while let Some(joined) = next {
            let (id, order_responses) = joined.map_err(resume_panic)?;
            self.pending.remove(&id);
            responses.extend(order_responses);
            next = self.in_flight.try_join_next();
        }

        let is_busy = self.in_flight.len() >= BUSY_ORDERS;
        self.collect_until = is_busy.then(|| Instant::now() + COLLECT_FOR);
        Ok(responses)
    }

    /// Cancels all queries in flight. Their orders are deferred to a later batch, without using an attempt.
    fn give_up(&mut self) -> Vec<TradeResponse> {
        self.in_flight = JoinSet::new();
        let queries = self.pending.drain().flat_map(|(_, queries)| queries);
        queries.map(TradeResponse::too_slow).collect()
    }
}

/// Passes the panic of a task on to its owner. The only other cause of a `JoinError` is that the task was cancelled.
pub(crate) fn resume_panic(error: JoinError) -> Interrupted {
    if error.is_panic() {
        std::panic::resume_unwind(error.into_panic());
    }
    Interrupted
}

#[cfg(test)]
mod tests {
    use database::ServerTime;
    use order::{TradeState, Verdict};

    use super::*;
    use crate::fakes::{FakeGateway, deadline, gateways, id, now, payment_facts};

    fn start_queries<'a>(gateways: &'a Gateways, names: &[&str]) -> GatewayQueries<'a> {
        let mut queries = GatewayQueries::new(gateways, GATEWAY_TIME_MAX);
        for name in names {
            let query = TradeQuery::new(id(name), deadline(), payment_facts(), now());
            queries.start(id(name), vec![query], ServerTime::from(now()), None);
        }
        queries
    }

    /// A gateway that never responds.
    fn silent_gateway() -> FakeGateway {
        FakeGateway {
            gate: CancellationToken::new(),
            ..FakeGateway::in_state(TradeState::Closed)
        }
    }

    #[tokio::test]
    async fn every_response_is_returned_once() {
        let gateways = gateways(FakeGateway::in_state(TradeState::Closed));
        let mut queries = start_queries(&gateways, &["1", "2", "3"]);
        let shutdown = CancellationToken::new();

        let mut ids = Vec::new();
        loop {
            let responses = queries.next_responses(&shutdown).await.unwrap();
            if responses.is_empty() {
                break;
            }
            for response in responses {
                assert_eq!(response.verdict, Verdict::Unpaid);
                ids.push(response.query.id.to_string());
            }
        }

        ids.sort();
        assert_eq!(ids, ["1", "2", "3"]);
    }

    #[tokio::test(start_paused = true)]
    async fn only_a_busy_batch_collects_responses() {
        let gateways = Gateways::none();
        let shutdown = CancellationToken::new();

        for (orders, expected) in [(BUSY_ORDERS, [1, 1]), (BUSY_ORDERS + 1, [1, 3])] {
            let mut queries = start_queries(&gateways, &[]);
            for number in (0..).take(orders) {
                queries.in_flight.spawn(async move {
                    tokio::time::sleep(COLLECT_FOR.mul_f64(0.3) * number).await;
                    let query = TradeQuery::new(id("1"), deadline(), payment_facts(), now());
                    (id("1"), vec![TradeResponse::new(query, Verdict::Unpaid)])
                });
            }

            for count in expected {
                assert_eq!(
                    queries.next_responses(&shutdown).await.unwrap().len(),
                    count,
                    "orders: {orders}"
                );
            }
        }
    }

    #[tokio::test]
    async fn orders_without_a_response_at_the_time_limit_are_deferred() {
        let gateways = gateways(silent_gateway());
        let mut queries = start_queries(&gateways, &["1"]);
        queries.ends_at = Instant::now();
        let shutdown = CancellationToken::new();

        let responses = queries.next_responses(&shutdown).await.unwrap();
        assert!(
            matches!(
                responses.as_slice(),
                [TradeResponse {
                    verdict: Verdict::Held(_),
                    ..
                }]
            ),
            "{responses:?}"
        );
        assert!(
            queries.next_responses(&shutdown).await.unwrap().is_empty(),
            "no query is left"
        );
    }

    #[tokio::test]
    async fn shutdown_does_not_wait_for_a_gateway() {
        let gateways = gateways(silent_gateway());
        let mut queries = start_queries(&gateways, &["1"]);
        let shutdown = CancellationToken::new();
        shutdown.cancel();

        assert!(queries.next_responses(&shutdown).await.is_err());
    }
}
