//! The limits of the shortcuts that save a sync.

use super::*;

/// Closes the order "1", runs `between`, and returns true if the order "2" is then loaded before its close.
async fn loads_next(source: OrderSource, can_close_due: bool, between: impl AsyncFnOnce(&Resolver)) -> bool {
    let store = FakeStore::with(&[("1", overdue()), ("2", overdue())]);
    store.state().can_close_due = can_close_due;
    let resolver = resolver(&store, &Gateways::none(), source);

    resolver.settle(&due(&["1"]), &context()).await.unwrap();
    between(&resolver).await;
    resolver.settle(&due(&["2"]), &context()).await.unwrap();

    store.state().loaded.contains(&id("2"))
}

#[tokio::test]
async fn only_the_payment_queue_skips_loads_and_only_if_the_store_supports_that() {
    assert!(loads_next(OrderSource::Sweep, true, async |_| ()).await);
    assert!(loads_next(OrderSource::PaymentQueue, false, async |_| ()).await);
}

#[tokio::test]
async fn orders_are_loaded_again_when_the_time_of_the_last_load_is_too_old() {
    let expire = async |resolver: &Resolver| *resolver.fast_path_until.lock() = Some(Instant::now());
    assert!(loads_next(OrderSource::PaymentQueue, true, expire).await);
}

#[tokio::test]
async fn orders_are_loaded_again_after_a_batch_in_which_none_was_closed() {
    let settle_closed = async |resolver: &Resolver| {
        resolver.settle(&due(&["1"]), &context()).await.unwrap();
    };
    assert!(loads_next(OrderSource::PaymentQueue, true, settle_closed).await);
}

#[tokio::test]
async fn orders_are_loaded_again_after_a_batch_without_orders() {
    let settle_none = async |resolver: &Resolver| {
        resolver.settle(&due(&[]), &context()).await.unwrap();
    };
    assert!(loads_next(OrderSource::PaymentQueue, true, settle_none).await);
}

/// Settles an order that the shop has marked as paid, and whose copy is outdated.
async fn settle_outdated(copy: order::OrderFacts, gateways: &Gateways) -> OrderOutcome {
    let paid = order::OrderFacts {
        status: OrderStatus::Paid,
        ..overdue()
    };
    let store = FakeStore::with(&[("1", paid)]);
    store.state().copies.insert(id("1"), copy);

    let settled = settle(&store, gateways, OrderSource::PaymentQueue, &["1"]).await;

    assert!(store.state().changes.is_empty());
    settled.outcomes[&id("1")].clone()
}

#[tokio::test]
async fn only_a_due_copy_with_an_open_trade_is_handed_over_without_a_sync() {
    let gateways = gateways(FakeGateway::in_state(TradeState::Closed));
    let not_due = order::OrderFacts {
        deadline: order::Deadline::at(crate::fakes::now() + Duration::from_hours(1)),
        ..overdue_at_gateway()
    };
    let ended = order::OrderFacts {
        status: OrderStatus::Cancelled,
        ..overdue_at_gateway()
    };

    let outcome = settle_outdated(overdue_at_gateway(), &gateways).await;
    assert!(matches!(outcome, OrderOutcome::HandedOver { .. }), "{outcome:?}");

    for copy in [overdue(), not_due, ended] {
        assert_eq!(settle_outdated(copy, &gateways).await, OrderOutcome::Unchanged);
    }
}

#[tokio::test]
async fn a_process_without_gateways_does_not_use_copies() {
    assert_eq!(
        settle_outdated(overdue_at_gateway(), &Gateways::none()).await,
        OrderOutcome::Unchanged
    );
}
