mod reports;
mod skipped_loads;

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use order::{OrderStatus, RetryReason, TradeState};
use payment::{GatewayFault, PaymentGateway};
use prometheus_client::metrics::counter::Counter;
use store::{LoadedOrder, OrderStore, PaymentOutcome, TradeFinding, TradeNote};
use tokio_util::sync::CancellationToken;

use super::*;
use crate::fakes::{
    FakeGateway, FakeStore, context, due, gateways, id, overdue, overdue_at_gateway, payment_facts, receipt,
};
use crate::gateway::gateway_settings::GatewaySettings;
use crate::metrics::WorkerMetrics;
use crate::outcome::OutcomeKind;

fn resolver(store: &Arc<FakeStore>, gateways: &Gateways, source: OrderSource) -> Resolver {
    Resolver::new(
        &SharedStore::new(Arc::clone(store) as _),
        gateways,
        source,
        UnknownOrders::default(),
    )
}

/// Settles these orders in their first attempt.
async fn settle(store: &Arc<FakeStore>, gateways: &Gateways, source: OrderSource, names: &[&str]) -> BatchOutcome {
    resolver(store, gateways, source)
        .settle(&due(names), &context())
        .await
        .unwrap()
}

#[tokio::test]
async fn each_order_of_a_batch_has_its_own_outcome() {
    let paid = order::OrderFacts {
        status: OrderStatus::Paid,
        ..overdue()
    };
    let store = FakeStore::with(&[("due", overdue()), ("paid", paid), ("at-gateway", overdue_at_gateway())]);
    let gateways = gateways(FakeGateway::in_state(TradeState::Closed));
    let settled = settle(
        &store,
        &gateways,
        OrderSource::PaymentQueue,
        &["due", "paid", "at-gateway", "nobody"],
    )
    .await;
    assert_eq!(settled.outcomes[&id("due")], Outcome::Closed);
    assert_eq!(settled.outcomes[&id("paid")], Outcome::Unchanged);
    assert!(matches!(settled.outcomes[&id("at-gateway")], Outcome::HandedOver(_)));
    assert!(matches!(settled.outcomes[&id("nobody")], Outcome::ReloadLater { .. }));
    assert_eq!(store.status("at-gateway"), OrderStatus::Pending);
    let metrics: WorkerMetrics = gateways.metrics();
    assert_eq!((metrics.orders(OutcomeKind::Closed), metrics.orders_seen()), (1, 4));
}

#[tokio::test]
async fn orders_are_loaded_only_if_others_needed_a_decision() {
    let paid = || order::OrderFacts {
        status: OrderStatus::Paid,
        ..overdue()
    };
    let names = ["1", "2", "3", "4", "5", "6"];
    let store = FakeStore::with(&names.map(|name| (name, if name < "5" { overdue() } else { paid() })));
    store.state().can_close_due = true;
    let resolver = resolver(&store, &Gateways::none(), OrderSource::PaymentQueue);
    let settle = async |names: &[&str]| {
        let settled = resolver.settle(&due(names), &context()).await.unwrap();
        assert_eq!(
            settled.time.now().unix_timestamp(),
            crate::fakes::now().unix_timestamp()
        );
        (settled.outcomes, std::mem::take(&mut store.state().loaded))
    };
    assert_eq!(settle(&["1"]).await.1, [id("1")]);
    let (outcomes, loaded) = settle(&["2", "3", "5"]).await;
    assert_eq!(
        (&outcomes[&id("2")], &outcomes[&id("5")]),
        (&Outcome::Closed, &Outcome::Unchanged)
    );
    assert_eq!(loaded, [id("5")], "the others were closed at once");
    assert_eq!(
        settle(&["4"]).await.1,
        [id("4")],
        "a third of the last batch was not closed"
    );
    assert_eq!(settle(&["6"]).await.1, [id("6")]);
}

#[tokio::test]
async fn an_order_at_a_gateway_closes_or_is_paid_as_the_gateway_reports() {
    let store = FakeStore::with(&[("1", overdue_at_gateway())]);
    let settled = settle(
        &store,
        &gateways(FakeGateway::in_state(TradeState::Closed)),
        OrderSource::GatewayQueue,
        &["1"],
    )
    .await;
    assert_eq!(
        (&settled.outcomes[&id("1")], store.status("1")),
        (&Outcome::Closed, OrderStatus::Closed)
    );
    assert_eq!(store.state().closings[0].payments, [payment_facts()]);
    assert_eq!(store.state().notes[0].finding, TradeFinding::Gone);

    let store = FakeStore::with(&[("1", overdue_at_gateway())]);
    let settled = settle(
        &store,
        &gateways(FakeGateway::paid()),
        OrderSource::GatewayQueue,
        &["1"],
    )
    .await;
    assert_eq!(
        (&settled.outcomes[&id("1")], store.status("1")),
        (&Outcome::Paid, OrderStatus::Paid)
    );
    assert_eq!(store.state().payments[0].receipt, receipt());
}

#[tokio::test]
async fn the_refusal_of_a_payment_names_its_transaction() {
    let store = FakeStore::with(&[("1", overdue_at_gateway())]);
    store.state().poison = vec![id("1")];
    let gateways = gateways(FakeGateway::paid());
    let (resolver, due, context) = (
        resolver(&store, &gateways, OrderSource::GatewayQueue),
        due(&["1"]),
        context(),
    );
    // An order that fails alone is refused at its third failure.
    for _ in 0..2 {
        resolver.settle(&due, &context).await.unwrap();
    }
    let settled = resolver.settle(&due, &context).await.unwrap();
    let detail = "paid at the gateway as 4200, but: a rule is broken".to_owned();
    assert_eq!(
        settled.outcomes[&id("1")],
        Outcome::Parked {
            reason: ParkReason::RefusedByDatabase,
            detail
        }
    );
}

#[tokio::test]
async fn a_payment_after_the_close_is_late() {
    let closed = order::OrderFacts {
        status: OrderStatus::Closed,
        ..overdue_at_gateway()
    };
    let store = FakeStore::with(&[("1", closed)]);
    let settled = settle(
        &store,
        &gateways(FakeGateway::paid()),
        OrderSource::GatewayQueue,
        &["1"],
    )
    .await;
    assert_eq!(settled.outcomes[&id("1")], Outcome::LatePayment);
}

/// An order with a trade at two gateways: it was paid at the first, and is in this state at the second.
fn paid_at_one_of_two(status: OrderStatus, state: TradeState) -> (Arc<FakeStore>, Gateways, Arc<AtomicU32>) {
    let other = order::PaymentFacts {
        gateway: "http".to_owned(),
        ..payment_facts()
    };
    let payments = vec![payment_facts(), other];
    let store = FakeStore::with(&[(
        "1",
        order::OrderFacts {
            status,
            payments,
            ..overdue()
        },
    )]);
    let paid = FakeGateway::paid();
    let queries = Arc::clone(&paid.queries);
    let clients: [(_, Arc<dyn PaymentGateway>); 2] = [
        ("wechat".to_owned(), Arc::new(paid)),
        ("http".to_owned(), Arc::new(FakeGateway::in_state(state))),
    ];
    (
        store,
        Gateways::new(clients.into(), GatewaySettings::default()),
        queries,
    )
}

#[tokio::test]
async fn the_other_trades_of_an_order_are_settled_after_one_was_paid() {
    for (status, outcome) in [
        (OrderStatus::Pending, Outcome::Paid),
        (OrderStatus::Closed, Outcome::LatePayment),
    ] {
        for (state, finding, rechecks) in [
            (TradeState::UserPaying, TradeFinding::Exists, 1),
            (TradeState::Closed, TradeFinding::Gone, 0),
        ] {
            let (store, gateways, _) = paid_at_one_of_two(status, state);
            let settled = settle(&store, &gateways, OrderSource::GatewayQueue, &["1"]).await;
            assert_eq!(
                (&settled.outcomes[&id("1")], settled.rechecks.len()),
                (&outcome, rechecks)
            );
            assert_eq!(
                store.state().notes.iter().map(|note| note.finding).collect::<Vec<_>>(),
                [finding]
            );
        }
    }
}

#[tokio::test]
async fn a_payment_that_cannot_pay_its_order_is_not_queried_without_end() {
    let (store, gateways, queries) = paid_at_one_of_two(OrderStatus::Pending, TradeState::UserPaying);
    store.state().shared = vec![id("1")];
    let settled = settle(&store, &gateways, OrderSource::GatewayQueue, &["1"]).await;
    assert!(
        matches!(settled.outcomes[&id("1")], Outcome::Parked { .. }),
        "{settled:?}"
    );
    assert_eq!(queries.load(Ordering::Relaxed), 2);
}

#[tokio::test]
async fn an_order_that_changes_between_load_and_close_is_loaded_again() {
    let store = FakeStore::with(&[("1", overdue())]);
    // The customer pays after the order was loaded, so the close finds another revision.
    let gate = CancellationToken::new();
    let racing = RacingStore {
        store: Arc::clone(&store),
        gate: gate.clone(),
    };
    let resolver = Resolver::new(
        &SharedStore::new(Arc::new(racing)),
        &Gateways::none(),
        OrderSource::PaymentQueue,
        UnknownOrders::default(),
    );
    let settled = resolver.settle(&due(&["1"]), &context()).await.unwrap();
    assert!(gate.is_cancelled(), "no close was tried");
    assert_eq!(
        (&settled.outcomes[&id("1")], store.status("1")),
        (&Outcome::Unchanged, OrderStatus::Paid)
    );
    assert!(store.state().closings.is_empty());
}

/// Store in which the customer pays just before the first close.
struct RacingStore {
    store: Arc<FakeStore>,
    gate: CancellationToken,
}

#[async_trait]
impl OrderStore for RacingStore {
    async fn load(&self, ids: &[OrderId], gateway: Option<&str>) -> store::StoreResult<LoadedOrder> {
        self.store.load(ids, gateway).await
    }

    async fn settle(
        &self,
        closings: &[store::CloseRequest],
        by: &store::Actor,
        trace: Option<&trace::TraceParent>,
    ) -> store::StoreResult<ClosedOrder> {
        if !self.gate.is_cancelled() {
            self.gate.cancel();
            self.store.pay(&[payment("1")], by, trace).await?;
        }
        self.store.settle(closings, by, trace).await
    }

    async fn pay(
        &self,
        payments: &[store::Payment],
        by: &store::Actor,
        trace: Option<&trace::TraceParent>,
    ) -> store::StoreResult<PaymentOutcome> {
        self.store.pay(payments, by, trace).await
    }

    async fn record_trade_notes(&self, notes: &[TradeNote]) -> Result<(), store::StoreError> {
        self.store.record_trade_notes(notes).await
    }

    async fn record_unmatched(&self, money: &store::UnmatchedPayment) -> Result<bool, store::StoreError> {
        self.store.record_unmatched(money).await
    }
}

fn payment(name: &str) -> store::Payment {
    let (gateway, trade_no) = ("wechat".to_owned(), "842317".to_owned());
    store::Payment {
        id: id(name),
        gateway,
        trade_no,
        receipt: receipt(),
        refund_no: String::new(),
    }
}

#[tokio::test]
async fn an_order_that_never_changes_is_parked_and_delays_no_other() {
    let store = FakeStore::with(&[("stubborn", overdue()), ("easy", overdue())]);
    // The store never returns a result for this order.
    let replies = vec![ItemReply::Changed; ROUNDS_MAX as usize * 2];
    store.state().replies.insert(id("stubborn"), replies.into());
    let settled = settle(
        &store,
        &Gateways::none(),
        OrderSource::PaymentQueue,
        &["stubborn", "easy"],
    )
    .await;
    assert_eq!(settled.outcomes[&id("easy")], Outcome::Closed);
    let Outcome::Parked { reason, .. } = &settled.outcomes[&id("stubborn")] else {
        panic!("{settled:?}")
    };
    assert_eq!(*reason, ParkReason::NotClosed);
    assert_eq!(store.status("stubborn"), OrderStatus::Pending);
}

#[tokio::test]
async fn an_order_that_changes_once_is_tried_again_at_once_and_after_that_with_pauses() {
    for (changes, expected) in [(1, 0), (2, 1), (3, 2)] {
        let store = FakeStore::with(&[("1", overdue())]);
        store
            .state()
            .replies
            .insert(id("1"), vec![ItemReply::Changed; changes].into());
        let pauses = Counter::default();
        let retry_until = RetryUntil::until_shutdown(CancellationToken::new(), pauses.clone());
        let resolver = resolver(&store, &Gateways::none(), OrderSource::PaymentQueue);
        let settled = resolver
            .settle(
                &due(&["1"]),
                &Context {
                    retry_until,
                    ..context()
                },
            )
            .await
            .unwrap();
        assert_eq!(
            (&settled.outcomes[&id("1")], pauses.get()),
            (&Outcome::Closed, expected),
            "{changes} changes"
        );
    }
}

#[tokio::test]
async fn an_order_gets_another_round_if_others_closed_in_the_last_one() {
    let store = FakeStore::with(&[("first", overdue()), ("late", overdue())]);
    let rounds = ROUNDS_MAX as usize;
    store
        .state()
        .replies
        .insert(id("first"), vec![ItemReply::Changed; rounds - 1].into());
    store
        .state()
        .replies
        .insert(id("late"), vec![ItemReply::Changed; rounds].into());
    let settled = settle(&store, &Gateways::none(), OrderSource::PaymentQueue, &["first", "late"]).await;
    assert_eq!(
        [&settled.outcomes[&id("first")], &settled.outcomes[&id("late")]],
        [&Outcome::Closed; 2]
    );
}

#[tokio::test]
async fn orders_that_wait_for_a_gateway_delay_no_other() {
    let gateway = FakeGateway::in_state(TradeState::Closed);
    let gate = CancellationToken::new();
    let gateway = FakeGateway {
        gate: gate.clone(),
        ..gateway
    };
    let store = FakeStore::with(&[("1", overdue()), ("2", overdue_at_gateway())]);
    let (gateways, all, context) = (gateways(gateway), due(&["1", "2"]), context());
    let resolver = resolver(&store, &gateways, OrderSource::GatewayQueue);
    let watching = async {
        while store.status("1") != OrderStatus::Closed {
            tokio::task::yield_now().await;
        }
        assert_eq!(store.status("2"), OrderStatus::Pending, "its gateway has not answered");
        gate.cancel();
    };
    let (settled, ()) = tokio::join!(resolver.settle(&all, &context), watching);
    assert_eq!(settled.unwrap().outcomes[&id("2")], Outcome::Closed);
}

#[tokio::test]
async fn refused_credentials_hold_orders_and_cost_no_attempt() {
    let gateway = FakeGateway::answering(Err(GatewayFault::Unauthenticated("SIGN_ERROR".to_owned())));
    let queries = Arc::clone(&gateway.queries);
    let store = FakeStore::with(&[("1", overdue_at_gateway())]);
    let gateways = gateways(gateway);
    let settled = settle(&store, &gateways, OrderSource::GatewayQueue, &["1"]).await;
    assert!(matches!(&settled.outcomes[&id("1")], Outcome::Held(why) if why.contains("SIGN_ERROR")));
    assert_eq!(settled.rechecks[0].attempts, Attempts::default());
    let settled = settle(&store, &gateways, OrderSource::GatewayQueue, &["1"]).await;
    assert!(matches!(&settled.outcomes[&id("1")], Outcome::Held(_)));
    assert_eq!(
        queries.load(Ordering::Relaxed),
        1,
        "the circuit breaker prevents a second query"
    );
}

#[tokio::test]
async fn an_order_at_a_gateway_without_settings_is_held() {
    let store = FakeStore::with(&[("1", overdue_at_gateway())]);
    let settled = settle(&store, &Gateways::none(), OrderSource::GatewayQueue, &["1"]).await;
    assert!(
        matches!(&settled.outcomes[&id("1")], Outcome::Held(why) if why.contains("wechat")),
        "{settled:?}"
    );
    assert_eq!(store.status("1"), OrderStatus::Pending);
}

#[tokio::test]
async fn an_unclear_answer_costs_an_attempt() {
    let gateway = FakeGateway::answering(Err(GatewayFault::Protocol("not signed".to_owned())));
    let store = FakeStore::with(&[("1", overdue_at_gateway())]);
    let settled = settle(&store, &gateways(gateway), OrderSource::GatewayQueue, &["1"]).await;
    assert!(
        matches!(&settled.outcomes[&id("1")], Outcome::Retried(RetryReason::Unclear(_))),
        "{settled:?}"
    );
    assert_eq!(settled.rechecks[0].attempts.made, 1);
}

#[tokio::test]
async fn locked_orders_are_retried_and_refused_ones_are_parked() {
    let store = FakeStore::with(&[("locked", overdue()), ("bad", overdue()), ("good", overdue())]);
    store.state().poison = vec![id("bad")];
    store
        .state()
        .replies
        .insert(id("locked"), vec![ItemReply::Locked("in use".to_owned())].into());
    let settled = settle(
        &store,
        &Gateways::none(),
        OrderSource::PaymentQueue,
        &["locked", "bad", "good"],
    )
    .await;
    let Outcome::ReloadLater { attempts, .. } = &settled.outcomes[&id("locked")] else {
        panic!("{settled:?}")
    };
    assert_eq!(attempts.made, 1);
    let Outcome::Parked { reason, .. } = &settled.outcomes[&id("bad")] else {
        panic!("{settled:?}")
    };
    assert_eq!(*reason, ParkReason::RefusedByDatabase);
    assert_eq!(settled.outcomes[&id("good")], Outcome::Closed);
}

#[tokio::test]
async fn an_order_waits_until_money_that_cannot_be_credited_is_recorded() {
    let store = FakeStore::with(&[("1", overdue_at_gateway())]);
    let wrong_amount = order::Money {
        minor: 1,
        currency: "CNY".to_owned(),
    };
    let trade = FakeGateway::paid().trade.map(|trade| order::Trade {
        amount: Some(wrong_amount),
        ..trade
    });
    let gateways = gateways(FakeGateway::answering(trade));
    store.state().busy = vec![id("1")];
    let settled = settle(&store, &gateways, OrderSource::GatewayQueue, &["1"]).await;
    assert!(
        matches!(settled.outcomes[&id("1")], Outcome::ReloadLater { .. }),
        "{settled:?}"
    );
    store.state().busy.clear();
    let settled = settle(&store, &gateways, OrderSource::GatewayQueue, &["1"]).await;
    let Outcome::Parked { reason, .. } = &settled.outcomes[&id("1")] else {
        panic!("{settled:?}")
    };
    assert_eq!(
        (*reason, store.state().unmatched.len()),
        (ParkReason::PaymentMismatch, 1)
    );
}

/// A trade that counted as gone would not be queried again, so that its money would be on no list.
#[tokio::test]
async fn a_trade_stays_open_until_money_that_cannot_be_credited_is_recorded() {
    let closed = order::OrderFacts {
        status: OrderStatus::Closed,
        ..overdue_at_gateway()
    };
    let store = FakeStore::with(&[("1", closed)]);
    let wrong_amount = order::Money {
        minor: 1,
        currency: "CNY".to_owned(),
    };
    let trade = FakeGateway::paid().trade.map(|trade| order::Trade {
        amount: Some(wrong_amount),
        ..trade
    });
    let gateways = gateways(FakeGateway::answering(trade));
    store.state().busy = vec![id("1")];
    settle(&store, &gateways, OrderSource::GatewayQueue, &["1"]).await;
    assert_eq!(store.state().notes, []);
    store.state().busy.clear();
    settle(&store, &gateways, OrderSource::GatewayQueue, &["1"]).await;
    let state = store.state();
    assert_eq!(
        (state.unmatched.len(), state.notes[0].finding),
        (1, TradeFinding::Misplaced)
    );
}

#[tokio::test]
async fn shutdown_interrupts_a_batch_that_waits_for_a_gateway() {
    let gateway = FakeGateway {
        gate: CancellationToken::new(),
        ..FakeGateway::in_state(TradeState::Closed)
    };
    let queries = Arc::clone(&gateway.queries);
    let store = FakeStore::with(&[("1", overdue_at_gateway())]);
    let (gateways, all, context) = (gateways(gateway), due(&["1"]), context());
    let resolver = resolver(&store, &gateways, OrderSource::GatewayQueue);
    let stopping = async {
        while queries.load(Ordering::Relaxed) == 0 {
            tokio::task::yield_now().await;
        }
        context.retry_until.shutdown().cancel();
    };
    let (handled, ()) = tokio::join!(resolver.settle(&all, &context), stopping);
    assert!(handled.is_err());
    assert_eq!(store.status("1"), OrderStatus::Pending);
}
