use std::sync::Arc;
use std::time::Duration;

use order::{OrderId, OrderStatus};
use store::{Actor, CloseRequest, ClosedOrder, OrderStore, Revision, StoreResult};

use super::*;
use crate::call::failure_history::FIRST_FAULT_DELAY;
use crate::fakes::{FakeStore, context, deadline, id, overdue};
use crate::resolve::shared_store::SharedStore;

fn store_with(orders: usize) -> (Arc<FakeStore>, SharedStore, Vec<CloseRequest>) {
    let names: Vec<String> = (0..orders).map(|number| format!("o-{number}")).collect();
    let facts: Vec<_> = names.iter().map(|name| (name.as_str(), overdue())).collect();
    let store = FakeStore::with(&facts);
    let shared = SharedStore::new(Arc::clone(&store) as Arc<dyn OrderStore>);
    (store, shared, names.iter().map(|name| closing(name)).collect())
}

fn closing(name: &str) -> CloseRequest {
    let revision = Some(Revision("0".to_owned()));
    CloseRequest {
        id: id(name),
        deadline: deadline(),
        revision,
        payments: Vec::new(),
        recheck: None,
    }
}

/// Time that no call of these tests returns.
fn last_time() -> ServerTime {
    ServerTime::from(deadline().instant() + Duration::from_hours(100_000))
}

fn isolator<'a>(shared: &'a SharedStore, retry_until: &'a RetryUntil) -> FailureIsolator<'a, OrderId> {
    FailureIsolator::new(shared, &shared.writes, retry_until, "problem")
}

async fn try_to_close(
    shared: &SharedStore,
    closings: &[CloseRequest],
    retry_until: &RetryUntil,
) -> Result<Reply<ClosedOrder>, Interrupted> {
    let by = Actor::on_timeout("worker");
    isolator(shared, retry_until)
        .call(
            closings,
            |closing| &closing.id,
            last_time(),
            |part| shared.store.settle(part, &by, None),
        )
        .await
}

async fn close(shared: &SharedStore, closings: &[CloseRequest]) -> HashMap<OrderId, ItemReply<ClosedOrder>> {
    try_to_close(shared, closings, &context().retry_until)
        .await
        .unwrap()
        .items
}

#[tokio::test]
async fn an_order_that_breaks_a_rule_is_refused_and_the_others_close() {
    let (store, shared, closings) = store_with(64);
    store.state().poison = vec![id("o-17"), id("o-40")];
    let items = close(&shared, &closings).await;
    assert_eq!(items.len(), 64);
    for (id, item) in &items {
        let refused = matches!(item, ItemReply::Refused(_));
        assert_eq!(refused, ["o-17", "o-40"].contains(&id.as_str()), "{id}");
        assert_eq!(store.status(id.as_str()) == OrderStatus::Closed, !refused, "{id}");
    }
    assert!(
        store.state().changes.len() <= 26,
        "splitting takes few calls: {:?}",
        store.state().changes
    );
    assert!(shared.problem().is_none());
}

#[tokio::test]
async fn many_bad_orders_are_refused_if_others_close() {
    let (store, shared, closings) = store_with(64);
    store.state().poison = (0..60).map(|number| id(&format!("o-{number}"))).collect();
    let items = close(&shared, &closings).await;
    assert_eq!(
        items
            .values()
            .filter(|item| matches!(item, ItemReply::Refused(_)))
            .count(),
        60
    );
    assert_eq!(
        items.values().filter(|item| matches!(item, ItemReply::Done(_))).count(),
        4
    );
}

#[tokio::test]
async fn if_every_order_fails_none_is_refused_and_few_calls_are_made() {
    let (store, shared, closings) = store_with(1000);
    store.state().poison = closings.iter().map(|closing| closing.id.clone()).collect();
    let items = close(&shared, &closings).await;
    assert_eq!(items.len(), 1000);
    assert!(items.values().all(|item| matches!(item, ItemReply::Later(_))));
    let calls = store.state().changes.len();
    assert!(calls <= SAMPLE_AFTER_FAILURES + STORE_FAULT_ORDERS, "{calls} calls");
    let (problem, _) = shared.problem().expect("the problem is reported");
    assert!(problem.contains("a rule is broken"), "{problem}");
    assert!(shared.writes.pause_needed().is_some());

    // Without the rule, the orders that were held back close, and the problem ends.
    store.state().poison.clear();
    let items = close(&shared, &closings).await;
    assert!(items.values().all(|item| matches!(item, ItemReply::Done(_))));
    assert!(shared.problem().is_none() && shared.writes.pause_needed().is_none());
}

#[tokio::test]
async fn orders_that_were_held_back_are_refused_once_others_have_closed() {
    let (store, shared, closings) = store_with(20);
    let (bad, good) = closings.split_at(10);
    store.state().poison = bad.iter().map(|closing| closing.id.clone()).collect();
    assert!(
        close(&shared, bad)
            .await
            .values()
            .all(|item| matches!(item, ItemReply::Later(_)))
    );
    assert!(
        close(&shared, good)
            .await
            .values()
            .all(|item| matches!(item, ItemReply::Done(_)))
    );
    assert!(
        close(&shared, bad)
            .await
            .values()
            .all(|item| matches!(item, ItemReply::Refused(_)))
    );
}

#[tokio::test]
async fn an_order_that_has_closed_is_not_blamed_for_the_next_outage() {
    let (store, shared, closings) = store_with(20);
    for outage in 0..2 {
        store.state().poison = closings.iter().map(|closing| closing.id.clone()).collect();
        let items = close(&shared, &closings).await;
        assert!(
            items.values().all(|item| matches!(item, ItemReply::Later(_))),
            "outage {outage}: {items:?}"
        );
        store.state().poison.clear();
        close(&shared, &closings).await;
    }
}

#[tokio::test]
async fn a_bad_order_that_comes_alone_is_refused() {
    let (store, shared, closings) = store_with(1);
    store.state().poison = vec![id("o-0")];
    for _ in 0..2 {
        assert_eq!(
            close(&shared, &closings).await[&id("o-0")],
            ItemReply::Later(FIRST_FAULT_DELAY),
            "other orders may fail, too"
        );
    }
    assert!(matches!(
        close(&shared, &closings).await[&id("o-0")],
        ItemReply::Refused(_)
    ));
    assert!(shared.problem().is_none(), "the order is at fault");
}

#[tokio::test]
async fn the_only_order_that_is_due_is_not_blamed_for_an_outage() {
    let (store, shared, closings) = store_with(2);
    let (first, second) = closings.split_at(1);
    store.state().slow = vec![id("o-0")];
    for _ in 0..50 {
        assert!(matches!(close(&shared, first).await[&id("o-0")], ItemReply::Later(_)));
    }
    assert!(matches!(close(&shared, second).await[&id("o-1")], ItemReply::Done(_)));
    assert!(
        matches!(close(&shared, first).await[&id("o-0")], ItemReply::Locked(_)),
        "the order is at fault, because another closed"
    );
}

#[tokio::test]
async fn a_call_that_is_too_slow_is_split_and_an_order_that_is_too_slow_alone_is_retried() {
    let (store, shared, closings) = store_with(10);
    store.state().slow_above = Some(3);
    let items = close(&shared, &closings).await;
    assert!(items.values().all(|item| matches!(item, ItemReply::Done(_))));
    assert!(store.state().changes.iter().filter(|size| **size <= 3).count() >= 4);

    let (store, shared, closings) = store_with(2);
    store.state().slow = vec![id("o-0")];
    let items = close(&shared, &closings).await;
    assert!(
        matches!(items[&id("o-0")], ItemReply::Locked(_)),
        "another order closed"
    );
    assert!(matches!(items[&id("o-1")], ItemReply::Done(_)));

    let (store, shared, closings) = store_with(2);
    store.state().slow_above = Some(0);
    let items = close(&shared, &closings).await;
    assert!(
        items.values().all(|item| matches!(item, ItemReply::Later(_))),
        "the store may be at fault, so no attempt counts"
    );
}

#[tokio::test]
async fn a_call_to_a_busy_store_is_retried_and_then_split() {
    let (store, shared, closings) = store_with(16);
    store
        .state()
        .errors
        .push_back(StoreError::Busy("a deadlock".to_owned()));
    assert!(
        close(&shared, &closings)
            .await
            .values()
            .all(|item| matches!(item, ItemReply::Done(_)))
    );
    assert_eq!(store.state().changes, [16, 16]);

    let (store, shared, closings) = store_with(16);
    store.state().busy = vec![id("o-3")];
    let items = close(&shared, &closings).await;
    assert!(matches!(items[&id("o-3")], ItemReply::Locked(_)));
    assert_eq!(
        items.values().filter(|item| matches!(item, ItemReply::Done(_))).count(),
        15
    );
}

#[tokio::test]
async fn a_store_that_is_busy_for_every_order_parks_none() {
    let (store, shared, closings) = store_with(16);
    store.state().busy = closings.iter().map(|closing| closing.id.clone()).collect();
    let short = context().retry_until.within(Duration::from_secs(1));
    assert!(
        try_to_close(&shared, &closings, &short).await.is_err(),
        "nothing is parked for a full disk"
    );
    assert!(shared.problem().is_some());
}

#[tokio::test]
async fn no_order_is_refused_for_a_problem_that_ended_during_the_calls() {
    for good_after in 1..60 {
        let (store, shared, closings) = store_with(40);
        let calls_made = std::sync::atomic::AtomicUsize::new(0);
        let by = Actor::on_timeout("worker");
        let call = |part| -> BoxFuture<'_, StoreResult<ClosedOrder>> {
            if calls_made.fetch_add(1, std::sync::atomic::Ordering::Relaxed) < good_after {
                return Box::pin(async { Err(StoreError::Refused("not today".to_owned())) });
            }
            shared.store.settle(part, &by, None)
        };
        let retry_until = context().retry_until;
        let reply = isolator(&shared, &retry_until)
            .call(&closings, |closing| &closing.id, last_time(), call)
            .await
            .unwrap();
        assert_eq!(reply.items.len(), 40);
        for (id, item) in &reply.items {
            assert!(
                matches!(item, ItemReply::Done(_) | ItemReply::Later(_)),
                "{id} after {good_after} calls: {item:?}"
            );
        }
        drop(store);
    }
}

#[tokio::test]
async fn an_order_without_a_reply_counts_as_changed() {
    let (_, shared, mut closings) = store_with(2);
    closings[1].revision = Some(Revision("another".to_owned()));
    let items = close(&shared, &closings).await;
    assert!(matches!(items[&id("o-0")], ItemReply::Done(_)));
    assert_eq!(items[&id("o-1")], ItemReply::Changed);
}

#[tokio::test]
async fn replies_about_other_orders_are_ignored() {
    let (_, shared, closings) = store_with(2);
    let call = |_| -> BoxFuture<'_, StoreResult<()>> {
        let items = HashMap::from(["o-0", "o-7"].map(|name| (id(name), ItemReply::Done(()))));
        Box::pin(async {
            Ok(Reply {
                time: last_time(),
                items,
            })
        })
    };
    let retry_until = context().retry_until;
    let reply = isolator(&shared, &retry_until)
        .call(&closings, |closing| &closing.id, last_time(), call)
        .await
        .unwrap();
    assert_eq!(
        reply.items,
        HashMap::from([(id("o-0"), ItemReply::Done(())), (id("o-1"), ItemReply::Changed)])
    );
}

#[tokio::test]
async fn a_call_to_a_store_that_is_unavailable_is_repeated_unsplit() {
    let (store, shared, closings) = store_with(8);
    store
        .state()
        .errors
        .push_back(StoreError::Unavailable("it restarts".to_owned()));
    assert_eq!(close(&shared, &closings).await.len(), 8);
    assert_eq!(
        store.state().changes,
        [8, 8],
        "nothing is split because a server is unavailable"
    );
}

#[tokio::test]
async fn no_order_is_refused_while_the_readiness_check_fails() {
    let (store, shared, closings) = store_with(1);
    store.state().poison = vec![id("o-0")];
    store.state().unready = Some(StoreError::Misconfigured(
        "permission denied for table orders".to_owned(),
    ));
    let short = context().retry_until.within(Duration::ZERO);
    assert!(try_to_close(&shared, &closings, &short).await.is_err());
    assert!(shared.problem().unwrap().0.contains("permission denied"));
}

#[tokio::test]
async fn good_orders_close_although_the_readiness_check_fails() {
    let (store, shared, closings) = store_with(64);
    store.state().poison = vec![id("o-0")];
    store.state().unready = Some(StoreError::Misconfigured(
        "permission denied for table refunds".to_owned(),
    ));
    let short = context().retry_until.within(Duration::from_secs(60));
    let items = try_to_close(&shared, &closings, &short).await.unwrap().items;
    assert_eq!(
        items.values().filter(|item| matches!(item, ItemReply::Done(_))).count(),
        63
    );
}

#[tokio::test]
async fn an_order_that_failed_before_is_not_blamed_while_its_whole_batch_fails() {
    let (store, shared, closings) = store_with(20);
    store.state().poison = closings.iter().map(|closing| closing.id.clone()).collect();
    for _ in 0..2 {
        close(&shared, &closings[..1]).await;
    }
    let items = close(&shared, &closings).await;
    assert!(
        items.values().all(|item| matches!(item, ItemReply::Later(_))),
        "{items:?}"
    );
}

#[tokio::test]
async fn an_order_that_failed_before_is_tried_again_when_its_batch_begins_to_succeed() {
    let (store, shared, closings) = store_with(3);
    let refusal = || StoreError::Refused("not today".to_owned());
    store.state().errors.push_back(refusal());
    close(&shared, &closings[..1]).await;
    close(&shared, &closings[2..]).await;
    store.state().errors.extend([refusal(), refusal()]);
    let items = close(&shared, &closings[..2]).await;
    assert!(
        items.values().all(|item| matches!(item, ItemReply::Done(_))),
        "{items:?}"
    );
}

#[tokio::test]
async fn the_last_time_is_kept_if_no_call_succeeds() {
    let (store, shared, closings) = store_with(1);
    store.state().poison = vec![id("o-0")];
    let closed = try_to_close(&shared, &closings, &context().retry_until).await;
    assert!(closed.unwrap().time.now() >= last_time().now() - Duration::from_mins(1));
}

#[tokio::test]
async fn splitting_ends_at_the_time_limit() {
    let (store, shared, closings) = store_with(64);
    store.state().slow_above = Some(0);
    let short = context().retry_until.within(Duration::ZERO);
    assert!(try_to_close(&shared, &closings, &short).await.is_err());
    assert_eq!(store.state().changes.len(), 1);
}
