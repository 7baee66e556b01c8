//! Failure isolation: a bad row, a lock or a slow trigger affects only the orders involved.

use sqlx::{AssertSqlSafe, Connection, PgConnection};
use store::orders::{Actor, CloseRequest, ItemReply};
use tests::World;

use crate::helpers::{EXIT_INCOMPATIBLE, run_failing, run_ok, wait_for_rows};

/// Returns the SQL of a trigger that raises SQLSTATE `code` when an order marked as bad changes its status.
pub(crate) fn failing_trigger_sql(code: &str) -> String {
    format!(
        "create function shop_rule() returns trigger language plpgsql as $$
         begin raise exception 'no goods for this one' using errcode = '{code}'; end $$;
         create trigger shop_rule before update of status on orders for each row
             when (old.amount_minor = 666) execute function shop_rule()"
    )
}

/// Gives the order the amount 666, on which the triggers of these tests fire.
pub(crate) async fn mark_as_bad(world: &World, order: &shop::Order) {
    let sql = "update orders set amount_minor = 666 where id = $1";
    sqlx::query(sql)
        .bind(order.id.as_str())
        .execute(&world.pool)
        .await
        .unwrap();
}

/// Runs `locks` in a transaction that stays open until the returned connection is dropped.
pub(crate) async fn session_with_locks(world: &World, locks: &str) -> PgConnection {
    let mut session = PgConnection::connect(&world.database_url).await.unwrap();
    sqlx::raw_sql(AssertSqlSafe(format!("begin; {locks}")))
        .execute(&mut session)
        .await
        .unwrap();
    session
}

/// Splitting the batch to find the locked orders would wait for each lock in turn.
#[tokio::test(flavor = "multi_thread")]
async fn one_call_closes_unlocked_orders_and_reports_locked_ones() {
    let world = World::without_broker().await;
    world.add_stock("tea", 500).await;
    world.add_stock("salt", 500).await;
    let first_free = world.overdue_order("tea").await;
    let first_salt = world.overdue_order("salt").await;
    let second_free = world.overdue_order("tea").await;
    let second_salt = world.overdue_order("salt").await;
    let locked = world.overdue_order("tea").await;

    let locks = format!(
        "select from inventory where sku_id = 'salt' for update; select from orders where id = '{}' for update",
        locked.id
    );
    let lock_holder = session_with_locks(&world, &locks).await;

    let requests = [&first_free, &first_salt, &second_free, &second_salt, &locked].map(|order| CloseRequest {
        id: order.id.clone(),
        deadline: order.deadline,
        revision: None,
        payments: Vec::new(),
        recheck: None,
    });
    let actor = Actor::on_timeout("test");
    let replies = world.store().close(&requests, &actor, None).await.unwrap().items;

    for order in [&first_free, &second_free] {
        assert!(matches!(replies[&order.id], ItemReply::Done(_)), "{replies:?}");
    }
    for order in [&first_salt, &second_salt, &locked] {
        assert!(matches!(replies[&order.id], ItemReply::Locked(_)), "{replies:?}");
    }

    drop(lock_holder);
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_slow_trigger_on_one_order_does_not_delay_others() {
    let world = World::new().await;
    world.add_stock("tea", 500).await;
    world
        .execute(
            "create function slow() returns trigger language plpgsql as $$
             begin perform pg_sleep(20); return new; end $$;
             create trigger slow before update of status on orders for each row
                 when (old.amount_minor = 666) execute function slow()",
        )
        .await;

    let slow = world.overdue_order("tea").await;
    mark_as_bad(&world, &slow).await;
    let amqp = world.amqp_client().await;
    amqp.publish_due(slow.id.as_str().as_bytes()).await;

    let mut good = Vec::new();
    for _ in 0..30 {
        let order = world.overdue_order("tea").await;
        amqp.publish_due(order.id.as_str().as_bytes()).await;
        good.push(order);
    }

    let worker = world.start_worker();
    for order in &good {
        world.wait_for_status(&order.id, "closed").await;
    }

    // The statement timeout exceeds the trigger's sleep, so this order would be closed if the others had waited for it.
    assert_eq!(world.status(&slow.id).await, "pending");

    worker.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn compatible_column_types_work_and_incompatible_ones_are_reported_at_startup() {
    let world = World::new().await;
    world.add_stock("tea", 100).await;

    // An enum status, an integer amount and fractional quantities are all compatible.
    world
        .execute(
            "create type order_state as enum ('pending', 'paid', 'cancelled', 'closed');
             alter table orders drop constraint orders_status_check, drop constraint orders_check,
                 drop constraint orders_check1, drop constraint orders_check2, alter column status drop default;
             drop trigger order_moved on orders; drop trigger order_ended on orders;
             drop index orders_pending_by_deadline, orders_ended_by_deadline;
             alter table orders alter column status type order_state using status::order_state,
                 alter column status set default 'pending', alter column amount_minor type integer;
             create index orders_pending_by_deadline on orders (payment_deadline, id) where status = 'pending';
             create index orders_ended_by_deadline on orders (status, payment_deadline, id)
                 where (status = 'pending') is false;
             alter table inventory alter column available type numeric, alter column reserved type numeric;
             alter table order_items alter column quantity type numeric",
        )
        .await;

    let order = "insert into orders (id, amount_minor, currency, payment_deadline)
                     values ('A-1', 1, 'CNY', now() - interval '1 s');
                 insert into order_items (order_id, sku_id, quantity) values ('A-1', 'tea', 1.2);
                 update inventory set available = available - 1.2, reserved = reserved + 1.2";
    world.execute(order).await;

    let process = world.start(&["run", "--only", "worker"]);
    world.amqp_client().await.publish_due(b"A-1").await;
    let closed_and_restocked = "orders, inventory where status = 'closed' and available = 100 and reserved = 0";
    wait_for_rows(&world, closed_and_restocked, 1).await;
    process.terminate().await;
    run_ok(&world, &["audit"]).await;

    assert_incompatible_columns_are_reported(&world).await;
    world.close().await;
}

async fn assert_incompatible_columns_are_reported(world: &World) {
    for (change, expected) in [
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
            let error = run_failing(world, arguments, EXIT_INCOMPATIBLE).await;
            assert!(error.contains(expected), "{arguments:?}: {error}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn orders_with_deadlines_in_the_distant_past_close() {
    let world = World::new().await;
    world.add_stock("tea", 100).await;
    world
        .execute("alter table orders drop constraint orders_payment_deadline_check")
        .await;
    let amqp = world.amqp_client().await;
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

        amqp.publish_due(order.id.as_str().as_bytes()).await;
        world.wait_for_status(&order.id, "closed").await;
    }

    worker.stop().await;
    world.close().await;
}
