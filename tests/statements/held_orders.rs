//! `held_orders.sql`: orders that are already overdue when Overdue first starts are put on hold until an operator
//! closes them. Orders with a timeout or a log entry were created for Overdue, and are exempt.

use database::Purpose;
use tests::{World, read_by};

use crate::rows::{arrange, assert_rows, insert_orders};

const TIMEOUT: &str = "insert into outbox (order_id, due_at) select id, payment_deadline from orders";
const EVENT: &str = "
    insert into outbox (order_id, due_at, event, event_id, data)
    select id, now(), 'order.expiring', id, '{}' from orders";
const LOG: &str = "
    insert into order_log (order_id, to_status, reason, actor)
    select id, 'pending', 'created', 'shop' from orders";

/// State after the first start on a database with one order.
struct FirstStart {
    is_on_hold: bool,
    timeouts: i64,
}

/// Resets the database to one pending order with the rows of `inserts`, and runs the first start.
async fn run_first_start(world: &World, due_in: &str, inserts: &[&str]) -> FirstStart {
    arrange(world, "delete from orders; delete from outbox; delete from order_log").await;
    insert_orders(world, "o-1", "pending", due_in).await;
    arrange(world, &inserts.join(";")).await;

    let is_on_hold = sqlx::query_scalar("select overdue_first_start() is not null")
        .fetch_one(&world.pool)
        .await
        .unwrap();
    let timeouts = world.query_i64("select count(*) from outbox where event is null").await;
    FirstStart { is_on_hold, timeouts }
}

#[tokio::test]
async fn first_start_puts_an_imported_overdue_order_on_hold() {
    let world = World::without_broker().await;

    for inserts in [vec![], vec![EVENT]] {
        let result = run_first_start(&world, "-1 hour", &inserts).await;

        assert!(result.is_on_hold, "{inserts:?}");
        assert_eq!(result.timeouts, 0, "{inserts:?}");
    }
    world.close().await;
}

#[tokio::test]
async fn first_start_ignores_an_imported_order_that_is_not_due() {
    let world = World::without_broker().await;

    let result = run_first_start(&world, "1 hour", &[]).await;

    assert!(!result.is_on_hold);
    assert_eq!(result.timeouts, 0);
    world.close().await;
}

#[tokio::test]
async fn first_start_leaves_exactly_one_timeout_for_an_order_created_for_overdue() {
    let world = World::without_broker().await;

    for inserts in [vec![TIMEOUT], vec![LOG], vec![TIMEOUT, LOG]] {
        let result = run_first_start(&world, "-1 hour", &inserts).await;

        assert!(!result.is_on_hold, "{inserts:?}");
        assert_eq!(result.timeouts, 1, "{inserts:?}");
    }
    world.close().await;
}

#[tokio::test]
async fn the_first_start_assigns_reserved_stock_to_known_orders_and_then_to_the_newest() {
    let world = World::without_broker().await;
    insert_orders(&world, "paid-with-a-timeout", "paid", "-1 hour").await;
    arrange(&world, TIMEOUT).await;
    insert_orders(&world, "oldest-but-known", "pending", "-1 hour").await;
    arrange(&world, LOG).await;
    insert_orders(&world, "older", "pending", "-1 hour").await;
    insert_orders(&world, "newest", "pending", "-1 hour").await;
    // Four units are reserved, which covers two of the three pending orders.
    let rows = "insert into inventory values ('tea', 0, 4); insert into order_items select id, 'tea', 2 from orders";
    arrange(&world, rows).await;

    world.execute("select overdue_first_start()").await;

    assert_rows(&world, "select order_id from unreserved_orders", &["older"]).await;
    world.close().await;
}

#[tokio::test]
async fn the_first_start_does_not_scan_the_outbox_for_each_order() {
    const ORDERS: i64 = 5_000;

    let world = World::without_broker().await;
    let orders = format!(
        "insert into orders (id, amount_minor, currency, payment_deadline)
         select 'o-' || n, 1999, 'CNY', now() + interval '1 hour' from generate_series(1, {ORDERS}) n"
    );
    arrange(&world, &format!("{orders}; {TIMEOUT}; analyze orders, outbox")).await;

    // With so little memory, the timeouts do not fit into one hash table.
    let start = "set work_mem = '64kB'; select overdue_first_start()";
    let client = world.client(1, Purpose::Shop);
    let reads = read_by(&client, "outbox", world.execute(start)).await;

    assert!((ORDERS..2 * ORDERS).contains(&reads.total()), "{reads:?}");
    world.close().await;
}

#[tokio::test]
async fn closing_old_orders_without_stock_affects_only_orders_on_hold() {
    let world = World::without_broker().await;
    insert_orders(&world, "held logged logged-while-watching", "pending", "-3 hours").await;
    insert_orders(&world, "due-after-the-start", "pending", "-1 hour").await;
    insert_orders(&world, "paid", "paid", "-3 hours").await;

    let rows = "
        insert into order_book (is_elsewhere, held_before, switched_at)
        values (false, now() - interval '2 hours', now() - interval '2 hours');
        insert into order_log (order_id, to_status, reason, actor, at) values
            ('logged', 'pending', 'created', 'shop', now()),
            ('logged-while-watching', 'pending', 'created', 'shop', now() - interval '4 hours')";
    arrange(&world, rows).await;

    assert_eq!(
        world.query_i64("select overdue_close_held(with_stock => false)").await,
        2
    );

    let query = "select order_id from unreserved_orders";
    assert_rows(&world, query, &["held", "logged-while-watching"]).await;
    world.close().await;
}
