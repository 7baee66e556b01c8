mod slow_store;

use std::sync::Arc;
use std::time::Duration;

use order::{OrderId, OrderStatus};
use shop_types::Revision;
use store::orders::{Actor, CloseRequest, ClosedOrder, OrderStore, StoreResult};

use super::*;
use crate::call::failure_history::FIRST_FAILURE_DELAY;
use crate::fakes::{FakeStore, context, deadline, id, overdue};
use crate::resolve::shared_store::SharedStore;

/// A store with overdue orders, and a close request for each.
struct Fixture {
    store: Arc<FakeStore>,
    shared: SharedStore,
    requests: Vec<CloseRequest>,
}

fn store_with(orders: usize) -> Fixture {
    let names: Vec<String> = (0..orders).map(|number| format!("o-{number}")).collect();
    let facts: Vec<_> = names.iter().map(|name| (name.as_str(), overdue())).collect();
    let store = FakeStore::with(&facts);
    let shared = SharedStore::new(Arc::clone(&store) as Arc<dyn OrderStore>);
    let requests = names.iter().map(|name| close_request(name)).collect();

    Fixture {
        store,
        shared,
        requests,
    }
}

fn close_request(name: &str) -> CloseRequest {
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
    requests: &[CloseRequest],
    retry_until: &RetryUntil,
) -> Result<Reply<ClosedOrder>, Interrupted> {
    let by = Actor::on_timeout("worker");
    isolator(shared, retry_until)
        .call(
            requests,
            |request| &request.id,
            last_time(),
            |part| shared.inner.close(part, &by, None),
        )
        .await
}

async fn close(shared: &SharedStore, requests: &[CloseRequest]) -> HashMap<OrderId, ItemReply<ClosedOrder>> {
    try_to_close(shared, requests, &context().retry_until)
        .await
        .unwrap()
        .items
}

fn is_done(item: &ItemReply<ClosedOrder>) -> bool {
    matches!(item, ItemReply::Done(_))
}

fn is_deferred(item: &ItemReply<ClosedOrder>) -> bool {
    matches!(item, ItemReply::Later(_))
}

fn is_rejected(item: &ItemReply<ClosedOrder>) -> bool {
    matches!(item, ItemReply::Rejected(_))
}

#[tokio::test]
async fn an_order_that_breaks_a_rule_is_rejected_and_the_others_close() {
    let Fixture {
        store,
        shared,
        requests,
    } = store_with(64);
    store.state().poison = vec![id("o-17"), id("o-40")];

    let items = close(&shared, &requests).await;

    assert_eq!(items.len(), 64);
    for (id, item) in &items {
        let rejected = matches!(item, ItemReply::Rejected(_));
        assert_eq!(rejected, ["o-17", "o-40"].contains(&id.as_str()), "{id}");
        assert_eq!(store.status(id.as_str()) == OrderStatus::Closed, !rejected, "{id}");
    }
    assert!(
        store.state().changes.len() <= 26,
        "splitting takes few calls: {:?}",
        store.state().changes
    );
    assert!(shared.problem().is_none());
}

#[tokio::test]
async fn many_bad_orders_are_rejected_if_others_close() {
    let Fixture {
        store,
        shared,
        requests,
    } = store_with(64);
    store.state().poison = (0..60).map(|number| id(&format!("o-{number}"))).collect();

    let items = close(&shared, &requests).await;

    assert_eq!(
        items
            .values()
            .filter(|item| matches!(item, ItemReply::Rejected(_)))
            .count(),
        60
    );
    assert_eq!(
        items.values().filter(|item| matches!(item, ItemReply::Done(_))).count(),
        4
    );
}

#[tokio::test]
async fn if_every_order_fails_none_is_rejected_and_few_calls_are_made() {
    let Fixture {
        store,
        shared,
        requests,
    } = store_with(1000);
    store.state().poison = requests.iter().map(|request| request.id.clone()).collect();

    let items = close(&shared, &requests).await;

    assert_eq!(items.len(), 1000);
    assert!(items.values().all(is_deferred));
    let calls = store.state().changes.len();
    assert!(calls <= SAMPLE_AFTER_FAILURES + OUTAGE_ORDERS_MIN, "{calls} calls");
    let (problem, _) = shared.problem().expect("the problem is reported");
    assert!(problem.contains("a rule is broken"), "{problem}");
    assert!(shared.writes.pause_needed().is_some());

    // Without the rule, the orders that were deferred close, and the problem ends.
    store.state().poison.clear();
    let items = close(&shared, &requests).await;
    assert!(items.values().all(is_done));
    assert!(shared.problem().is_none() && shared.writes.pause_needed().is_none());
}

#[tokio::test]
async fn orders_that_were_deferred_are_rejected_once_others_have_closed() {
    let Fixture {
        store,
        shared,
        requests,
    } = store_with(20);
    let (bad, good) = requests.split_at(10);
    store.state().poison = bad.iter().map(|request| request.id.clone()).collect();

    assert!(close(&shared, bad).await.values().all(is_deferred));
    assert!(close(&shared, good).await.values().all(is_done));
    assert!(close(&shared, bad).await.values().all(is_rejected));
}

#[tokio::test]
async fn an_order_that_has_closed_is_not_blamed_for_the_next_outage() {
    let Fixture {
        store,
        shared,
        requests,
    } = store_with(20);
    for outage in 0..2 {
        store.state().poison = requests.iter().map(|request| request.id.clone()).collect();
        let items = close(&shared, &requests).await;
        assert!(items.values().all(is_deferred), "outage {outage}: {items:?}");
        store.state().poison.clear();
        close(&shared, &requests).await;
    }
}

#[tokio::test]
async fn a_bad_order_that_comes_alone_is_rejected() {
    let Fixture {
        store,
        shared,
        requests,
    } = store_with(1);
    store.state().poison = vec![id("o-0")];

    for _ in 0..2 {
        assert_eq!(
            close(&shared, &requests).await[&id("o-0")],
            ItemReply::Later(FIRST_FAILURE_DELAY),
            "other orders may fail, too"
        );
    }

    assert!(matches!(
        close(&shared, &requests).await[&id("o-0")],
        ItemReply::Rejected(_)
    ));
    assert!(shared.problem().is_none(), "the order is the cause");
}

#[tokio::test]
async fn the_only_order_that_is_due_is_not_blamed_for_an_outage() {
    let Fixture {
        store,
        shared,
        requests,
    } = store_with(2);
    let (first, second) = requests.split_at(1);
    store.state().slow = vec![id("o-0")];

    for _ in 0..50 {
        assert!(matches!(close(&shared, first).await[&id("o-0")], ItemReply::Later(_)));
    }

    assert!(matches!(close(&shared, second).await[&id("o-1")], ItemReply::Done(_)));
    assert!(
        matches!(close(&shared, first).await[&id("o-0")], ItemReply::Locked(_)),
        "the order is the cause, because another closed"
    );
}

#[tokio::test]
async fn no_order_is_rejected_for_a_problem_that_ended_during_the_calls() {
    for good_after in 1..60 {
        let Fixture { shared, requests, .. } = store_with(40);
        let calls_made = std::sync::atomic::AtomicUsize::new(0);
        let by = Actor::on_timeout("worker");
        let call = |part| -> BoxFuture<'_, StoreResult<ClosedOrder>> {
            if calls_made.fetch_add(1, std::sync::atomic::Ordering::Relaxed) < good_after {
                return Box::pin(async { Err(StoreError::Rejected("not today".to_owned())) });
            }
            shared.inner.close(part, &by, None)
        };

        let retry_until = context().retry_until;
        let reply = isolator(&shared, &retry_until)
            .call(&requests, |request| &request.id, last_time(), call)
            .await
            .unwrap();

        assert_eq!(reply.items.len(), 40);
        for (id, item) in &reply.items {
            assert!(
                matches!(item, ItemReply::Done(_) | ItemReply::Later(_)),
                "{id} after {good_after} calls: {item:?}"
            );
        }
    }
}

#[tokio::test]
async fn an_order_without_a_reply_counts_as_changed() {
    let Fixture {
        shared, mut requests, ..
    } = store_with(2);
    requests[1].revision = Some(Revision("another".to_owned()));

    let items = close(&shared, &requests).await;
    assert!(matches!(items[&id("o-0")], ItemReply::Done(_)));
    assert_eq!(items[&id("o-1")], ItemReply::Changed);
}

#[tokio::test]
async fn replies_about_other_orders_are_ignored() {
    let Fixture { shared, requests, .. } = store_with(2);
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
        .call(&requests, |request| &request.id, last_time(), call)
        .await
        .unwrap();

    assert_eq!(
        reply.items,
        HashMap::from([(id("o-0"), ItemReply::Done(())), (id("o-1"), ItemReply::Changed)])
    );
}

#[tokio::test]
async fn a_call_to_a_store_that_is_unavailable_is_repeated_unsplit() {
    let Fixture {
        store,
        shared,
        requests,
    } = store_with(8);
    store
        .state()
        .errors
        .push_back(StoreError::Unavailable("it restarts".to_owned()));

    assert_eq!(close(&shared, &requests).await.len(), 8);
    assert_eq!(
        store.state().changes,
        [8, 8],
        "nothing is split because a server is unavailable"
    );
}

#[tokio::test]
async fn no_order_is_rejected_while_the_readiness_check_fails() {
    let Fixture {
        store,
        shared,
        requests,
    } = store_with(1);
    store.state().poison = vec![id("o-0")];
    store.state().unready = Some(StoreError::Misconfigured(
        "permission denied for table orders".to_owned(),
    ));

    let short = context().retry_until.within(Duration::ZERO);
    assert!(try_to_close(&shared, &requests, &short).await.is_err());
    assert!(shared.problem().unwrap().0.contains("permission denied"));
}

#[tokio::test]
async fn good_orders_close_although_the_readiness_check_fails() {
    let Fixture {
        store,
        shared,
        requests,
    } = store_with(64);
    store.state().poison = vec![id("o-0")];
    store.state().unready = Some(StoreError::Misconfigured(
        "permission denied for table refunds".to_owned(),
    ));

    let short = context().retry_until.within(Duration::from_secs(60));
    let items = try_to_close(&shared, &requests, &short).await.unwrap().items;
    assert_eq!(
        items.values().filter(|item| matches!(item, ItemReply::Done(_))).count(),
        63
    );
}

#[tokio::test]
async fn an_order_that_failed_before_is_not_blamed_while_its_whole_batch_fails() {
    let Fixture {
        store,
        shared,
        requests,
    } = store_with(20);
    store.state().poison = requests.iter().map(|request| request.id.clone()).collect();
    for _ in 0..2 {
        close(&shared, &requests[..1]).await;
    }

    let items = close(&shared, &requests).await;
    assert!(items.values().all(is_deferred), "{items:?}");
}

#[tokio::test]
async fn an_order_that_failed_before_is_tried_again_when_its_batch_starts_to_succeed() {
    let Fixture {
        store,
        shared,
        requests,
    } = store_with(3);
    let rejection = || StoreError::Rejected("not today".to_owned());
    store.state().errors.push_back(rejection());
    close(&shared, &requests[..1]).await;
    close(&shared, &requests[2..]).await;

    store.state().errors.extend([rejection(), rejection()]);
    let items = close(&shared, &requests[..2]).await;
    assert!(items.values().all(is_done), "{items:?}");
}

#[tokio::test]
async fn the_last_time_is_kept_if_no_call_succeeds() {
    let Fixture {
        store,
        shared,
        requests,
    } = store_with(1);
    store.state().poison = vec![id("o-0")];

    let closed = try_to_close(&shared, &requests, &context().retry_until).await;
    assert!(closed.unwrap().time.now() >= last_time().now() - Duration::from_mins(1));
}
