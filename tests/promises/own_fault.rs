//! One thing's fault is one thing's fault: a row, a lock, a trigger, a set-up.

use sqlx::{AssertSqlSafe, Connection, PgConnection};
use store::{Actor, CloseRequest, ItemReply};
use tests::{World, eventually};

/// A trigger of the shop that raises this, with this code, when an order of this customer's is closed.
pub(crate) fn trigger(code: &str) -> String {
    format!(
        "create function shop_rule() returns trigger language plpgsql as $$
         begin raise exception 'no goods for this one' using errcode = '{code}'; end $$;
         create trigger shop_rule before update of status on orders for each row
             when (old.amount_minor = 666) execute function shop_rule()"
    )
}

pub(crate) async fn make_bad(world: &World, order: &shop::Order) {
    let sql = "update orders set amount_minor = 666 where id = $1";
    sqlx::query(sql)
        .bind(order.id.as_str())
        .execute(&world.pool)
        .await
        .unwrap();
}

pub(crate) async fn session(world: &World, locks: &str) -> PgConnection {
    let mut session = PgConnection::connect(&world.database_url).await.unwrap();
    sqlx::raw_sql(AssertSqlSafe(format!("begin; {locks}")))
        .execute(&mut session)
        .await
        .unwrap();
    session
}

/// In one call, however many there are: to split them until each stands alone would wait for each lock by itself.
#[tokio::test(flavor = "multi_thread")]
async fn one_call_closes_what_is_free_and_names_what_is_locked() {
    let world = World::new().await;
    world.add_stock("tea", 500).await;
    world.add_stock("salt", 500).await;
    let mut orders = Vec::new();
    for sku in ["tea", "salt", "tea", "salt", "tea"] {
        orders.push(world.overdue_order(sku).await);
    }
    let session = session(
        &world,
        &format!(
            "select from inventory where sku_id = 'salt' for update; select from orders where id = '{}' for update",
            orders[4].id
        ),
    )
    .await;
    let closing = |order: &shop::Order| CloseRequest {
        id: order.id.clone(),
        deadline: order.deadline,
        revision: None,
        payments: Vec::new(),
        recheck: None,
    };
    let closings: Vec<CloseRequest> = orders.iter().map(closing).collect();
    let reply = world
        .store()
        .settle(&closings, &Actor::on_timeout("test"), None)
        .await
        .unwrap();
    let done: Vec<bool> = orders
        .iter()
        .map(|order| matches!(reply.items[&order.id], ItemReply::Done(_)))
        .collect();
    assert_eq!(done, [true, false, true, false, false], "{:?}", reply.items);
    assert!(
        orders
            .iter()
            .zip(done)
            .all(|(order, done)| done || matches!(reply.items[&order.id], ItemReply::Locked(_)))
    );
    drop(session);
    world.close().await;
}

/// A trigger that takes long holds up its own order alone.
#[tokio::test(flavor = "multi_thread")]
async fn an_order_that_takes_long_for_whatever_reason_delays_no_other() {
    let world = World::new().await;
    world.add_stock("tea", 500).await;
    world
        .execute(
            "create function slow() returns trigger language plpgsql as $$ begin perform pg_sleep(20); return new; end $$;
             create trigger slow before update of status on orders for each row when (old.amount_minor = 666) execute function slow()",
        )
        .await;
    let slow = world.overdue_order("tea").await;
    make_bad(&world, &slow).await;
    let foreign = world.amqp_client().await;
    foreign.publish_due(slow.id.as_str().as_bytes()).await;
    let mut good = Vec::new();
    for _ in 0..30 {
        good.push(world.overdue_order("tea").await);
        foreign.publish_due(good.last().unwrap().id.as_str().as_bytes()).await;
    }
    let worker = world.start_worker();
    for order in &good {
        world.wait_for_status(&order.id, "closed").await;
    }
    // Had they waited for it, it would be closed, too: a statement may take longer than the trigger does.
    assert_eq!(world.status(&slow.id).await, "pending");
    worker.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn columns_of_other_types_work_or_are_named_at_the_start() {
    let world = World::new().await;
    world.add_stock("tea", 100).await;
    world
        .execute(
            "create type order_state as enum ('pending', 'paid', 'cancelled', 'closed');
             alter table orders drop constraint orders_status_check, drop constraint orders_check, drop constraint orders_check1,
                 drop constraint orders_check2, alter column status drop default;
             drop trigger order_moved on orders; drop trigger order_ended on orders;
             drop index orders_pending_by_deadline, orders_ended_by_deadline;
             alter table orders alter column status type order_state using status::order_state,
                 alter column status set default 'pending', alter column amount_minor type integer;
             create index orders_pending_by_deadline on orders (payment_deadline, id) where status = 'pending';
             create index orders_ended_by_deadline on orders (status, payment_deadline, id) where (status = 'pending') is false;
             alter table inventory alter column available type numeric, alter column reserved type numeric;
             alter table order_items alter column quantity type numeric",
        )
        .await;
    let order = "insert into orders (id, amount_minor, currency, payment_deadline) values ('A-1', 1, 'CNY', now() - interval '1 s');
                 insert into order_items (order_id, sku_id, quantity) values ('A-1', 'tea', 1.2);
                 update inventory set available = available - 1.2, reserved = reserved + 1.2";
    world.execute(order).await;
    let process = world.start(&["run", "--only", "worker"]);
    world.amqp_client().await.publish_due(b"A-1").await;
    eventually("it closes, and every fraction comes back", async || {
        world
            .query_i64(
                "select count(*) from orders, inventory where status = 'closed' and available = 100 and reserved = 0",
            )
            .await
            == 1
    })
    .await;
    process.terminate().await;
    assert_eq!(world.run_cli(&["audit"]).await.status.code(), Some(0));

    for (change, name) in [
        (
            "alter table orders alter column payment_deadline type timestamp",
            "orders.payment_deadline is of the type timestamp",
        ),
        (
            "alter table inventory alter column available type bigint",
            "order_items.quantity is numeric and inventory.available is not",
        ),
        (
            "alter table orders rename column currency to cur",
            "orders.currency is missing",
        ),
    ] {
        world.execute(change).await;
        for arguments in [&["run", "--only", "worker"][..], &["audit"]] {
            let output = world.run_cli(arguments).await;
            let said = String::from_utf8_lossy(&output.stderr);
            assert_eq!(output.status.code(), Some(4), "{arguments:?}: {said}");
            assert!(said.contains(name), "{arguments:?}: {said}");
        }
    }
    world.close().await;
}

/// Deadlines as far back as a database can hold: they have passed.
#[tokio::test(flavor = "multi_thread")]
async fn orders_with_deadlines_at_the_edge_of_time_close() {
    let world = World::new().await;
    world.add_stock("tea", 100).await;
    world
        .execute("alter table orders drop constraint orders_payment_deadline_check")
        .await;
    let foreign = world.amqp_client().await;
    let worker = world.start_worker();
    for deadline in ["-infinity", "0001-01-01", "4712-01-01 BC", "1900-01-01", "1999-12-31"] {
        let order = world.overdue_order("tea").await;
        let sql = "update orders set payment_deadline = $2::text::timestamptz where id = $1";
        sqlx::query(sql)
            .bind(order.id.as_str())
            .bind(deadline)
            .execute(&world.pool)
            .await
            .unwrap();
        foreign.publish_due(order.id.as_str().as_bytes()).await;
        world.wait_for_status(&order.id, "closed").await;
    }
    worker.stop().await;
    world.close().await;
}
