use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use order::{OrderId, ParkReason, Verdict};
use store::ServerTime;
use tokio::task::{JoinError, JoinSet};
use tokio_util::sync::CancellationToken;
use tracing::Instrument;

use super::close_protocol::run_close_protocol;
use super::duplicate_trades::close_duplicates;
use super::gateway_client::GatewayClient;
use super::gateways::Gateways;
use super::trade_answer::{TradeAnswer, TradeQuery};
use crate::call::retry_until::Interrupted;

/// `GatewayQueries` queries the gateways for one batch: all orders at the same time, but the trades of an order one by
/// one. The resolver calls `start` for each order, and then `next_answers` until that returns an empty list. Dropping
/// the value cancels the queries in flight.
pub(crate) struct GatewayQueries<'a> {
    gateways: &'a Gateways,
    in_flight: JoinSet<(OrderId, Vec<TradeAnswer>)>,
    unanswered: HashMap<OrderId, Vec<TradeQuery>>,
    ends_at: Instant,
}

/// Maximum time during which gateways are queried for one batch.
pub(crate) const GATEWAY_TIME_MAX: Duration = Duration::from_secs(300);

impl<'a> GatewayQueries<'a> {
    pub(crate) fn new(gateways: &'a Gateways, time_max: Duration) -> Self {
        let ends_at = Instant::now() + time_max;
        Self {
            gateways,
            in_flight: JoinSet::new(),
            unanswered: HashMap::new(),
            ends_at,
        }
    }

    /// Starts to query the trades of an order. `time` is the order store's.
    pub(crate) fn start(&mut self, id: OrderId, queries: Vec<TradeQuery>, time: ServerTime) {
        let gateway = &queries[0].payment.gateway;
        let span = tracing::info_span!(target: trace::TARGET, "ask gateway", order = %id, gateway);
        self.unanswered.insert(id.clone(), queries.clone());
        let clients = queries.iter().map(|query| self.client(&query.payment.gateway));
        let clients: Vec<Result<Arc<GatewayClient>, Verdict>> = clients.collect();
        let querying = async move {
            let mut answers = Vec::with_capacity(queries.len());
            for (query, client) in queries.into_iter().zip(clients) {
                answers.push(match client {
                    Ok(client) => run_close_protocol(&client, query, time).await,
                    Err(verdict) => TradeAnswer::new(query, verdict),
                });
            }

            close_duplicates(&mut answers);
            (id, answers)
        };
        self.in_flight.spawn(querying.instrument(span));
    }

    /// Returns the client of a gateway, or the verdict if there is none.
    fn client(&self, gateway: &str) -> Result<Arc<GatewayClient>, Verdict> {
        if self.gateways.is_gone(gateway) {
            let detail = format!("the account {gateway} cannot be queried about the payment");
            return Err(Verdict::needs_operator(ParkReason::AccountGone, detail));
        }
        let held = || {
            Verdict::Held(format!(
                "the payment gateway {gateway} is not configured in this process"
            ))
        };
        self.gateways.client(gateway).ok_or_else(held)
    }

    /// Waits for an answer, and returns it with all others that have arrived. An empty list means that no query is
    /// left.
    pub(crate) async fn next_answers(&mut self, shutdown: &CancellationToken) -> Result<Vec<TradeAnswer>, Interrupted> {
        let mut answers = Vec::new();
        if self.in_flight.is_empty() {
            return Ok(answers);
        }
        let mut next = tokio::select! {
            next = self.in_flight.join_next() => next,
            () = tokio::time::sleep_until(self.ends_at.into()) => return Ok(self.give_up()),
            () = shutdown.cancelled() => return Err(Interrupted),
        };
        while let Some(joined) = next {
            let (id, of_order) = joined.map_err(resume_panic)?;
            self.unanswered.remove(&id);
            answers.extend(of_order);
            next = self.in_flight.try_join_next();
        }
        Ok(answers)
    }

    /// Ends all queries in flight. Their orders get the verdict `Held`: they use no attempt, and are queried again with
    /// a later batch.
    fn give_up(&mut self) -> Vec<TradeAnswer> {
        self.in_flight = JoinSet::new();
        let too_slow = || Verdict::Held("the gateway was too slow to be queried about this order in time".to_owned());
        let queries = self.unanswered.drain().flat_map(|(_, queries)| queries);
        queries.map(|query| TradeAnswer::new(query, too_slow())).collect()
    }
}

/// Passes a panic of a query on to the pipeline. The only other cause of a `JoinError` is that the queries were
/// dropped.
fn resume_panic(error: JoinError) -> Interrupted {
    if error.is_panic() {
        std::panic::resume_unwind(error.into_panic());
    }
    Interrupted
}

#[cfg(test)]
mod tests {
    use order::TradeState;
    use store::ServerTime;

    use super::*;
    use crate::fakes::{FakeGateway, deadline, gateways, id, now, payment_facts};

    fn start_queries<'a>(gateways: &'a Gateways, names: &[&str]) -> GatewayQueries<'a> {
        let mut queries = GatewayQueries::new(gateways, GATEWAY_TIME_MAX);
        for name in names {
            let query = TradeQuery::new(id(name), deadline(), payment_facts(), now());
            queries.start(id(name), vec![query], ServerTime::from(now()));
        }
        queries
    }

    /// A gateway that never answers.
    fn silent_gateway() -> FakeGateway {
        FakeGateway {
            gate: CancellationToken::new(),
            ..FakeGateway::in_state(TradeState::Closed)
        }
    }

    #[tokio::test]
    async fn every_answer_is_returned_once() {
        let gateways = gateways(FakeGateway::in_state(TradeState::Closed));
        let mut queries = start_queries(&gateways, &["1", "2", "3"]);
        let shutdown = CancellationToken::new();
        let mut answered = Vec::new();
        loop {
            let answers = queries.next_answers(&shutdown).await.unwrap();
            if answers.is_empty() {
                break;
            }
            for answer in answers {
                assert_eq!(answer.verdict, Verdict::Unpaid);
                answered.push(answer.query.id.to_string());
            }
        }
        answered.sort();
        assert_eq!(answered, ["1", "2", "3"]);
    }

    #[tokio::test]
    async fn orders_without_an_answer_at_the_time_limit_are_held() {
        let gateways = gateways(silent_gateway());
        let mut queries = start_queries(&gateways, &["1"]);
        queries.ends_at = Instant::now();
        let shutdown = CancellationToken::new();
        let held = queries.next_answers(&shutdown).await.unwrap();
        assert!(
            matches!(
                held.as_slice(),
                [TradeAnswer {
                    verdict: Verdict::Held(_),
                    ..
                }]
            ),
            "{held:?}"
        );
        assert!(
            queries.next_answers(&shutdown).await.unwrap().is_empty(),
            "no query is left"
        );
    }

    #[tokio::test]
    async fn shutdown_waits_for_no_gateway() {
        let gateways = gateways(silent_gateway());
        let mut queries = start_queries(&gateways, &["1"]);
        let shutdown = CancellationToken::new();
        shutdown.cancel();
        assert!(queries.next_answers(&shutdown).await.is_err());
    }
}
