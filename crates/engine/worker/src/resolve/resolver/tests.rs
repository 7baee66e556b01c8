mod failed_closes;
mod payments;
mod reports;
mod skipped_loads;

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use gateway_clients::{GatewayError, PaymentGateway};
use order::{OrderStatus, RetryReason, TradeState};
use prometheus_client::metrics::counter::Counter;
use store::orders::TradeFinding;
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
        &["due", "paid", "at-gateway", "unknown"],
    )
    .await;

    assert_eq!(settled.outcomes[&id("due")], OrderOutcome::Closed);
    assert_eq!(settled.outcomes[&id("paid")], OrderOutcome::Unchanged);
    assert!(matches!(
        settled.outcomes[&id("at-gateway")],
        OrderOutcome::HandedOver { .. }
    ));
    assert!(matches!(
        settled.outcomes[&id("unknown")],
        OrderOutcome::ReloadLater { .. }
    ));
    assert_eq!(store.status("at-gateway"), OrderStatus::Pending);

    let metrics: WorkerMetrics = gateways.metrics();
    assert_eq!(metrics.orders(OutcomeKind::Closed), 1);
    assert_eq!(metrics.orders_seen(), 4);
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
    // Returns the outcomes of a batch, and the orders that were loaded for it.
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
    assert_eq!(outcomes[&id("2")], OrderOutcome::Closed);
    assert_eq!(outcomes[&id("5")], OrderOutcome::Unchanged);
    assert_eq!(loaded, [id("5")], "the others were closed at once");

    assert_eq!(
        settle(&["4"]).await.1,
        [id("4")],
        "a third of the last batch was not closed"
    );
    assert_eq!(settle(&["6"]).await.1, [id("6")]);
}

#[tokio::test]
async fn an_order_closes_if_its_gateway_reports_the_trade_as_closed() {
    let store = FakeStore::with(&[("1", overdue_at_gateway())]);
    let settled = settle(
        &store,
        &gateways(FakeGateway::in_state(TradeState::Closed)),
        OrderSource::GatewayQueue,
        &["1"],
    )
    .await;

    assert_eq!(settled.outcomes[&id("1")], OrderOutcome::Closed);
    assert_eq!(store.status("1"), OrderStatus::Closed);
    assert_eq!(store.state().closings[0].payments, [payment_facts()]);
    assert_eq!(store.state().notes[0].finding, TradeFinding::Gone);
}

#[tokio::test]
async fn a_closed_trade_is_recorded_although_the_close_of_its_order_is_postponed() {
    let store = FakeStore::with(&[("1", overdue_at_gateway())]);
    store.state().slow = vec![id("1")];
    let gateways = gateways(FakeGateway::in_state(TradeState::Closed));

    settle(&store, &gateways, OrderSource::GatewayQueue, &["1"]).await;

    assert_eq!(store.status("1"), OrderStatus::Pending);
    assert_eq!(store.state().notes[0].finding, TradeFinding::Gone);
}

#[tokio::test]
async fn an_order_that_changes_between_load_and_close_is_loaded_again() {
    let store = FakeStore::with(&[("1", overdue())]);
    // The customer pays after the order was loaded, so the close finds another revision.
    store.state().paid_before_close = vec![id("1")];

    let settled = settle(&store, &Gateways::none(), OrderSource::PaymentQueue, &["1"]).await;

    assert_eq!(settled.outcomes[&id("1")], OrderOutcome::Unchanged);
    assert_eq!(store.status("1"), OrderStatus::Paid);
    assert!(store.state().closings.is_empty());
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

    assert_eq!(settled.outcomes[&id("easy")], OrderOutcome::Closed);
    let OrderOutcome::Parked { reason, .. } = &settled.outcomes[&id("stubborn")] else {
        panic!("{settled:?}")
    };
    assert_eq!(*reason, ParkReason::NotClosed);
    assert_eq!(store.status("stubborn"), OrderStatus::Pending);
}

#[tokio::test]
async fn an_order_that_changes_is_retried_immediately_and_then_with_pauses() {
    for (changes, expected) in [(1, 0), (2, 1), (3, 2)] {
        let store = FakeStore::with(&[("1", overdue())]);
        store
            .state()
            .replies
            .insert(id("1"), vec![ItemReply::Changed; changes].into());
        let pauses = Counter::default();
        let retry_until = RetryUntil::until_shutdown(CancellationToken::new(), pauses.clone());
        let resolver = resolver(&store, &Gateways::none(), OrderSource::PaymentQueue);

        let context = Context {
            retry_until,
            ..context()
        };
        let settled = resolver.settle(&due(&["1"]), &context).await.unwrap();

        assert_eq!(settled.outcomes[&id("1")], OrderOutcome::Closed, "{changes} changes");
        assert_eq!(pauses.get(), expected, "{changes} changes");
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
        [&OrderOutcome::Closed; 2]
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
    let gateways = gateways(gateway);
    let all = due(&["1", "2"]);
    let context = context();
    let resolver = resolver(&store, &gateways, OrderSource::GatewayQueue);

    let watching = async {
        while store.status("1") != OrderStatus::Closed {
            tokio::task::yield_now().await;
        }
        assert_eq!(store.status("2"), OrderStatus::Pending, "its gateway has not responded");
        gate.cancel();
    };
    let (settled, ()) = tokio::join!(resolver.settle(&all, &context), watching);

    assert_eq!(settled.unwrap().outcomes[&id("2")], OrderOutcome::Closed);
}

#[tokio::test]
async fn rejected_credentials_defer_orders_without_using_an_attempt() {
    let gateway = FakeGateway::returning(Err(GatewayError::Unauthenticated("SIGN_ERROR".to_owned())));
    let queries = Arc::clone(&gateway.queries);
    let store = FakeStore::with(&[("1", overdue_at_gateway())]);
    let gateways = gateways(gateway);

    let settled = settle(&store, &gateways, OrderSource::GatewayQueue, &["1"]).await;
    assert!(matches!(&settled.outcomes[&id("1")], OrderOutcome::Deferred(why) if why.contains("SIGN_ERROR")));
    assert_eq!(settled.rechecks[0].attempts, Attempts::default());

    let settled = settle(&store, &gateways, OrderSource::GatewayQueue, &["1"]).await;
    assert!(matches!(&settled.outcomes[&id("1")], OrderOutcome::Deferred(_)));
    assert_eq!(
        queries.load(Ordering::Relaxed),
        1,
        "the circuit breaker prevents a second query"
    );
}

#[tokio::test]
async fn an_order_at_an_unconfigured_gateway_is_deferred() {
    let store = FakeStore::with(&[("1", overdue_at_gateway())]);
    let settled = settle(&store, &Gateways::none(), OrderSource::GatewayQueue, &["1"]).await;

    assert!(
        matches!(&settled.outcomes[&id("1")], OrderOutcome::Deferred(why) if why.contains("wechat")),
        "{settled:?}"
    );
    assert_eq!(store.status("1"), OrderStatus::Pending);
}

#[tokio::test]
async fn an_unclear_response_costs_an_attempt() {
    let gateway = FakeGateway::returning(Err(GatewayError::Protocol("not signed".to_owned())));
    let store = FakeStore::with(&[("1", overdue_at_gateway())]);

    let settled = settle(&store, &gateways(gateway), OrderSource::GatewayQueue, &["1"]).await;

    assert!(
        matches!(
            &settled.outcomes[&id("1")],
            OrderOutcome::Retried(RetryReason::Unclear(_))
        ),
        "{settled:?}"
    );
    assert_eq!(settled.rechecks[0].attempts.made, 1);
}

#[tokio::test]
async fn locked_orders_are_retried_and_rejected_ones_are_parked() {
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

    let OrderOutcome::ReloadLater { attempts, .. } = &settled.outcomes[&id("locked")] else {
        panic!("{settled:?}")
    };
    assert_eq!(attempts.made, 1);

    let OrderOutcome::Parked { reason, .. } = &settled.outcomes[&id("bad")] else {
        panic!("{settled:?}")
    };
    assert_eq!(*reason, ParkReason::RefusedByDatabase);
    assert_eq!(settled.outcomes[&id("good")], OrderOutcome::Closed);
}

#[tokio::test]
async fn shutdown_interrupts_a_batch_that_waits_for_a_gateway() {
    let gateway = FakeGateway {
        gate: CancellationToken::new(),
        ..FakeGateway::in_state(TradeState::Closed)
    };
    let queries = Arc::clone(&gateway.queries);
    let store = FakeStore::with(&[("1", overdue_at_gateway())]);
    let gateways = gateways(gateway);
    let all = due(&["1"]);
    let context = context();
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
