//! What a shop's own sessions do to the tables: they name them from another search path, restore a dump, save old rows, mark closed orders as
//! paid, and delete orders.

use std::time::Duration;

use order::OrderId;
use tests::{Stock, World, eventually};

const HOUR: Duration = Duration::from_secs(3600);

/// Functions that have no search path, because they name no table or must stay inlinable.
const PURE: [&str; 14] = [
    "overdue_caller",
    "overdue_decide_payment",
    "overdue_find_tables",
    "overdue_is_id",
    "overdue_items",
    "overdue_joint_amount",
    "overdue_parked_in_turn",
    "overdue_payment_rules",
    "overdue_refuse_copy",
    "overdue_restores",
    "overdue_timer_changed",
    "overdue_trades_under_way",
    "overdue_transaction_key",
    "overdue_transaction_use",
];

#[tokio::test(flavor = "multi_thread")]
async fn every_function_finds_its_tables_from_a_foreign_search_path() {
    let world = World::new().await;
    let without_path = "select proname::text from pg_proc
         where proname like 'overdue\\_%' and not coalesce(array_to_string(proconfig, ','), '') like '%search_path=public, pg_temp%'
         order by 1";
    let found: Vec<String> = sqlx::query_scalar(without_path).fetch_all(&world.pool).await.unwrap();
    assert_eq!(found, PURE);
    // A trap for what would be looked up by the caller's path.
    world.execute("create schema shop; create table shop.orders (id bigint, state text); create table shop.payments (id bigint); create table shop.outbox (id bigint)").await;
    world.add_stock("tea", 10).await;
    let orders: Vec<String> = [
        world.create_order("tea", HOUR).await,
        world.create_order("tea", HOUR).await,
        world.create_order("tea", HOUR).await,
    ]
    .into_iter()
    .map(|order| order.id.to_string())
    .collect();
    let [first, second, third] = [&orders[0], &orders[1], &orders[2]];
    let mut connection = world.pool.acquire().await.unwrap();
    for call in [
        "set search_path = shop".to_owned(),
        format!("select public.overdue_begin_payment('{first}', 'http')"),
        format!("insert into public.payments (order_id, gateway) values ('{second}', 'http')"),
        format!("update public.payments set trade_no = 'other' where order_id = '{second}'"),
        format!("select public.overdue_arm('sms', '{first}', now() + interval '1 hour')"),
        format!("select public.overdue_cancel('sms', '{first}')"),
        format!("select public.overdue_order_id('{first}')"),
        format!("update public.orders set payment_deadline = payment_deadline - interval '1 minute' where id = '{first}'"),
        format!("update public.orders set status = 'paid', paid_at = now() where id = '{second}'"),
        format!("update public.orders set status = 'cancelled' where id = '{third}'"),
        format!("update public.orders set status = 'paid', paid_at = now() where id = '{third}'"),
        format!("delete from public.order_items where order_id = '{first}'"),
        format!("delete from public.orders where id = '{first}'"),
        "select public.overdue_return_freed_stock()".to_owned(),
        "select public.overdue_settle_revived(10)".to_owned(),
        "select public.overdue_first_start()".to_owned(),
        "select public.overdue_close_held(true)".to_owned(),
        "insert into public.parked (reason, routing_key, body, fingerprint, first_at, last_at) values ('x', 'x', '', '', now(), now())".to_owned(),
        "reset search_path".to_owned(),
    ] {
        sqlx::raw_sql(sqlx::AssertSqlSafe(call.as_str())).execute(&mut *connection).await.expect(&call);
    }
    drop(connection);
    assert_eq!(world.query_i64("select count(*) from shop.outbox").await, 0);
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn data_alone_is_restored_into_a_schema_that_is_there() {
    let world = World::new().await;
    world.add_stock("tea", 10).await;
    let register = "insert into gateways (name, trade_nos, is_default, default_since) values ('wechat', '^[A-Za-z0-9_]{6,32}$', true, now())";
    let [paid, open] = [
        world.create_order("tea", HOUR).await,
        world.create_order("tea", HOUR).await,
    ];
    for id in [&paid.id, &open.id] {
        world
            .execute(&format!("select overdue_begin_payment('{id}', 'http')"))
            .await;
    }
    world.pay(&paid.id, None).await.unwrap();
    world
        .execute("select overdue_arm('receipt', 'a', now() + interval '1 day')")
        .await;
    world.execute(register).await;
    let tables = [
        "inventory",
        "gateways",
        "orders",
        "order_items",
        "payments",
        "timers",
        "outbox",
        "overdue_migrations",
    ];
    let count = async || {
        let mut counts = Vec::new();
        for table in tables {
            counts.push(world.query_i64(&format!("select count(*) from {table}")).await);
        }
        counts
    };
    let before = count().await;
    world.execute("create schema dump").await;
    for table in tables {
        world
            .execute(&format!("create table dump.{table} as table {table}"))
            .await;
    }
    world
        .execute("truncate inventory, gateways, orders, order_items, payments, timers, outbox")
        .await;
    // As pg_dump begins every dump. The migrations are those of the schema that is there.
    let mut connection = world.pool.acquire().await.unwrap();
    let restores =
        "set row_security = off; set check_function_bodies = false; select set_config('search_path', '', false)";
    sqlx::raw_sql(restores).execute(&mut *connection).await.unwrap();
    for table in tables {
        let copy = format!("insert into public.{table} overriding system value select * from dump.{table}");
        sqlx::raw_sql(sqlx::AssertSqlSafe(copy))
            .execute(&mut *connection)
            .await
            .expect(table);
    }
    connection.detach();
    assert_eq!(count().await, before);
    // Afterwards the rules hold again.
    let late = format!("select overdue_begin_payment('{}', 'http', 'again')", paid.id);
    let refused = sqlx::query(sqlx::AssertSqlSafe(late))
        .execute(&world.pool)
        .await
        .unwrap_err();
    assert!(refused.to_string().contains("no payment may begin"), "{refused}");
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_old_row_that_is_saved_whole_returns_no_stock_twice() {
    let world = World::new().await;
    world.add_stock("tea", 10).await;
    let others = world.create_order("tea", HOUR).await;
    let worker = world.start_worker();
    let closed = world.overdue_order("tea").await;
    let cancelled = world.create_order("tea", Duration::from_secs(3)).await;
    world.cancel(&cancelled.id).await.unwrap();
    world
        .amqp_client()
        .await
        .publish_due(closed.id.as_str().as_bytes())
        .await;
    world.wait_for_status(&closed.id, "closed").await;
    assert_eq!(world.stock_levels("tea").await, Stock::available(9).reserved(1));
    let events = "select count(*) from outbox where event is not null";
    let announced = world.query_i64(events).await;
    for id in [&closed.id, &cancelled.id] {
        let save = format!(
            "update orders set status = 'pending', closed_at = null, paid_at = null, transaction_id = null, payment_deadline = payment_deadline where id = '{id}'"
        );
        world.execute(&save).await;
    }
    eventually("the deadline of the other has passed", async || {
        world
            .query_i64("select count(*) from orders where status = 'pending' and payment_deadline < now()")
            .await
            == 2
    })
    .await;
    for id in [&closed.id, &cancelled.id] {
        world.amqp_client().await.publish_due(id.as_str().as_bytes()).await;
        world.wait_for_status(id, "closed").await;
    }
    assert_eq!(
        world.stock_levels("tea").await,
        Stock::available(9).reserved(1),
        "that of {} alone is reserved",
        others.id
    );
    assert_eq!(world.query_i64(events).await, announced, "nobody is told twice");
    worker.stop().await;
    world.assert_audit_clean().await;
    world.close().await;
}

/// Whatever becomes of an order that is pending again, its stock moves once.
#[tokio::test(flavor = "multi_thread")]
async fn an_order_that_is_pending_again_moves_its_stock_once() {
    const SAVED: &str = "update orders set status = 'pending', paid_at = null where id = 'ID'";
    const OLDER: &str =
        "update orders set status = 'pending', payment_deadline = payment_deadline - interval '10 min' where id = 'ID'";
    const NEWER: &str =
        "update orders set status = 'pending', payment_deadline = payment_deadline + interval '10 min' where id = 'ID'";
    const WITH_STOCK: &str = "begin; savepoint part; update inventory set available = available - 1, reserved = reserved + 1 where sku_id = 'SKU';
         release part; update orders set status = 'pending' where id = 'ID'; commit";
    const LATER: &str = "update orders set payment_deadline = payment_deadline + interval '1 hour' where id = 'ID'";
    const NOW: &str = "update orders set payment_deadline = now() where id = 'ID'";
    const SETTLE: &str = "select overdue_settle_revived(200)";
    // The shop ends the order itself.
    const OWN_PAY: &str = "begin; update orders set status = 'paid', paid_at = now() where id = 'ID'; update inventory set reserved = reserved - 1 where sku_id = 'SKU'; commit";
    let world = World::new().await;
    let worker = world.start_worker();
    let relay = world.start_relay();
    // How it ended first, what the shop writes, how it ends then, and what is available in the end; another order has one piece reserved.
    let cases = [
        ("cancelled", SAVED, "cancelled", 9),
        ("cancelled", SAVED, "paid", 8),
        ("cancelled", SAVED, "closed", 9),
        ("cancelled", OLDER, "cancelled", 9),
        ("cancelled", OLDER, "closed", 9),
        ("cancelled", NEWER, "closed", 9),
        ("cancelled", NEWER, "paid", 8),
        ("cancelled", WITH_STOCK, "closed", 9),
        ("cancelled", WITH_STOCK, "paid", 8),
        ("cancelled", SAVED, OWN_PAY, 8),
        ("paid", SAVED, "paid", 8),
        ("paid", SAVED, "closed", 9),
        ("paid", SAVED, "cancelled", 9),
    ];
    // The sweep's leader settles what is noted before the order ends again, or after.
    for (at, ((first, written, then, available), is_settled)) in cases
        .into_iter()
        .flat_map(|case| [(case, true), (case, false)])
        .enumerate()
    {
        if then == OWN_PAY && !is_settled {
            continue;
        }
        let sku = format!("tea-{at}");
        world.add_stock(&sku, 10).await;
        world.create_order(&sku, HOUR).await;
        let id = world.create_order(&sku, HOUR).await.id;
        let run = async |statement: &str| {
            world
                .execute(&statement.replace("ID", id.as_str()).replace("SKU", &sku))
                .await
        };
        let end = async |how: &str| match how {
            "cancelled" => world.cancel(&id).await.unwrap(),
            "paid" => world.pay(&id, None).await.unwrap(),
            "closed" => run(NOW).await,
            own => run(own).await,
        };
        end(first).await;
        run(written).await;
        if is_settled {
            run(SETTLE).await;
        }
        run(LATER).await;
        end(then).await;
        world
            .wait_for_status(&id, if then == OWN_PAY { "paid" } else { then })
            .await;
        run(SETTLE).await;
        assert_eq!(
            world.stock_levels(&sku).await,
            Stock::available(available).reserved(1),
            "{first}, {written}, {then}, settled: {is_settled}"
        );
    }
    assert_eq!(world.query_i64("select count(*) from unreserved_orders").await, 0);
    relay.stop().await;
    worker.stop().await;
    world.assert_audit_clean().await;
    world.close().await;
}

/// A back office changes many at once, while customers order.
#[tokio::test(flavor = "multi_thread")]
async fn orders_that_are_paid_together_after_their_close_take_all_their_stock() {
    let world = World::new().await;
    world.add_stock("tea", 10).await;
    for _ in 0..3 {
        let id = world.create_order("tea", HOUR).await.id;
        world.cancel(&id).await.unwrap();
    }
    // No stock is locked until the transaction ends.
    let mut shop = world.pool.begin().await.unwrap();
    let paid = "update orders set status = 'paid', paid_at = now()";
    sqlx::query(paid).execute(&mut *shop).await.unwrap();
    world.create_order("tea", HOUR).await;
    shop.commit().await.unwrap();
    world.execute("select overdue_settle_revived(200)").await;
    assert_eq!(world.stock_levels("tea").await, Stock::available(6).reserved(1));
    // Old copies of all of them.
    world.execute("update orders set status = 'pending', paid_at = null where status = 'paid'; select overdue_settle_revived(200)").await;
    assert_eq!(world.stock_levels("tea").await, Stock::available(6).reserved(4));
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_order_that_is_paid_after_its_close_takes_its_stock_again_or_is_named() {
    let world = World::new().await;
    world.add_stock("tea", 1).await;
    let worker = world.start_worker();
    let mut closed = Vec::new();
    for _ in 0..2 {
        let order = world.overdue_order("tea").await;
        world
            .amqp_client()
            .await
            .publish_due(order.id.as_str().as_bytes())
            .await;
        world.wait_for_status(&order.id, "closed").await;
        closed.push(order.id);
    }
    for id in &closed {
        world
            .execute(&format!(
                "update orders set status = 'paid', paid_at = now(), closed_at = null where id = '{id}'"
            ))
            .await;
    }
    world.execute("select overdue_settle_revived(200)").await;
    assert_eq!(world.stock_levels("tea").await, Stock::available(0));
    let log = "select count(*) from order_log where from_status = 'closed' and to_status = 'paid'";
    assert_eq!(world.query_i64(log).await, 2);
    let doctor = world.run_cli(&["doctor"]).await;
    let text = String::from_utf8_lossy(&doctor.stdout).into_owned();
    assert!(!text.contains(&format!("order {}:", closed[0])), "{text}");
    assert!(
        text.contains(&format!(
            "order {}: was paid after its stock had been released",
            closed[1]
        )) && text.contains("1 x tea"),
        "{text}"
    );
    worker.stop().await;
    world.assert_audit_clean().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_stock_of_deleted_orders_comes_back_once_and_nobody_is_called() {
    let world = World::new().await;
    world.add_stock("tea", 10).await;
    let mut orders: Vec<OrderId> = Vec::new();
    for _ in 0..5 {
        orders.push(world.create_order("tea", HOUR).await.id);
    }
    world
        .execute(&format!("delete from orders where id = '{}'", orders[0]))
        .await;
    world
        .execute(&format!(
            "delete from order_items where order_id = '{0}'; delete from orders where id = '{0}'",
            orders[1]
        ))
        .await;
    // This shop gives the stock back itself.
    world
        .execute(&format!(
            "delete from orders where id = '{}'; update inventory set available = available + 1, reserved = reserved - 1",
            orders[2]
        ))
        .await;
    world
        .execute("select overdue_return_freed_stock(); select overdue_return_freed_stock()")
        .await;
    assert_eq!(world.stock_levels("tea").await, Stock::available(8).reserved(2));
    let worker = world.start_worker();
    let foreign = world.amqp_client().await;
    for id in &orders[..3] {
        foreign.publish_due(id.as_str().as_bytes()).await;
    }
    // One that never was, behind them.
    foreign.publish_due(b"unheard-of").await;
    assert_eq!(foreign.take_parked(1).await[0].body, b"unheard-of");
    foreign.wait_for_message_count("overdue.v1.due.payment", 0).await;
    foreign.wait_for_message_count("overdue.v1.parked", 0).await;
    worker.stop().await;
    world.assert_audit_clean().await;
    world.close().await;
}

/// The shop also reserves stock for carts, of which Overdue does not know.
#[tokio::test(flavor = "multi_thread")]
async fn stock_comes_back_once_whoever_returns_it_and_carts_keep_theirs() {
    let world = World::new().await;
    world.add_stock("tea", 100).await;
    world.add_stock("cup", 100).await;
    let mut orders: Vec<OrderId> = Vec::new();
    for _ in 0..8 {
        orders.push(world.create_order_with_items(&[("tea", 3), ("cup", 1)], HOUR).await.id);
    }
    world
        .execute("update inventory set available = available - 10, reserved = reserved + 10")
        .await;
    let returned = "update inventory set available = available + 3, reserved = reserved - 3 where sku_id = 'tea'";
    // Each transaction, and how many pieces of tea and cups are reserved less after it, whoever returned them.
    let cases = [
        (format!("{returned}; delete from orders where id = 'ORDER'"), (3, 1)),
        (format!("delete from order_items where order_id = 'ORDER'; delete from orders where id = 'ORDER'; {returned}"), (3, 1)),
        (format!("delete from order_items where order_id = 'ORDER' and sku_id = 'tea'; {returned}"), (3, 0)),
        ("delete from order_items where order_id = 'ORDER' and sku_id = 'tea'".to_owned(), (3, 0)),
        ("delete from orders where id = 'ORDER'".to_owned(), (3, 1)),
        // The same stock is reserved for another order in the same transaction.
        (
            "delete from orders where id = 'ORDER';
             insert into orders (id, amount_minor, currency, payment_deadline) values ('new', 1, 'CNY', now() + interval '1 hour');
             insert into order_items values ('new', 'tea', 2);
             update inventory set available = available - 2, reserved = reserved + 2 where sku_id = 'tea'"
                .to_owned(),
            (1, 1),
        ),
        // A program saves the order with all its items again, first unchanged and then with less.
        (
            "delete from order_items where order_id = 'ORDER'; insert into order_items values ('ORDER', 'tea', 3), ('ORDER', 'cup', 1)"
                .to_owned(),
            (0, 0),
        ),
        (
            "delete from order_items where order_id = 'ORDER'; insert into order_items values ('ORDER', 'tea', 1), ('ORDER', 'cup', 1)"
                .to_owned(),
            (2, 0),
        ),
    ];
    let (mut tea, mut cups) = (34, 18);
    for ((transaction, (less_tea, fewer_cups)), order) in cases.iter().zip(&orders) {
        assert_eq!(
            (world.stock_levels("tea").await, world.stock_levels("cup").await),
            (
                Stock::available(100 - tea).reserved(tea),
                Stock::available(100 - cups).reserved(cups)
            )
        );
        world.execute(&transaction.replace("ORDER", order.as_str())).await;
        world
            .execute("select overdue_return_freed_stock(); select overdue_return_freed_stock()")
            .await;
        (tea, cups) = (tea - less_tea, cups - fewer_cups);
        let shelves = (world.stock_levels("tea").await, world.stock_levels("cup").await);
        assert_eq!(
            shelves,
            (
                Stock::available(100 - tea).reserved(tea),
                Stock::available(100 - cups).reserved(cups)
            ),
            "{transaction}"
        );
    }
    world.close().await;
}
