//! `RemoteStore` keeps its copy of the orders correct when calls fail, or the shop changes orders between calls.

use order::OrderId;
use store::StoreError;
use store::orders::{Actor, CloseRequest, ItemReply, Orders as _};
use tests::{Fault, ShopService, Stock, World};

use super::{id, load_close_requests, new_remote_store};

/// Counts the local copies of orders with this status.
async fn count_orders(world: &World, status: &str) -> i64 {
    let query = format!("select count(*) from orders where status = '{status}'");
    world.query_i64(&query).await
}

/// A process closes an order in the shop, and crashes before it records that. The shop closes another order itself.
#[tokio::test(flavor = "multi_thread")]
async fn an_unrecorded_close_is_recognized_by_its_idempotency_key() {
    let world = World::without_broker().await;
    let shop = ShopService::default();
    shop.add_order("ours", -1);
    shop.add_order("theirs", -1);

    let crashed_store = new_remote_store(&world, &shop);
    let requests = load_close_requests(&*crashed_store, &["ours", "theirs"]).await;
    shop.inject_fault("/orders/settle", Fault::ResponseLost, 1);
    let actor = Actor::on_timeout("worker");
    crashed_store.close(&requests[..1], &actor, None).await.unwrap_err();
    shop.change("theirs", |order| order.status = "closed".to_owned());
    assert_eq!(count_orders(&world, "pending").await, 2);

    // The order stays pending until the shop confirms who closed it.
    let next = new_remote_store(&world, &shop);
    for fault in [
        Fault::OmitOrder("ours".to_owned()),
        Fault::OverrideOutcome("later".to_owned()),
    ] {
        shop.inject_fault("/orders/settle", fault, 1);
        let loaded = next.sync(&[id("ours")], None).await.unwrap();
        assert!(
            matches!(loaded.items[&id("ours")], ItemReply::Later(_) | ItemReply::Locked(_)),
            "{loaded:?}"
        );
        assert_eq!(world.status(&id("ours")).await, "pending");
    }

    let loaded = next.sync(&[id("ours"), id("theirs")], None).await.unwrap();
    assert_eq!(loaded.items.len(), 2);
    assert_eq!(world.status(&id("ours")).await, "closed");
    assert_ne!(world.status(&id("theirs")).await, "closed");

    let log =
        "select count(*) from order_log where order_id = 'ours' and idempotency_key like 'payment-timeout:ours:%'";
    assert_eq!(world.query_i64(log).await, 1);
    let events = "select count(*) from outbox
                  where event = 'order.closed' and order_id = 'ours' or data::text like '%payment-timeout:ours:%'";
    assert_eq!(world.query_i64(events).await, 1);

    // Loading again changes nothing.
    next.sync(&[id("ours"), id("theirs")], None).await.unwrap();
    assert_eq!(world.query_i64(log).await, 1);
    assert_eq!(world.query_i64(events).await, 1);
    world.execute("delete from outbox").await;

    world.assert_audit_clean().await;
    world.close().await;
}

/// The idempotency key consists of ID and deadline, so the shop would treat a second close as a duplicate.
#[tokio::test(flavor = "multi_thread")]
async fn a_reopened_order_needs_a_new_deadline() {
    let world = World::without_broker().await;
    let shop = ShopService::default();
    shop.add_order("a", -5);
    let store = new_remote_store(&world, &shop);
    let actor = Actor::on_timeout("worker");

    let requests = load_close_requests(&*store, &["a"]).await;
    assert!(matches!(
        store.close(&requests, &actor, None).await.unwrap().items[&id("a")],
        ItemReply::Done(_)
    ));

    // Reopened with the same deadline: rejected.
    shop.change("a", |order| order.status = "pending".to_owned());
    let loaded = store.sync(&[id("a")], None).await.unwrap();
    let ItemReply::Rejected(reason) = &loaded.items[&id("a")] else {
        panic!("{loaded:?}")
    };
    assert!(reason.contains("another deadline"), "{reason}");

    // With a new deadline, it closes again.
    shop.change("a", |order| order.payment_deadline += time::Duration::seconds(1));
    let requests = load_close_requests(&*store, &["a"]).await;
    assert!(matches!(
        store.close(&requests, &actor, None).await.unwrap().items[&id("a")],
        ItemReply::Done(_)
    ));
    assert_eq!(shop.status("a"), "closed");
    assert_eq!(count_orders(&world, "closed").await, 1);

    // Another process closes the order between the load and the check of its key. That is not a reopening.
    shop.change("a", |order| {
        order.status = "pending".to_owned();
        order.payment_deadline = requests[0].deadline.instant();
    });
    shop.before_load(|orders| orders.get_mut("a").unwrap().status = "closed".to_owned(), 2);
    let raced = store.sync(&[id("a")], None).await.unwrap();
    assert!(matches!(raced.items[&id("a")], ItemReply::Changed), "{raced:?}");

    // Reopened with a new deadline, which is then moved back to that of the last close: rejected.
    let closed_on = requests[0].deadline.instant();
    shop.change("a", |order| {
        order.status = "pending".to_owned();
        order.payment_deadline = closed_on + time::Duration::seconds(1);
    });
    load_close_requests(&*store, &["a"]).await;
    shop.change("a", |order| order.payment_deadline = closed_on);
    let loaded = store.sync(&[id("a")], None).await.unwrap();
    let ItemReply::Rejected(reason) = &loaded.items[&id("a")] else {
        panic!("{loaded:?}")
    };
    assert!(reason.contains("another deadline"), "{reason}");
    world.close().await;
}

/// The store repeats its idempotency key to find out whether Overdue or the shop closed the order.
#[tokio::test(flavor = "multi_thread")]
async fn an_order_closed_by_the_shop_stays_pending_until_the_shop_confirms_that() {
    let world = World::without_broker().await;
    let shop = ShopService::default();
    shop.add_order("a", -5);
    let store = new_remote_store(&world, &shop);
    load_close_requests(&*store, &["a"]).await;
    shop.change("a", |order| order.status = "closed".to_owned());

    let load_with = async |fault| {
        shop.inject_fault("/orders/settle", fault, 1);
        let mut loaded = store.sync(&[id("a")], None).await.unwrap();
        loaded.items.remove(&id("a")).unwrap()
    };

    let locked = load_with(Fault::OverrideOutcome("locked".to_owned())).await;
    assert!(matches!(locked, ItemReply::Locked(_)));
    let rejected = load_with(Fault::OverrideOutcome("refused".to_owned())).await;
    assert!(matches!(rejected, ItemReply::Rejected(_)));
    let invalid = load_with(Fault::OverrideOutcome("twice".to_owned())).await;
    assert!(matches!(invalid, ItemReply::Locked(_)));
    let omitted = load_with(Fault::OmitOrder("a".to_owned())).await;
    assert!(matches!(omitted, ItemReply::Locked(_)));
    assert_eq!(count_orders(&world, "pending").await, 1);

    load_close_requests(&*store, &["a"]).await;
    assert_eq!(count_orders(&world, "cancelled").await, 1);
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deleted_order_is_cancelled_locally_and_closes_if_the_shop_restores_it() {
    let world = World::without_broker().await;
    let shop = ShopService::default();
    for id in ["a", "b"] {
        shop.add_order(id, -100);
    }
    let store = new_remote_store(&world, &shop);
    load_close_requests(&*store, &["a", "b"]).await;
    assert_eq!(count_orders(&world, "pending").await, 2);

    let order = shop.remove_order("a");
    assert!(matches!(
        store.sync(&[id("a"), id("b")], None).await.unwrap().items[&id("a")],
        ItemReply::Unknown
    ));
    assert_eq!(world.status(&id("a")).await, "cancelled");
    assert_eq!(world.status(&id("b")).await, "pending");

    shop.restore_order("a", order);
    let requests = load_close_requests(&*store, &["a"]).await;
    let closed = store
        .close(&requests, &Actor::on_timeout("worker"), None)
        .await
        .unwrap();
    assert!(matches!(closed.items[&id("a")], ItemReply::Done(_)), "{closed:?}");
    assert_eq!(world.status(&id("a")).await, "closed");
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_order_is_reloaded_before_a_timed_out_close_is_retried() {
    let world = World::without_broker().await;
    let shop = ShopService::default();
    shop.add_order("a", -1);
    let store = new_remote_store(&world, &shop);
    let requests = load_close_requests(&*store, &["a"]).await;

    shop.inject_fault("/orders/settle", Fault::Timeout, 1);
    let actor = Actor::on_timeout("worker");
    store.close(&requests, &actor, None).await.unwrap_err();

    // The shop changes the order, so repeating the call would close it based on stale data.
    shop.change("a", |order| order.amount_minor = 1);
    let loads = shop.calls("/orders/load");
    let settles = shop.calls("/orders/settle");

    let again = store.close(&requests, &actor, None).await.unwrap();
    assert!(matches!(again.items[&id("a")], ItemReply::Changed));
    assert_eq!(shop.calls("/orders/load"), loads + 1);
    assert_eq!(shop.calls("/orders/settle"), settles);
    assert_eq!(shop.status("a"), "pending");
    world.close().await;
}

/// The service accepts 10 orders per call, so a batch of 30 needs three calls.
#[tokio::test(flavor = "multi_thread")]
async fn successful_calls_of_a_batch_count_even_if_another_call_fails() {
    let world = World::without_broker().await;
    let shop = ShopService::default();
    shop.items_max(10);
    let names: Vec<String> = (0..30).map(|number| format!("o-{number}")).collect();
    names.iter().for_each(|id| shop.add_order(id, -1));
    let store = new_remote_store(&world, &shop);

    // One of the three loads is rate limited.
    shop.inject_fault("/orders/load", Fault::Status(429), 1);
    let ids: Vec<OrderId> = names.iter().map(|name| id(name)).collect();
    let loaded = store.sync(&ids, None).await.unwrap();
    let later = loaded
        .items
        .values()
        .filter(|item| matches!(item, ItemReply::Later(_)))
        .count();
    let done = loaded
        .items
        .values()
        .filter(|item| matches!(item, ItemReply::Done(_)))
        .count();
    assert_eq!(later, 10);
    assert_eq!(done, 20);

    // One order makes its call fail. `Slow` makes the caller split the batch until that order is isolated.
    let requests = load_close_requests(&*store, &names.iter().map(String::as_str).collect::<Vec<_>>()).await;
    shop.inject_fault("/orders/settle", Fault::Poisoned(500, "o-15".to_owned()), usize::MAX);
    let actor = Actor::on_timeout("worker");
    let failed = store.close(&requests, &actor, None).await;
    assert!(matches!(failed, Err(StoreError::Slow(_))), "{failed:?}");
    let closed = "select count(*) from orders where status = 'closed'";
    assert_eq!(shop.stock(), Stock::available(20).reserved(10));
    assert_eq!(world.query_i64(closed).await, 20, "successful closes are recorded");

    let others: Vec<CloseRequest> = requests
        .into_iter()
        .filter(|request| request.id != id("o-15"))
        .collect();
    let settled = store.close(&others, &actor, None).await.unwrap();
    assert!(
        settled.items.values().all(|item| matches!(item, ItemReply::Done(_))),
        "{settled:?}"
    );
    assert_eq!(shop.stock(), Stock::available(29).reserved(1));
    assert_eq!(world.query_i64(closed).await, 29);
    world.close().await;
}
