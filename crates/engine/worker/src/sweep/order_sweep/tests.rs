use std::sync::Arc;

use gateway_clients::GatewayError;
use order::{Deadline, OrderFacts, OrderStatus, TradeState};

use super::*;
use crate::fakes::{FakeGateway, FakeStore, gateways, id, now, overdue, overdue_at_gateway};

const GRACE: Duration = Duration::from_secs(60);

fn order_sweep(store: &Arc<FakeStore>, gateways: &Gateways) -> OrderSweep {
    OrderSweep::new(
        SharedStore::new(Arc::clone(store) as _),
        gateways,
        CancellationToken::new(),
    )
}

async fn run_round(sweep: &mut OrderSweep) -> Result<Remainder, IncompleteRound> {
    sweep.run_round(Duty::Lead, GRACE, 3, async || Ok(())).await
}

/// Waits until the gateways of the orders that the last round handed over have been queried.
async fn wait_for_gateway_task(sweep: &mut OrderSweep) {
    std::mem::take(&mut sweep.gateways.overdue).join_all().await;
}

/// Moves the deadline of an order into the past.
fn due_since(facts: OrderFacts, ago: Duration) -> OrderFacts {
    OrderFacts {
        deadline: Deadline::at(now() - ago),
        ..facts
    }
}

#[tokio::test]
async fn a_round_closes_only_orders_past_the_grace_period_on_every_page() {
    let store = FakeStore::with(&[("fresh", due_since(overdue(), GRACE - Duration::from_secs(1)))]);
    for number in 0..10 {
        let facts = due_since(overdue(), GRACE + Duration::from_secs(1 + number));
        store.state().orders.insert(id(&format!("o-{number}")), facts);
    }
    let gateways = Gateways::none();
    let mut sweep = order_sweep(&store, &gateways);

    run_round(&mut sweep).await.unwrap();

    assert!((0..10).all(|number| store.status(&format!("o-{number}")) == OrderStatus::Closed));
    assert_eq!(store.status("fresh"), OrderStatus::Pending);
    assert_eq!(gateways.metrics().rescued.get(), 10);
    assert_eq!(gateways.metrics().sweep_stuck_orders.get(), 0);
}

#[tokio::test]
async fn gateways_are_queried_in_the_background() {
    let gate = CancellationToken::new();
    let gateway = FakeGateway {
        gate: gate.clone(),
        ..FakeGateway::in_state(TradeState::Closed)
    };
    let gateways = gateways(gateway);
    let late = 2 * GRACE;
    let store = FakeStore::with(&[
        ("1", due_since(overdue_at_gateway(), late)),
        ("2", due_since(overdue(), late)),
    ]);
    let mut sweep = order_sweep(&store, &gateways);

    run_round(&mut sweep).await.unwrap();
    assert_eq!(
        store.status("2"),
        OrderStatus::Closed,
        "a slow gateway delays no other order"
    );
    assert_eq!(store.status("1"), OrderStatus::Pending);

    gate.cancel();
    while store.status("1") != OrderStatus::Closed {
        tokio::task::yield_now().await;
    }
    wait_for_gateway_task(&mut sweep).await;

    run_round(&mut sweep).await.unwrap();
    assert_eq!(gateways.metrics().rescued.get(), 2);
}

#[tokio::test]
async fn orders_beyond_the_limit_of_a_round_are_queried_by_the_next_ones() {
    let gateways = gateways(FakeGateway::in_state(TradeState::Closed));
    let store = FakeStore::with(&[]);
    for number in 0..7 {
        store
            .state()
            .orders
            .insert(id(&format!("o-{number}")), due_since(overdue_at_gateway(), 2 * GRACE));
    }
    let mut sweep = order_sweep(&store, &gateways);
    sweep.listed_max = 4;

    for closed in [4, 7] {
        run_round(&mut sweep).await.unwrap();
        wait_for_gateway_task(&mut sweep).await;

        let is_closed = |number: &i32| store.status(&format!("o-{number}")) == OrderStatus::Closed;
        assert_eq!((0..7).filter(is_closed).count(), closed);
    }
}

#[tokio::test]
async fn an_order_that_cannot_be_settled_is_skipped_for_some_rounds() {
    let gateway = FakeGateway::returning(Err(GatewayError::Protocol("not signed".to_owned())));
    let queries = Arc::clone(&gateway.queries);
    let gateways = gateways(gateway);
    let store = FakeStore::with(&[("1", due_since(overdue_at_gateway(), 2 * GRACE))]);
    let mut sweep = order_sweep(&store, &gateways);

    for _ in 0..5 {
        run_round(&mut sweep).await.unwrap();
        wait_for_gateway_task(&mut sweep).await;
    }

    assert_eq!(queries.load(std::sync::atomic::Ordering::Relaxed), 1);
    assert_eq!(gateways.metrics().sweep_stuck_orders.get(), 1);
    assert_eq!(store.status("1"), OrderStatus::Pending);
}

#[tokio::test]
async fn a_lost_lock_ends_a_round_before_anything_is_closed() {
    let store = FakeStore::with(&[("1", due_since(overdue(), 2 * GRACE))]);
    let lost = async || Err(StoreError::Unavailable("the connection is gone".to_owned()));

    let result = order_sweep(&store, &Gateways::none())
        .run_round(Duty::Lead, GRACE, 3, lost)
        .await;

    assert!(matches!(result, Err(IncompleteRound::LockLost(_))));
    assert_eq!(store.status("1"), OrderStatus::Pending);
}

#[tokio::test]
async fn payments_of_ended_orders_are_checked_while_pages_are_unavailable() {
    let gateway = FakeGateway::in_state(TradeState::Closed);
    let queries = Arc::clone(&gateway.queries);
    let ended = OrderFacts {
        status: OrderStatus::Cancelled,
        ..overdue_at_gateway()
    };
    let store = FakeStore::with(&[("1", ended)]);
    store.state().pages_unavailable = true;
    store.state().unfinished = vec![id("1")];
    let mut sweep = order_sweep(&store, &gateways(gateway));
    sweep.page_wait_max = Duration::ZERO;

    assert!(matches!(run_round(&mut sweep).await, Err(IncompleteRound::Interrupted)));

    let task = sweep.gateways.ended.take().expect("its gateway is queried");
    task.await.unwrap();
    assert_eq!(queries.load(std::sync::atomic::Ordering::Relaxed), 1);
}

/// Thousands of carts are abandoned together.
#[tokio::test]
async fn a_round_queries_the_payments_of_all_ended_orders_that_are_due() {
    let gateway = FakeGateway::in_state(TradeState::Closed);
    let queries = Arc::clone(&gateway.queries);
    let store = FakeStore::with(&[]);
    let ids: Vec<_> = (0..2_500).map(|number| id(&format!("o-{number}"))).collect();
    let ended = OrderFacts {
        status: OrderStatus::Closed,
        ..overdue_at_gateway()
    };
    store.state().orders = ids.iter().map(|id| (id.clone(), ended.clone())).collect();
    store.state().unfinished = ids;
    let mut sweep = order_sweep(&store, &gateways(gateway));

    run_round(&mut sweep).await.unwrap();
    let task = sweep.gateways.ended.take().expect("their gateway is queried");
    task.await.unwrap();

    assert_eq!(queries.load(std::sync::atomic::Ordering::Relaxed), 2_500);
}

#[tokio::test]
async fn a_page_that_cannot_be_settled_delays_no_other() {
    let store = FakeStore::with(&[]);
    for number in 0..9 {
        let facts = due_since(overdue(), GRACE + Duration::from_secs(10 - number));
        store.state().orders.insert(id(&format!("o-{number}")), facts);
    }
    store.state().unavailable = vec![id("o-1")];
    let gateways = Gateways::none();
    let mut sweep = order_sweep(&store, &gateways);
    sweep.page_wait_max = Duration::ZERO;

    run_round(&mut sweep).await.unwrap();

    assert!((3..9).all(|number| store.status(&format!("o-{number}")) == OrderStatus::Closed));
    assert_eq!(store.status("o-1"), OrderStatus::Pending);
    assert_eq!(gateways.metrics().sweep_stuck_orders.get(), 3);
}

#[tokio::test]
async fn a_store_that_cannot_list_overdue_orders_has_no_sweep() {
    let store = FakeStore::with(&[("1", due_since(overdue(), 2 * GRACE))]);
    store.state().no_pages = true;

    let result = run_round(&mut order_sweep(&store, &Gateways::none())).await;
    assert!(matches!(result, Err(IncompleteRound::NoPages)));
}

#[tokio::test]
async fn parking_is_requested_for_an_unreadable_order() {
    let late = due_since(overdue(), GRACE * 2);
    let store = FakeStore::with(&[("bad", late.clone()), ("good", late)]);
    let unreadable = store::orders::ItemReply::Rejected("no amount".to_owned());
    store.state().replies.insert(id("bad"), [unreadable].into());

    run_round(&mut order_sweep(&store, &Gateways::none())).await.unwrap();

    assert_eq!(store.state().to_park, [id("bad")]);
}

#[tokio::test]
async fn the_most_recent_order_closes_first_and_the_next_round_follows_immediately() {
    let store = FakeStore::with(&[
        ("old", due_since(overdue(), 1000 * GRACE)),
        ("recent", due_since(overdue(), 2 * GRACE)),
    ]);
    let mut sweep = order_sweep(&store, &Gateways::none());
    sweep.listed_max = 1;

    assert_eq!(run_round(&mut sweep).await.unwrap(), Remainder::Pages);

    assert_eq!(store.status("recent"), OrderStatus::Closed);
    assert_eq!(store.status("old"), OrderStatus::Pending);
}

#[tokio::test]
async fn an_order_that_waits_for_its_second_query_is_not_stuck() {
    let gateways = gateways(FakeGateway::in_state(TradeState::NotFound));
    let store = FakeStore::with(&[("1", due_since(overdue_at_gateway(), 2 * GRACE))]);
    let mut sweep = order_sweep(&store, &gateways);

    run_round(&mut sweep).await.unwrap();
    wait_for_gateway_task(&mut sweep).await;
    run_round(&mut sweep).await.unwrap();

    assert_eq!(store.status("1"), OrderStatus::Pending);
    assert_eq!(gateways.metrics().sweep_stuck_orders.get(), 0);
}

#[tokio::test]
async fn closes_of_the_backlog_do_not_count_as_late() {
    let gateways = Gateways::none();
    let store = FakeStore::with(&[
        ("old", due_since(overdue(), 1000 * GRACE)),
        ("recent", due_since(overdue(), 2 * GRACE)),
    ]);
    let mut sweep = order_sweep(&store, &gateways);
    sweep.set_backlog_before(Some(now() - 10 * GRACE));

    run_round(&mut sweep).await.unwrap();

    assert_eq!(store.status("old"), OrderStatus::Closed);
    assert_eq!(gateways.metrics().take_lateness().counts.iter().sum::<u64>(), 1);
}
