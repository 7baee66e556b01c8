//! Closes and loads that are delayed until after the shop has reopened their order.

use std::collections::HashSet;
use std::sync::Arc;

use async_trait::async_trait;
use connector::{CloseGuard, ErrorKind};
use database::Purpose;
use order::OrderId;
use shop_orders::{RemoteStore, TableBackend};
use store::orders::{Actor, CloseRequest, ClosedOrder, ItemReply, Orders as _};
use tests::{World, eventually, remote_table};

use super::stage::Stage;
use crate::shop::{Shop, id, load, run};

/// Returns a shop with the waiting order 1, and a store that has no lock timeout.
async fn set_up() -> (Stage, RemoteStore) {
    let stage = Stage::open(World::without_broker().await).await;
    stage.place(1).await;

    let client = stage.world.client(2, Purpose::Shop);
    let tables = TableBackend::new(stage.connector(), client.clone());
    (stage, RemoteStore::new(Arc::new(tables), remote_table(client)))
}

async fn load_for_close(store: &RemoteStore) -> CloseRequest {
    let reply = store.sync(&[id("1")], None).await.unwrap().items.remove(&id("1"));
    let Some(ItemReply::Done(order)) = reply else {
        panic!("{reply:?}")
    };

    CloseRequest {
        id: id("1"),
        deadline: order.facts.deadline,
        revision: order.revision,
        payments: Vec::new(),
        recheck: None,
    }
}

async fn close(store: &RemoteStore, request: &CloseRequest) -> ItemReply<ClosedOrder> {
    let reply = store
        .close(std::slice::from_ref(request), &Actor::on_timeout("test"), None)
        .await;
    reply.unwrap().items.remove(&request.id).unwrap()
}

#[tokio::test]
async fn a_delayed_close_leaves_a_reopened_order_open() {
    let (stage, store) = set_up().await;
    let delayed = load_for_close(&store).await;
    close(&store, &delayed).await;
    assert_eq!(stage.state().await, "EXPIRED, stock 100");

    stage.set_status(1, "UNPAID").await;
    assert_eq!(
        close(&store, &delayed).await,
        ItemReply::Changed,
        "before the next load"
    );

    let current = load_for_close(&store).await;
    assert_eq!(close(&store, &delayed).await, ItemReply::Changed, "after the next load");
    assert_eq!(stage.state().await, "UNPAID, stock 100");

    assert!(matches!(close(&store, &current).await, ItemReply::Done(_)));
    stage.finish().await;
}

#[tokio::test]
async fn a_delayed_load_keeps_the_status_and_deadline_of_a_reopened_order() {
    // A load reads the first table together with the order's last deadline, and the second one after it.
    for table in ["shop_rechecks", "gateways"] {
        let (stage, store) = set_up().await;
        close(&store, &load_for_close(&store).await).await;
        let mut other = stage.begin(&format!("reset search_path; lock table {table}")).await;

        let reopen = async {
            eventually("the load waits", async || stage.world.lock_waiter_count().await == 1).await;

            // The shop reopens the order, and another load records that.
            let statements = r#"
                update "Shop"."Order" set "orderStatus" = 'UNPAID';
                set local overdue.writes_log = on;
                update orders set status = 'pending', closed_at = null, payment_deadline = now() + '30 minutes'
                returning payment_deadline::text;
                commit"#;
            run(&mut other, statements).await.remove(0)
        };
        let ids = [id("1")];
        let (loaded, deadline) = tokio::join!(store.sync(&ids, None), reopen);

        loaded.unwrap();
        let reopened = format!("orders where status = 'pending' and payment_deadline = '{deadline}'");
        assert_eq!(stage.count(&reopened).await, 1, "{table}");
        stage.finish().await;
    }
}

/// Fails with the IDs of the orders that are not locked.
struct FailingGuard<'a>(&'a Shop);

#[async_trait]
impl CloseGuard for FailingGuard<'_> {
    async fn outdated_among(&self, _: &[OrderId]) -> Result<HashSet<OrderId>, String> {
        let free = r#"select id::text from "Order" order by id for update skip locked"#;
        Err(self.0.query_strings(free).await.join(" "))
    }
}

#[tokio::test]
async fn the_guard_runs_under_the_lock_and_its_failure_closes_nothing() {
    let shop = Shop::open().await;
    let connector = shop.connector();
    let due = [(id("1"), load(&*connector, "1").await.revision)];

    let error = connector.close(&due, Some(&FailingGuard(&shop))).await.unwrap_err();

    assert_eq!(error.kind, ErrorKind::Unreachable);
    assert_eq!(error.text, "2 3");
    assert_eq!(shop.state().await, "UNPAID UNPAID UNPAID, stock 94");
    shop.finish().await;
}
