//! Calls to an order store that is slow or busy.

use super::*;

#[tokio::test]
async fn a_call_that_is_too_slow_is_split() {
    let Fixture {
        store,
        shared,
        requests,
    } = store_with(10);
    store.state().slow_above = Some(3);

    let items = close(&shared, &requests).await;
    assert!(items.values().all(is_done));
    assert!(store.state().changes.iter().filter(|size| **size <= 3).count() >= 4);
}

#[tokio::test]
async fn an_order_that_is_too_slow_alone_counts_as_locked() {
    let Fixture {
        store,
        shared,
        requests,
    } = store_with(2);
    store.state().slow = vec![id("o-0")];

    let items = close(&shared, &requests).await;
    assert!(
        matches!(items[&id("o-0")], ItemReply::Locked(_)),
        "another order closed"
    );
    assert!(matches!(items[&id("o-1")], ItemReply::Done(_)));
}

#[tokio::test]
async fn all_orders_are_deferred_if_every_call_is_too_slow() {
    let Fixture {
        store,
        shared,
        requests,
    } = store_with(2);
    store.state().slow_above = Some(0);

    let items = close(&shared, &requests).await;
    assert!(
        items.values().all(is_deferred),
        "the store may be the cause, so no attempt counts"
    );
}

#[tokio::test]
async fn a_call_to_a_busy_store_is_retried() {
    let Fixture {
        store,
        shared,
        requests,
    } = store_with(16);
    store
        .state()
        .errors
        .push_back(StoreError::Busy("a deadlock".to_owned()));

    assert!(close(&shared, &requests).await.values().all(is_done));
    assert_eq!(store.state().changes, [16, 16]);
}

#[tokio::test]
async fn a_call_that_stays_busy_is_split() {
    let Fixture {
        store,
        shared,
        requests,
    } = store_with(16);
    store.state().busy = vec![id("o-3")];

    let items = close(&shared, &requests).await;
    assert!(matches!(items[&id("o-3")], ItemReply::Locked(_)));
    assert_eq!(
        items.values().filter(|item| matches!(item, ItemReply::Done(_))).count(),
        15
    );
}

#[tokio::test]
async fn a_store_that_is_busy_for_every_order_parks_none() {
    let Fixture {
        store,
        shared,
        requests,
    } = store_with(16);
    store.state().busy = requests.iter().map(|request| request.id.clone()).collect();

    let short = context().retry_until.within(Duration::from_secs(1));
    assert!(
        try_to_close(&shared, &requests, &short).await.is_err(),
        "nothing is parked for a full disk"
    );
    assert!(shared.problem().is_some());
}

#[tokio::test]
async fn splitting_ends_at_the_time_limit() {
    let Fixture {
        store,
        shared,
        requests,
    } = store_with(64);
    store.state().slow_above = Some(0);

    let short = context().retry_until.within(Duration::ZERO);
    assert!(try_to_close(&shared, &requests, &short).await.is_err());
    assert_eq!(store.state().changes.len(), 1);
}
