//! Helpers that close orders in the test's own process: `settle` goes through an order store, which also updates
//! Overdue's database, and `close` uses only the connector to the shop.

use std::fmt::Debug;
use std::sync::Arc;

use connector::{CloseResult, Connector, ConnectorError};
use order::OrderId;
use store::orders::{Actor, CloseRequest, ClosedOrder, ItemReply, OrderStore, Reply};

pub(crate) fn id(text: &str) -> OrderId {
    OrderId::new(text).unwrap()
}

pub(crate) fn actor() -> Actor {
    Actor::on_timeout("test")
}

/// Loads orders into the store, and returns requests to close them at their current revision.
pub(crate) async fn load_for_close(store: &dyn OrderStore, ids: &[impl AsRef<str>]) -> Vec<CloseRequest> {
    let ids: Vec<OrderId> = ids.iter().map(|text| id(text.as_ref())).collect();
    let mut reply = store.sync(&ids, None).await.unwrap();

    let request = |id: OrderId| match reply.items.remove(&id) {
        Some(ItemReply::Done(order)) => CloseRequest {
            id,
            deadline: order.facts.deadline,
            revision: order.revision,
            payments: Vec::new(),
            recheck: None,
        },
        other => panic!("{id}: {other:?}"),
    };
    ids.into_iter().map(request).collect()
}

pub(crate) async fn settle(store: &dyn OrderStore, requests: &[CloseRequest]) -> Reply<ClosedOrder> {
    store.close(requests, &actor(), None).await.unwrap()
}

/// Returns the part of a reply that concerns one order.
pub(crate) fn reply_of<'a, T>(reply: &'a Reply<T>, order: &str) -> &'a ItemReply<T> {
    &reply.items[&id(order)]
}

#[track_caller]
pub(crate) fn assert_done<T: Debug>(reply: &Reply<T>, order: &str) {
    assert!(
        matches!(reply_of(reply, order), ItemReply::Done(_)),
        "{order}: {reply:?}"
    );
}

#[track_caller]
pub(crate) fn assert_all_done<T: Debug>(reply: &Reply<T>) {
    for order in reply.items.keys() {
        assert_done(reply, order.as_str());
    }
}

/// Asserts that the order was rejected with a reason that contains `fragment`.
#[track_caller]
pub(crate) fn assert_rejected<T: Debug>(reply: &Reply<T>, order: &str, fragment: &str) {
    assert!(
        matches!(reply_of(reply, order), ItemReply::Rejected(reason) if reason.contains(fragment)),
        "{order}: {reply:?}"
    );
}

/// Asserts that the order is reported as locked, with a reason that contains `fragment`.
#[track_caller]
pub(crate) fn assert_locked<T: Debug>(reply: &Reply<T>, order: &str, fragment: &str) {
    assert!(
        matches!(reply_of(reply, order), ItemReply::Locked(reason) if reason.contains(fragment)),
        "{order}: {reply:?}"
    );
}

/// Loads and closes orders, and returns their outcomes in the same order.
pub(crate) async fn close(connector: &Arc<dyn Connector>, ids: &[OrderId]) -> Vec<CloseResult> {
    try_close(connector, ids).await.unwrap()
}

pub(crate) async fn try_close(
    connector: &Arc<dyn Connector>,
    ids: &[OrderId],
) -> Result<Vec<CloseResult>, ConnectorError> {
    let (_, loaded) = connector.load(ids).await.unwrap();
    let revisions: Vec<_> = ids
        .iter()
        .map(|id| match &loaded[id] {
            Ok(order) => (id.clone(), order.revision.clone()),
            other => panic!("{id}: {other:?}"),
        })
        .collect();

    let (_, results) = connector.close(&revisions, None).await?;
    Ok(ids.iter().map(|id| results[id].clone()).collect())
}
