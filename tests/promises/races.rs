//! Concurrent changes to one order. Each test forces its interleaving by holding row locks in the database.

use sqlx::{AssertSqlSafe, Connection};
use store::orders::{Actor, CloseRequest, ItemReply};
use tests::{Stock, World, eventually};
use worker::{Gateways, PipelineSettings};

const LOGGED_CLOSES: &str = "select count(*) from order_log where to_status = 'closed'";

#[tokio::test(flavor = "multi_thread")]
async fn a_payment_between_load_and_close_wins() {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    let order = world.overdue_order("tea").await;

    // The uncommitted payment locks the row: the worker loads the order as pending, and its close must wait.
    let mut shop = sqlx::PgConnection::connect(&world.database_url).await.unwrap();
    let mut payment = shop.begin().await.unwrap();
    let pay = "update orders set status = 'paid', paid_at = clock_timestamp() where id = $1 and status = 'pending'";
    sqlx::query(pay)
        .bind(order.id.as_str())
        .execute(&mut *payment)
        .await
        .unwrap();

    let worker = world.start_patient_worker(Gateways::none()).await;
    let amqp = world.amqp_client().await;
    amqp.publish_due(order.id.as_str().as_bytes()).await;
    eventually("closing waits for the payment", async || {
        world.lock_waiter_count().await == 1
    })
    .await;

    sqlx::query("update inventory set reserved = reserved - 1 where sku_id = 'tea'")
        .execute(&mut *payment)
        .await
        .unwrap();
    payment.commit().await.unwrap();

    eventually("the worker has processed the message", async || {
        worker.counters().messages == 1
    })
    .await;
    assert_eq!(world.status(&order.id).await, "paid");
    assert_eq!(worker.counters().unchanged, 1);
    assert_eq!(worker.counters().closed, 0);
    assert_eq!(
        world.stock_levels("tea").await,
        Stock::available(4),
        "sold, not released"
    );
    assert_eq!(world.query_i64(LOGGED_CLOSES).await, 0);

    worker.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_extension_between_load_and_close_wins() {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    let order = world.overdue_order("tea").await;

    let mut shop = sqlx::PgConnection::connect(&world.database_url).await.unwrap();
    let mut extension = shop.begin().await.unwrap();
    let extend = "update orders set payment_deadline = clock_timestamp() + interval '61 minutes' where id = $1";
    sqlx::query(extend)
        .bind(order.id.as_str())
        .execute(&mut *extension)
        .await
        .unwrap();

    let worker = world.start_patient_worker(Gateways::none()).await;
    let amqp = world.amqp_client().await;
    amqp.publish_due(order.id.as_str().as_bytes()).await;
    eventually("closing waits for the extension", async || {
        world.lock_waiter_count().await == 1
    })
    .await;
    extension.commit().await.unwrap();

    eventually("the timeout is rescheduled", async || worker.counters().waiting == 1).await;
    assert_eq!(world.status(&order.id).await, "pending");
    assert_eq!(world.stock_levels("tea").await, Stock::available(4).reserved(1));
    amqp.wait_for_message_count("overdue.v1.delay.1h", 1).await;

    worker.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn two_workers_close_the_same_order_once() {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    let order = world.overdue_order("tea").await;
    let lock_holder = world.lock_order(&order.id).await;

    // With a prefetch of one, each worker receives one of the two messages.
    let settings = PipelineSettings {
        pipelines: 1,
        prefetch_messages: 1,
        ..PipelineSettings::default()
    };
    let workers = [
        world.start_worker_with_store(world.patient_store().await, Gateways::none(), settings.clone()),
        world.start_worker_with_store(world.patient_store().await, Gateways::none(), settings),
    ];

    let amqp = world.amqp_client().await;
    amqp.publish_due(order.id.as_str().as_bytes()).await;
    amqp.publish_due(order.id.as_str().as_bytes()).await;
    eventually("both workers wait to close the order", async || {
        world.lock_waiter_count().await == 2
    })
    .await;
    lock_holder.commit().await.unwrap();

    eventually("both workers have finished", async || {
        let [first, second] = workers.each_ref().map(|worker| worker.counters());
        first.closed + first.unchanged + second.closed + second.unchanged == 2
    })
    .await;

    let closed: u64 = workers.iter().map(|worker| worker.counters().closed).sum();
    assert_eq!(closed, 1, "one wins, the other finds it closed");
    assert_eq!(world.stock_levels("tea").await, Stock::available(5));
    assert_eq!(world.query_i64(LOGGED_CLOSES).await, 1);
    world.assert_audit_clean().await;

    for worker in workers {
        worker.stop().await;
    }
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_close_releases_the_current_items_if_they_changed_after_the_load() {
    let world = World::new().await;
    world.add_stock("tea", 10).await;
    let order = world.overdue_order("tea").await;

    let mut change = world.lock_order(&order.id).await;
    let worker = world.start_patient_worker(Gateways::none()).await;
    let amqp = world.amqp_client().await;
    amqp.publish_due(order.id.as_str().as_bytes()).await;
    eventually("closing waits for the change", async || {
        world.lock_waiter_count().await == 1
    })
    .await;

    for statement in [
        "update order_items set quantity = 3",
        "update inventory set available = available - 2, reserved = reserved + 2",
    ] {
        sqlx::query(statement).execute(&mut *change).await.unwrap();
    }
    change.commit().await.unwrap();

    world.wait_for_status(&order.id, "closed").await;
    assert_eq!(
        world.stock_levels("tea").await,
        Stock::available(10),
        "all three units are released"
    );

    world.assert_audit_clean().await;
    worker.stop().await;
    world.close().await;
}

/// To avoid deadlocks, a transaction that waits for a row must not have locked a row with a greater key.
/// The test locks the first row, and checks that the last one stays free while the store waits.
#[tokio::test(flavor = "multi_thread")]
async fn rows_are_locked_in_the_order_of_their_keys() {
    let world = World::without_broker().await;
    for sku in ["a", "z"] {
        world.add_stock(sku, 5).await;
    }

    for (table, key) in [("orders", "id"), ("inventory", "sku_id")] {
        let orders = [world.overdue_order("z").await, world.overdue_order("a").await];
        let [first, last] = match table {
            "orders" => [orders[0].id.to_string(), orders[1].id.to_string()],
            _ => ["a".to_owned(), "z".to_owned()],
        };

        let lock = format!("select 1 from {table} where {key} = $1 for update nowait");
        let mut lock_holder = sqlx::PgConnection::connect(&world.database_url).await.unwrap();
        let mut transaction = lock_holder.begin().await.unwrap();
        sqlx::query(AssertSqlSafe(lock.as_str()))
            .bind(&first)
            .execute(&mut *transaction)
            .await
            .unwrap();

        // Request the closes in descending order of ID.
        let requests: Vec<_> = orders
            .iter()
            .rev()
            .map(|order| CloseRequest {
                id: order.id.clone(),
                deadline: order.deadline,
                revision: None,
                payments: Vec::new(),
                recheck: None,
            })
            .collect();

        let store = world.patient_store().await;
        let actor = Actor::on_timeout("test");
        let settling = tokio::spawn(async move { store.close(&requests, &actor, None).await.unwrap().items });
        eventually("the store waits for the first row", async || {
            world.lock_waiter_count().await == 1
        })
        .await;

        sqlx::query(AssertSqlSafe(lock.as_str()))
            .bind(&last)
            .execute(&world.pool)
            .await
            .expect("the last row is not locked");

        transaction.commit().await.unwrap();
        let settled = settling.await.unwrap();
        assert!(
            settled.len() == 2 && settled.values().all(|item| matches!(item, ItemReply::Done(_))),
            "{settled:?}"
        );
    }

    world.assert_audit_clean().await;
    world.close().await;
}
