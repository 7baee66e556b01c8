//! Failed closes in a store that bisects its batches itself.

use super::*;

fn store_with(names: &[String]) -> (Arc<FakeStore>, Vec<&str>) {
    let names: Vec<&str> = names.iter().map(String::as_str).collect();
    let store = FakeStore::with(&names.iter().map(|name| (*name, overdue())).collect::<Vec<_>>());
    store.state().isolates_failed_closes = true;
    (store, names)
}

/// Settles twenty orders while the first `failures` closes are rejected. Returns the size of each call, and the number
/// of closed orders.
async fn settle_with_failures(failures: usize) -> (Vec<usize>, usize) {
    let names: Vec<String> = (0..20).map(|number| number.to_string()).collect();
    let (store, names) = store_with(&names);
    store.state().errors = vec![StoreError::Rejected("frozen".to_owned()); failures].into();

    let settled = settle(&store, &Gateways::none(), OrderSource::PaymentQueue, &names).await;

    let is_parked = |outcome: &OrderOutcome| matches!(outcome, OrderOutcome::Parked { .. });
    assert!(!settled.outcomes.values().any(is_parked));

    let state = store.state();
    (state.changes.clone(), state.closings.len())
}

#[tokio::test]
async fn a_batch_in_which_every_order_fails_is_not_bisected_again() {
    assert_eq!(settle_with_failures(100).await, (vec![20, 1, 1, 1, 1, 1, 1, 1, 1], 0));
}

#[tokio::test]
async fn the_orders_between_the_samples_stay_together_after_a_temporary_failure() {
    assert_eq!(
        settle_with_failures(1).await,
        (vec![20, 1, 1, 1, 1, 1, 1, 1, 1, 2, 2, 2, 1, 2, 2, 1], 20)
    );
}

#[tokio::test]
async fn the_samples_reach_the_end_of_a_batch_of_any_size() {
    for size in 2..30 {
        let names: Vec<String> = (0..size).map(|number| format!("{number:02}")).collect();
        let (store, names) = store_with(&names);
        store.state().poison = names[..size - 1].iter().map(|name| id(name)).collect();

        let settled = settle(&store, &Gateways::none(), OrderSource::PaymentQueue, &names).await;

        assert_eq!(settled.outcomes.len(), size);
        assert_eq!(store.status(names[size - 1]), OrderStatus::Closed, "{size}");
    }
}
