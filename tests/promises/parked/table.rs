//! Locking, batching, ordering and deduplication in the `parked` table.

use database::Purpose;
use store::parked::{IdRange, ParkRecord, ParkedFilter, ParkedState, ParkedTable, ParkedTransition};
use tests::World;

use crate::helpers::{count_rows, wait_for_lock_waiters};

/// Returns a record with `text` as its body and its only order.
fn park_record(text: &str) -> ParkRecord {
    ParkRecord {
        reason: "not_json".to_owned(),
        detail: None,
        orders: vec![text.to_owned()],
        routing_key: "now.payment".to_owned(),
        properties: serde_json::Map::new(),
        headers: serde_json::Map::new(),
        body: text.as_bytes().to_vec(),
        attempts: 0,
        history: Vec::new(),
        at: time::OffsetDateTime::now_utc(),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn messages_being_requeued_are_locked_against_other_operators() {
    let world = World::without_topology(&[]).await;
    let table = ParkedTable::new(world.client(4, Purpose::Settle));
    table
        .add(&[park_record("a"), park_record("b"), park_record("c")])
        .await
        .unwrap();
    let all = ParkedFilter::default();
    let range = IdRange::ALL;
    let mut drop_task = None;
    let mut park_task = None;

    // Alice requeues `a` and `b`. Both rows stay locked while her callback runs.
    let by_alice = table.requeue(&all, range, 2, "alice", async |rows| {
        let ids: Vec<i64> = rows.iter().map(|row| row.id).collect();

        // Bob gets only `c`.
        let by_bob = table.requeue(&all, range, 100, "bob", async |rows| {
            rows.iter().map(|row| row.id).collect()
        });
        assert_eq!(by_bob.await.unwrap().unwrap().seen, 1);

        // Carol drops `a` and `b`, and a worker parks `a` again. Both must wait.
        let carols_table = ParkedTable::new(world.client(1, Purpose::Shop));
        let ids_to_drop = ids.clone();
        drop_task = Some(tokio::spawn(async move {
            let transition = ParkedTransition {
                from: ParkedState::OnHold,
                to: ParkedState::Dropped,
            };
            carols_table.change(&ids_to_drop, transition, "carol").await
        }));
        let workers_table = table.clone();
        park_task = Some(tokio::spawn(
            async move { workers_table.add(&[park_record("a")]).await },
        ));
        wait_for_lock_waiters(&world, 2).await;

        // The broker confirms only `a`.
        vec![ids[0]]
    });
    assert_eq!(by_alice.await.unwrap().unwrap().seen, 2);

    let dropped_count = drop_task.unwrap().await.unwrap().unwrap();
    assert_eq!(dropped_count, 1, "only `b` was left to drop");
    park_task.unwrap().await.unwrap().unwrap();

    for row in [
        "parked where state = 'requeued' and changed_by = 'alice' and body = 'a'",
        "parked where state = 'requeued' and changed_by = 'bob' and body = 'c'",
        "parked where state = 'dropped' and changed_by = 'carol' and body = 'b'",
        "parked where state = 'held' and body = 'a' and times = 1",
    ] {
        assert_eq!(count_rows(&world, row).await, 1, "{row}");
    }

    let empty_range = IdRange::after(i64::MAX - 1);
    let batch = table.requeue(&all, empty_range, 1, "x", async |_| Vec::new()).await;
    assert_eq!(batch.unwrap(), None);
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn requeue_batches_are_limited_by_size() {
    let world = World::without_broker().await;
    let table = ParkedTable::new(world.client(2, Purpose::Settle));
    let large = |byte: u8| ParkRecord {
        body: vec![byte; 5 * 1024 * 1024],
        ..park_record("large")
    };
    table.add(&[large(1), large(2), large(3)]).await.unwrap();

    let mut last_id = 0;
    let mut batch_sizes = Vec::new();
    let all = ParkedFilter::default();
    while let Some(batch) = table
        .requeue(&all, IdRange::after(last_id), 100, "alice", async |rows| {
            batch_sizes.push(rows.len());
            rows.iter().map(|row| row.id).collect()
        })
        .await
        .unwrap()
    {
        last_id = batch.last;
    }

    assert_eq!(batch_sizes, [1, 1, 1], "two messages would exceed 8 MiB");
    assert_eq!(count_rows(&world, "parked where state = 'requeued'").await, 3);
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn messages_become_visible_in_id_order() {
    let world = World::without_broker().await;
    let table = ParkedTable::new(world.client(2, Purpose::Settle));

    let mut first = world.connection().await;
    let insert = "begin; insert into parked (reason, routing_key, body, fingerprint, first_at, last_at)
                  values ('not_json', '', 'first', 'x', now(), now())";
    sqlx::raw_sql(insert).execute(&mut *first).await.unwrap();

    let other = table.clone();
    let second = tokio::spawn(async move { other.add(&[park_record("second")]).await });
    wait_for_lock_waiters(&world, 1).await;
    assert!(
        table.groups_up_to(10).await.unwrap().is_empty(),
        "the second message must not be visible before the first"
    );

    sqlx::raw_sql("commit").execute(&mut *first).await.unwrap();
    drop(first);
    second.await.unwrap().unwrap();
    let group = table.groups_up_to(10).await.unwrap().remove(0);
    let second_id = world
        .query_i64("select max(id) from parked where body = 'second'")
        .await;
    assert_eq!(second_id, group.last_id);
    world.close().await;
}

async fn assert_parked_once(world: &World, orders: &[&str]) {
    for order in orders {
        let rows = format!("parked where state = 'held' and '{order}' = any (orders)");
        assert_eq!(count_rows(world, &rows).await, 1, "{order}");
    }
}

/// Several messages can name one order, for example if the shop publishes its timeout again.
#[tokio::test(flavor = "multi_thread")]
async fn an_order_is_parked_once_whichever_messages_name_it() {
    let world = World::without_broker().await;
    let table = ParkedTable::new(world.client(4, Purpose::Settle));
    let record = |reason: &str, orders: &[&str], body: &str| ParkRecord {
        reason: reason.to_owned(),
        orders: orders.iter().map(|&id| id.to_owned()).collect(),
        body: body.as_bytes().to_vec(),
        ..park_record("")
    };

    // The second message updates the row of the first, including its reason.
    let records = [
        record("payment_unknown", &["a"], "a"),
        record("payment_mismatch", &["a"], "{}"),
    ];
    table.add(&records).await.unwrap();
    assert_parked_once(&world, &["a"]).await;
    let times = "select times from parked where reason = 'payment_mismatch'";
    assert_eq!(world.query_i64(times).await, 2);

    // A message with more orders replaces the first and represents each of them.
    let records = [
        record("payment_unknown", &["a", "b"], "a, b"),
        record("payment_unknown", &["b"], "b"),
    ];
    table.add(&records).await.unwrap();
    assert_parked_once(&world, &["a", "b"]).await;

    // Two messages overlap in one order.
    let records = [
        record("payment_unknown", &["b", "d"], "b, d"),
        record("payment_unknown", &["a", "b"], "a, b"),
    ];
    table.add(&records).await.unwrap();
    assert_parked_once(&world, &["a", "b", "d"]).await;

    // Two processes park the same order concurrently.
    let first = [record("payment_unknown", &["c"], "c")];
    let second = [record("payment_unknown", &["c"], "also c")];
    tokio::try_join!(table.add(&first), table.add(&second)).unwrap();
    assert_parked_once(&world, &["c"]).await;

    // Malformed messages are kept separately, because the problem is not with the order.
    let records = [record("not_json", &["a"], "1"), record("not_json", &["a"], "2")];
    table.add(&records).await.unwrap();
    assert_eq!(
        count_rows(&world, "parked where state = 'held' and 'a' = any (orders)").await,
        3
    );
    world.close().await;
}
