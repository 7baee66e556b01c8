//! `orders.sql`: the triggers that run when a shop's own SQL moves a deadline, or reopens, ends or deletes an order.
//!
//! `unreserved_orders` lists orders without reserved stock. `is_due` means that the sweep has yet to correct their
//! stock, and `was_sold` that their items were sold.

use tests::World;

use crate::rows::{arrange, assert_rows, assert_table, insert_orders, query_strings};

const ARMED: &str = "select order_id from outbox where event is null";
const AVAILABLE: &str = "select sku_id from inventory where available > 0";

/// Returns a world in which Overdue has started before, so that the triggers apply to all orders.
async fn world_in_use() -> World {
    let world = World::without_broker().await;
    arrange(&world, "insert into order_book (is_elsewhere) values (false)").await;
    world
}

/// Gives each order one piece of a SKU that has the order's ID and is sold out.
async fn insert_sold_out_items(world: &World) {
    let insert = "
        insert into inventory (sku_id, available) select id, 0 from orders;
        insert into order_items (order_id, sku_id, quantity) select id, id, 1 from orders";
    arrange(world, insert).await;
}

#[tokio::test]
async fn moving_a_deadline_reschedules_reminders_and_arms_the_order_unless_its_timeout_can_follow() {
    let world = world_in_use().await;
    insert_orders(&world, "earlier later", "pending", "1 day").await;
    insert_orders(&world, "was-due", "pending", "-1 minute").await;
    let rows = "
        insert into order_options (order_id, remind_before, next_look_at) values
            ('earlier', '{}', null),
            ('later', '{1 minute}', null)";
    arrange(&world, rows).await;

    let update =
        "update orders set payment_deadline = now() + case id when 'earlier' then interval '1 hour' else '2 days' end";
    world.execute(update).await;

    assert_rows(&world, ARMED, &["earlier", "was-due"]).await;

    let query = "select order_id from order_options where next_look_at is not null";
    assert_rows(&world, query, &["later"]).await;
    world.close().await;
}

/// A shop may overwrite a closed order with a stale copy. The idempotency key suppresses the event of its second close.
#[tokio::test]
async fn only_a_stale_copy_of_an_unpaid_order_closes_again_without_an_event() {
    let world = world_in_use().await;
    insert_orders(&world, "old-copy extended", "closed", "-1 hour").await;
    insert_orders(&world, "was-paid", "paid", "-1 hour").await;

    let reopen = "
        update orders set status = 'pending', paid_at = null, closed_at = null,
            payment_deadline = case id when 'extended' then now() + interval '1 day' else payment_deadline end";
    world.execute(reopen).await;

    assert_rows(&world, "select order_id from idempotency_keys", &["old-copy"]).await;
    assert_rows(&world, ARMED, &["extended", "old-copy", "was-paid"]).await;
    world.close().await;
}

#[tokio::test]
async fn reopening_leaves_sold_items_to_the_sweep_unless_the_session_moves_the_stock() {
    let world = world_in_use().await;
    insert_orders(&world, "by-hand by-session", "cancelled", "1 day").await;
    insert_sold_out_items(&world).await;
    let rows = "insert into unreserved_orders (order_id, was_sold) select id, true from orders";
    arrange(&world, rows).await;

    // With `overdue.writes_log`, a session declares that it logs the change and moves the stock itself.
    let statements = "
        begin;
        update orders set status = 'pending' where id = 'by-hand';
        set local overdue.writes_log = on;
        update orders set status = 'pending' where id = 'by-session';
        commit";
    world.execute(statements).await;

    assert_rows(&world, AVAILABLE, &["by-session"]).await;

    let query = "select order_id from unreserved_orders where was_sold";
    assert_rows(&world, query, &["by-hand"]).await;
    world.close().await;
}

#[tokio::test]
async fn reopening_an_order_with_settled_stock_takes_no_write_lock_on_unreserved_orders() {
    let world = world_in_use().await;
    insert_orders(&world, "settled", "cancelled", "1 day").await;

    let mut transaction = world.pool.begin().await.unwrap();
    let reopen = "set local overdue.writes_log = on; update orders set status = 'pending'";
    sqlx::raw_sql(reopen).execute(&mut *transaction).await.unwrap();
    let locks = "select mode from pg_locks where pid = pg_backend_pid() and relation = 'unreserved_orders'::regclass";
    let locks: Vec<String> = sqlx::query_scalar(locks).fetch_all(&mut *transaction).await.unwrap();

    assert_eq!(locks, ["AccessShareLock"]);

    transaction.rollback().await.unwrap();
    world.close().await;
}

/// Inserts pending orders with and without trades, with `wechat` as the default gateway.
async fn insert_orders_with_trades(world: &World) {
    let ids = "bare NO-TRADE-NO open closed-trade no-gateway untouched";
    insert_orders(world, ids, "pending", "1 day").await;
    let rows = "
        insert into gateways (name, trade_nos, is_default, default_since)
        values ('wechat', '^[a-z-]+$', true, now()), ('alipay', null, false, null);
        insert into payments (order_id, gateway, state, trade_no, ask_at)
        select *, order_id, '2999-01-01Z' from (values
            ('open', 'alipay', 'open'),
            ('closed-trade', 'alipay', 'closed'),
            ('no-gateway', 'none', 'open'),
            ('untouched', 'alipay', 'open')
        ) cases (order_id, gateway, state)";
    arrange(world, rows).await;
}

#[tokio::test]
async fn a_cancelled_or_deleted_order_is_armed_only_if_it_may_have_an_open_trade_at_a_gateway() {
    for change in ["update orders set status = 'cancelled'", "delete from orders"] {
        let world = world_in_use().await;
        insert_orders_with_trades(&world).await;

        world.execute(&format!("{change} where id <> 'untouched'")).await;

        // `bare` had no payment, and gets one at the default gateway.
        let expected = [
            ["bare", "wechat"],
            ["closed-trade", "alipay"],
            ["no-gateway", "none"],
            ["open", "alipay"],
            ["untouched", "alipay"],
        ];
        assert_table(&world, "select order_id, gateway from payments", &expected).await;
        assert_eq!(query_strings(&world, ARMED).await, ["bare", "open"], "{change}");
        world.close().await;
    }
}

#[tokio::test]
async fn open_trades_of_a_deleted_order_are_queried_immediately() {
    let world = world_in_use().await;
    insert_orders_with_trades(&world).await;

    world
        .execute("delete from orders where id in ('open', 'closed-trade')")
        .await;

    let query = "select order_id from payments where ask_at < '2999-01-01Z'";
    assert_rows(&world, query, &["open"]).await;
    world.close().await;
}

#[tokio::test]
async fn marking_an_order_as_paid_resolves_only_waiting_entries_of_its_transaction() {
    let world = world_in_use().await;
    let ids = "unplaced disputed other-transaction returning failed-refund cancelled";
    insert_orders(&world, ids, "pending", "1 day").await;

    // A shop's own table may keep a transaction for an order that is not paid.
    let rows = "
        alter table orders drop constraint orders_check2;
        insert into refunds (order_id, refund_no, transaction_id, state, gateway, trade_no,
                             amount_minor, currency, reason)
        select *, 'wechat', order_id, 1999, 'CNY', 'late' from (values
            ('unplaced', 'unplaced-1', 't-1', 'needs_person'),
            ('disputed', 'disputed-2', 't-1', 'needs_person'),
            ('other-transaction', 'unplaced-3', 't-2', 'needs_person'),
            ('returning', 'unplaced-4', 't-1', 'requested'),
            ('failed-refund', 'overdue-5', 't-1', 'needs_person'),
            ('cancelled', 'unplaced-6', 't-1', 'needs_person')
        ) cases (order_id, refund_no, transaction_id, state)";
    arrange(&world, rows).await;

    let statements = "
        update orders set status = 'paid', transaction_id = 't-1', paid_at = now() where id <> 'cancelled';
        update orders set status = 'cancelled', transaction_id = 't-1' where id = 'cancelled'";
    world.execute(statements).await;

    let query = "select order_id from refunds where state = 'succeeded'";
    assert_rows(&world, query, &["disputed", "unplaced"]).await;
    world.close().await;
}

#[tokio::test]
async fn ending_an_unreserved_order_marks_it_as_due_without_a_redundant_write() {
    let world = world_in_use().await;
    insert_orders(&world, "due waiting", "pending", "1 day").await;
    let rows = "insert into unreserved_orders (order_id, is_due) select id, id = 'due' from orders";
    arrange(&world, rows).await;

    let version = "select xmin from unreserved_orders where order_id = 'due'";
    let before = query_strings(&world, version).await;
    world.execute("update orders set status = 'cancelled'").await;

    let query = "select order_id from unreserved_orders where is_due";
    assert_rows(&world, query, &["due", "waiting"]).await;
    assert_eq!(query_strings(&world, version).await, before);
    world.close().await;
}

#[tokio::test]
async fn a_deletion_is_ignored_before_the_first_start_unless_the_order_was_logged_or_armed() {
    let world = World::without_broker().await;
    insert_orders(&world, "imported logged armed with-an-event", "pending", "1 day").await;
    let rows = "
        insert into order_log (order_id, to_status, reason, actor) values ('logged', 'pending', 'created', 'shop');
        insert into outbox (order_id, due_at, event, event_id, data)
        values ('armed', now(), null, null, null), ('with-an-event', now(), 'order.paid', 'e-1', '{}')";
    arrange(&world, rows).await;

    world.execute("delete from orders").await;

    let query = "select order_id from order_log where reason = 'deleted by hand'";
    assert_rows(&world, query, &["armed", "logged"]).await;
    world.close().await;
}

#[tokio::test]
async fn a_deleted_order_frees_its_reserved_items_and_returns_sold_ones_unless_it_is_paid() {
    let world = world_in_use().await;
    insert_orders(&world, "reserved no-pieces unreserved sold", "pending", "1 day").await;
    insert_orders(&world, "sold-and-paid", "paid", "1 day").await;
    insert_sold_out_items(&world).await;

    // A shop's own table may have lines with the quantity 0.
    let rows = "
        alter table order_items drop constraint order_items_quantity_check;
        update order_items set quantity = 0 where order_id = 'no-pieces';
        insert into unreserved_orders (order_id, was_sold) values
            ('unreserved', false),
            ('sold', true),
            ('sold-and-paid', true)";
    arrange(&world, rows).await;

    world.execute("delete from orders").await;

    assert_rows(&world, "select sku_id from freed_stock", &["reserved"]).await;
    assert_rows(&world, AVAILABLE, &["sold"]).await;
    assert_eq!(world.query_i64("select count(*) from unreserved_orders").await, 0);
    world.close().await;
}
