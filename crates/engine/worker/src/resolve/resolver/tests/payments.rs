//! Orders for which a gateway reports a payment.

use super::*;

#[tokio::test]
async fn an_order_is_paid_if_its_gateway_reports_a_payment() {
    let store = FakeStore::with(&[("1", overdue_at_gateway())]);
    let settled = settle(
        &store,
        &gateways(FakeGateway::paid()),
        OrderSource::GatewayQueue,
        &["1"],
    )
    .await;

    assert_eq!(settled.outcomes[&id("1")], OrderOutcome::Paid);
    assert_eq!(store.status("1"), OrderStatus::Paid);
    assert_eq!(store.state().payments[0].receipt, receipt());
    assert_eq!(store.state().received[0].id, Some(id("1")));
}

#[tokio::test]
async fn only_a_notification_records_a_payment_during_the_shops_head_start() {
    for (source, outcome, status) in [
        (
            OrderSource::GatewayQueue,
            OrderOutcome::Unrecorded,
            OrderStatus::Pending,
        ),
        (
            OrderSource::SweepGateway,
            OrderOutcome::Unrecorded,
            OrderStatus::Pending,
        ),
        (OrderSource::Request, OrderOutcome::Unrecorded, OrderStatus::Pending),
        (OrderSource::Read, OrderOutcome::Unrecorded, OrderStatus::Pending),
        (
            OrderSource::FoundPayment,
            OrderOutcome::Unrecorded,
            OrderStatus::Pending,
        ),
        (OrderSource::Notification, OrderOutcome::Paid, OrderStatus::Paid),
    ] {
        let store = FakeStore::with(&[("1", overdue_at_gateway())]);
        store.state().has_head_start = true;

        let settled = settle(&store, &gateways(FakeGateway::paid()), source, &["1"]).await;

        assert_eq!(
            (&settled.outcomes[&id("1")], store.status("1")),
            (&outcome, status),
            "{source:?}"
        );
    }
}

#[tokio::test]
async fn the_rejection_of_a_payment_names_its_transaction() {
    let store = FakeStore::with(&[("1", overdue_at_gateway())]);
    store.state().poison = vec![id("1")];
    let gateways = gateways(FakeGateway::paid());
    let resolver = resolver(&store, &gateways, OrderSource::GatewayQueue);
    let due = due(&["1"]);
    let context = context();

    // An order that fails alone is rejected at its third failure.
    for _ in 0..2 {
        resolver.settle(&due, &context).await.unwrap();
    }
    let settled = resolver.settle(&due, &context).await.unwrap();

    let detail = "paid at the gateway as 4200, but: a rule is broken".to_owned();
    assert_eq!(
        settled.outcomes[&id("1")],
        OrderOutcome::Parked {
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

    assert_eq!(settled.outcomes[&id("1")], OrderOutcome::LatePayment);
}

struct TwoGateways {
    store: Arc<FakeStore>,
    gateways: Gateways,
    /// Number of queries to the gateway that reports the payment.
    queries: Arc<AtomicU32>,
}

/// An order with a trade at two gateways: it was paid at the first, and is in this state at the second.
fn paid_at_one_of_two(status: OrderStatus, state: TradeState) -> TwoGateways {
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
    let gateways = Gateways::new(clients.into(), GatewaySettings::default());

    TwoGateways {
        store,
        gateways,
        queries,
    }
}

#[tokio::test]
async fn the_other_trades_of_an_order_are_settled_after_one_was_paid() {
    for (status, outcome) in [
        (OrderStatus::Pending, OrderOutcome::Paid),
        (OrderStatus::Closed, OrderOutcome::LatePayment),
    ] {
        for (state, finding, rechecks) in [
            (TradeState::UserPaying, TradeFinding::Exists, 1),
            (TradeState::Closed, TradeFinding::Gone, 0),
        ] {
            let TwoGateways { store, gateways, .. } = paid_at_one_of_two(status, state);
            let settled = settle(&store, &gateways, OrderSource::GatewayQueue, &["1"]).await;

            assert_eq!(settled.outcomes[&id("1")], outcome);
            assert_eq!(settled.rechecks.len(), rechecks);
            assert_eq!(
                store.state().notes.iter().map(|note| note.finding).collect::<Vec<_>>(),
                [finding]
            );
        }
    }
}

#[tokio::test]
async fn a_payment_that_cannot_pay_its_order_is_not_queried_forever() {
    let TwoGateways {
        store,
        gateways,
        queries,
    } = paid_at_one_of_two(OrderStatus::Pending, TradeState::UserPaying);
    store.state().shared = vec![id("1")];

    let settled = settle(&store, &gateways, OrderSource::GatewayQueue, &["1"]).await;

    assert!(
        matches!(settled.outcomes[&id("1")], OrderOutcome::Parked { .. }),
        "{settled:?}"
    );
    assert_eq!(queries.load(Ordering::Relaxed), 2);
}

fn gateways_reporting_wrong_amount() -> Gateways {
    let trade = FakeGateway::paid().trade.map(|trade| order::Trade {
        amount: Some(crate::fakes::cny(1)),
        ..trade
    });
    gateways(FakeGateway::returning(trade))
}

#[tokio::test]
async fn an_order_waits_until_money_that_cannot_be_credited_is_recorded() {
    let store = FakeStore::with(&[("1", overdue_at_gateway())]);
    let gateways = gateways_reporting_wrong_amount();

    store.state().busy = vec![id("1")];
    let settled = settle(&store, &gateways, OrderSource::GatewayQueue, &["1"]).await;
    assert!(
        matches!(settled.outcomes[&id("1")], OrderOutcome::ReloadLater { .. }),
        "{settled:?}"
    );

    store.state().busy.clear();
    let settled = settle(&store, &gateways, OrderSource::GatewayQueue, &["1"]).await;
    let OrderOutcome::Parked { reason, .. } = &settled.outcomes[&id("1")] else {
        panic!("{settled:?}")
    };
    assert_eq!(*reason, ParkReason::PaymentMismatch);
    assert_eq!(store.state().unmatched.len(), 1);
}

/// A trade that counted as gone would not be queried again, so that its money would be on no list.
#[tokio::test]
async fn a_trade_stays_open_until_money_that_cannot_be_credited_is_recorded() {
    let closed = order::OrderFacts {
        status: OrderStatus::Closed,
        ..overdue_at_gateway()
    };
    let store = FakeStore::with(&[("1", closed)]);
    let gateways = gateways_reporting_wrong_amount();

    store.state().busy = vec![id("1")];
    settle(&store, &gateways, OrderSource::GatewayQueue, &["1"]).await;
    assert_eq!(store.state().notes, []);

    store.state().busy.clear();
    settle(&store, &gateways, OrderSource::GatewayQueue, &["1"]).await;
    let state = store.state();
    assert_eq!(state.unmatched.len(), 1);
    assert_eq!(state.notes[0].finding, TradeFinding::Misplaced);
}
