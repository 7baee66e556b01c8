//! A shop's own database sessions work on Overdue's tables: they use another search path, restore dumps, save stale
//! rows, mark closed orders as paid, and delete orders.

mod deleted_orders;

use std::time::Duration;

use tests::{Stock, World, eventually};

use crate::closing::publish_due;

const HOUR: Duration = Duration::from_hours(1);

/// Corrects the stock of orders whose status the shop has changed back. The sweep's leader normally runs this.
const SETTLE_REVIVED: &str = "select overdue_settle_revived(200)";

/// Functions that have no search path, because they name no table or must stay inlinable.
const FUNCTIONS_WITHOUT_SEARCH_PATH: [&str; 24] = [
    "overdue_caller",
    "overdue_deadline",
    "overdue_decide_payment",
    "overdue_entry_reason",
    "overdue_find_tables",
    "overdue_is_for_workers",
    "overdue_is_id",
    "overdue_items",
    "overdue_joint_amount",
    "overdue_missed_trades",
    "overdue_parked_in_turn",
    "overdue_payment_facts",
    "overdue_payment_past",
    "overdue_payment_rules",
    "overdue_provider",
    "overdue_query_by_sweep",
    "overdue_query_by_workers",
    "overdue_refuse_copy",
    "overdue_restores",
    "overdue_timer_changed",
    "overdue_trade_key",
    "overdue_trades_under_way",
    "overdue_transaction_key",
    "overdue_transaction_use",
];

#[tokio::test(flavor = "multi_thread")]
async fn every_function_finds_its_tables_from_a_foreign_search_path() {
    let world = World::new().await;
    let without_path = "select proname::text from pg_proc
         where proname like 'overdue\\_%'
           and not coalesce(array_to_string(proconfig, ','), '') like '%search_path=public, pg_temp%'
         order by 1";
    let found: Vec<String> = sqlx::query_scalar(without_path).fetch_all(&world.pool).await.unwrap();
    assert_eq!(found, FUNCTIONS_WITHOUT_SEARCH_PATH);

    // A function that used the caller's search path would find these tables instead.
    let decoys = "create schema shop;
                  create table shop.orders (id bigint, state text);
                  create table shop.payments (id bigint);
                  create table shop.outbox (id bigint)";
    world.execute(decoys).await;
    world.add_stock("tea", 10).await;
    let first = world.create_order("tea", HOUR).await.id;
    let second = world.create_order("tea", HOUR).await.id;
    let third = world.create_order("tea", HOUR).await.id;

    let mut connection = world.pool.acquire().await.unwrap();
    for call in [
        "set search_path = shop".to_owned(),
        format!("select public.overdue_begin_payment('{first}', 'http')"),
        format!("insert into public.payments (order_id, gateway) values ('{second}', 'http')"),
        format!("update public.payments set trade_no = 'other' where order_id = '{second}'"),
        format!("select public.overdue_arm('sms', '{first}', now() + interval '1 hour')"),
        format!("select public.overdue_cancel('sms', '{first}')"),
        format!("select public.overdue_order_id('{first}')"),
        format!(
            "update public.orders set payment_deadline = payment_deadline - interval '1 minute' where id = '{first}'"
        ),
        format!("update public.orders set status = 'paid', paid_at = now() where id = '{second}'"),
        format!("update public.orders set status = 'cancelled' where id = '{third}'"),
        format!("update public.orders set status = 'paid', paid_at = now() where id = '{third}'"),
        format!("delete from public.order_items where order_id = '{first}'"),
        format!("delete from public.orders where id = '{first}'"),
        "select public.overdue_return_freed_stock()".to_owned(),
        "select public.overdue_settle_revived(10)".to_owned(),
        "select public.overdue_first_start()".to_owned(),
        "select public.overdue_close_held(true)".to_owned(),
        "insert into public.parked (reason, routing_key, body, fingerprint, first_at, last_at)
         values ('x', 'x', '', '', now(), now())"
            .to_owned(),
        "reset search_path".to_owned(),
    ] {
        sqlx::raw_sql(sqlx::AssertSqlSafe(call.as_str()))
            .execute(&mut *connection)
            .await
            .expect(&call);
    }
    drop(connection);

    assert_eq!(world.query_i64("select count(*) from shop.outbox").await, 0);

    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_data_only_dump_can_be_restored_into_an_existing_schema() {
    let world = World::without_broker().await;
    world.add_stock("tea", 10).await;
    let paid = world.create_order("tea", HOUR).await;
    let open = world.create_order("tea", HOUR).await;
    for id in [&paid.id, &open.id] {
        world
            .execute(&format!("select overdue_begin_payment('{id}', 'http')"))
            .await;
    }
    world.pay(&paid.id, None).await.unwrap();
    world
        .execute("select overdue_arm('receipt', 'a', now() + interval '1 day')")
        .await;
    let register = "insert into gateways (name, trade_nos, is_default, default_since)
                    values ('wechat', '^[A-Za-z0-9_]{6,32}$', true, now())";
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
    let row_counts = async || {
        let mut counts = Vec::new();
        for table in tables {
            counts.push(world.query_i64(&format!("select count(*) from {table}")).await);
        }
        counts
    };
    let before = row_counts().await;

    // Dump and empty the tables. `overdue_migrations` keeps its rows, as in a freshly migrated schema.
    world.execute("create schema dump").await;
    for table in tables {
        world
            .execute(&format!("create table dump.{table} as table {table}"))
            .await;
    }
    world
        .execute("truncate inventory, gateways, orders, order_items, payments, timers, outbox")
        .await;

    // Restore the rows with the session settings that pg_dump writes at the top of every dump.
    let mut connection = world.pool.acquire().await.unwrap();
    let dump_preamble =
        "set row_security = off; set check_function_bodies = false; select set_config('search_path', '', false)";
    sqlx::raw_sql(dump_preamble).execute(&mut *connection).await.unwrap();
    for table in tables {
        let copy = format!("insert into public.{table} overriding system value select * from dump.{table}");
        sqlx::raw_sql(sqlx::AssertSqlSafe(copy))
            .execute(&mut *connection)
            .await
            .expect(table);
    }
    connection.detach();
    assert_eq!(row_counts().await, before);

    // Normal sessions are still subject to the rules.
    let late = format!("select overdue_begin_payment('{}', 'http', 'again')", paid.id);
    let error = sqlx::query(sqlx::AssertSqlSafe(late))
        .execute(&world.pool)
        .await
        .unwrap_err();
    assert!(error.to_string().contains("no payment may begin"), "{error}");

    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn saving_a_stale_row_does_not_release_stock_twice() {
    let world = World::new().await;
    world.add_stock("tea", 10).await;
    let unrelated = world.create_order("tea", HOUR).await;
    let worker = world.start_worker();
    let closed = world.overdue_order("tea").await;
    let cancelled = world.overdue_order("tea").await;
    world.cancel(&cancelled.id).await.unwrap();

    publish_due(&world, &closed.id).await;
    world.wait_for_status(&closed.id, "closed").await;
    assert_eq!(world.stock_levels("tea").await, Stock::available(9).reserved(1));
    let events = "select count(*) from outbox where event is not null";
    let events_before = world.query_i64(events).await;

    // An ORM writes back every column of rows that it loaded while the orders were pending.
    for id in [&closed.id, &cancelled.id] {
        let save = format!(
            "update orders
             set status = 'pending', closed_at = null, paid_at = null, transaction_id = null,
                 payment_deadline = payment_deadline
             where id = '{id}'"
        );
        world.execute(&save).await;
    }
    eventually("both orders are overdue", async || {
        let overdue = "select count(*) from orders where status = 'pending' and payment_deadline < now()";
        world.query_i64(overdue).await == 2
    })
    .await;

    for id in [&closed.id, &cancelled.id] {
        publish_due(&world, id).await;
        world.wait_for_status(id, "closed").await;
    }

    assert_eq!(
        world.stock_levels("tea").await,
        Stock::available(9).reserved(1),
        "only the stock of {} is reserved",
        unrelated.id
    );
    assert_eq!(world.query_i64(events).await, events_before, "no event is repeated");

    worker.stop().await;
    world.assert_audit_clean().await;
    world.close().await;
}

/// How an order stops being pending.
#[derive(Debug, Clone, Copy, PartialEq)]
enum OrderEnd {
    Cancelled,
    Closed,
    Paid,
    /// The shop updates the status and the stock with its own SQL.
    PaidByShop,
}

/// How the shop makes an order pending again.
#[derive(Debug, Clone, Copy)]
enum Reopen {
    SameDeadline,
    EarlierDeadline,
    LaterDeadline,
    ReservingStock,
}

/// An order for one of ten units of a dedicated SKU. Another order keeps a second unit reserved.
struct TestOrder<'a> {
    world: &'a World,
    id: order::OrderId,
    sku: String,
}

impl<'a> TestOrder<'a> {
    async fn create(world: &'a World, sku: String) -> Self {
        world.add_stock(&sku, 10).await;
        world.create_order(&sku, HOUR).await;
        let id = world.create_order(&sku, HOUR).await.id;

        Self { world, id, sku }
    }

    async fn update(&self, assignments: &str) {
        let update = format!("update orders set {assignments} where id = '{}'", self.id);
        self.world.execute(&update).await;
    }

    async fn finish(&self, outcome: OrderEnd) {
        let Self { world, id, sku } = self;
        match outcome {
            OrderEnd::Cancelled => world.cancel(id).await.unwrap(),
            OrderEnd::Closed => self.update("payment_deadline = now()").await,
            OrderEnd::Paid => world.pay(id, None).await.unwrap(),
            OrderEnd::PaidByShop => {
                let transaction = format!(
                    "begin;
                     update orders set status = 'paid', paid_at = now() where id = '{id}';
                     update inventory set reserved = reserved - 1 where sku_id = '{sku}';
                     commit"
                );
                world.execute(&transaction).await;
            }
        }

        let status = match outcome {
            OrderEnd::Cancelled => "cancelled",
            OrderEnd::Closed => "closed",
            OrderEnd::Paid | OrderEnd::PaidByShop => "paid",
        };
        world.wait_for_status(id, status).await;
    }

    async fn reopen(&self, reopen: Reopen) {
        let Self { world, id, sku } = self;
        match reopen {
            Reopen::SameDeadline => self.update("status = 'pending', paid_at = null").await,
            Reopen::EarlierDeadline => {
                self.update("status = 'pending', payment_deadline = payment_deadline - interval '10 min'")
                    .await;
            }
            Reopen::LaterDeadline => {
                self.update("status = 'pending', payment_deadline = payment_deadline + interval '10 min'")
                    .await;
            }
            Reopen::ReservingStock => {
                let transaction = format!(
                    "begin;
                     savepoint part;
                     update inventory set available = available - 1, reserved = reserved + 1 where sku_id = '{sku}';
                     release part;
                     update orders set status = 'pending' where id = '{id}';
                     commit"
                );
                world.execute(&transaction).await;
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_order_that_is_pending_again_moves_its_stock_once() {
    use OrderEnd::{Cancelled, Closed, Paid, PaidByShop};

    let world = World::new().await;
    let worker = world.start_worker();
    let relay = world.start_relay();
    let cases = [
        (Cancelled, Reopen::SameDeadline, Cancelled),
        (Cancelled, Reopen::SameDeadline, Paid),
        (Cancelled, Reopen::SameDeadline, Closed),
        (Cancelled, Reopen::EarlierDeadline, Cancelled),
        (Cancelled, Reopen::EarlierDeadline, Closed),
        (Cancelled, Reopen::LaterDeadline, Closed),
        (Cancelled, Reopen::LaterDeadline, Paid),
        (Cancelled, Reopen::ReservingStock, Closed),
        (Cancelled, Reopen::ReservingStock, Paid),
        (Cancelled, Reopen::SameDeadline, PaidByShop),
        (Paid, Reopen::SameDeadline, Paid),
        (Paid, Reopen::SameDeadline, Closed),
        (Paid, Reopen::SameDeadline, Cancelled),
    ];

    for (index, (first, reopen, last)) in cases.into_iter().enumerate() {
        // The sweep may correct the stock while the order is pending again, or only afterwards.
        for settle_early in [true, false] {
            if last == PaidByShop && !settle_early {
                continue;
            }

            let order = TestOrder::create(&world, format!("tea-{index}-{settle_early}")).await;
            order.finish(first).await;
            order.reopen(reopen).await;
            if settle_early {
                world.execute(SETTLE_REVIVED).await;
            }

            order
                .update("payment_deadline = payment_deadline + interval '1 hour'")
                .await;
            order.finish(last).await;
            world.execute(SETTLE_REVIVED).await;

            let expected = match last {
                Paid | PaidByShop => Stock::available(8).reserved(1),
                Cancelled | Closed => Stock::available(9).reserved(1),
            };
            assert_eq!(
                world.stock_levels(&order.sku).await,
                expected,
                "{first:?}, {reopen:?}, {last:?}, settled early: {settle_early}"
            );
        }
    }

    assert_eq!(world.query_i64("select count(*) from unreserved_orders").await, 0);

    relay.stop().await;
    worker.stop().await;
    world.assert_audit_clean().await;
    world.close().await;
}

/// A back office updates many orders in one statement, while customers keep ordering.
#[tokio::test(flavor = "multi_thread")]
async fn orders_that_are_paid_together_after_their_close_take_all_their_stock() {
    let world = World::without_broker().await;
    world.add_stock("tea", 10).await;
    for _ in 0..3 {
        let id = world.create_order("tea", HOUR).await.id;
        world.cancel(&id).await.unwrap();
    }

    // The open transaction does not lock the stock, so a new order can be created.
    let mut shop = world.pool.begin().await.unwrap();
    let paid = "update orders set status = 'paid', paid_at = now()";
    sqlx::query(paid).execute(&mut *shop).await.unwrap();
    world.create_order("tea", HOUR).await;
    shop.commit().await.unwrap();
    world.execute(SETTLE_REVIVED).await;
    assert_eq!(world.stock_levels("tea").await, Stock::available(6).reserved(1));

    // Stale copies make all three orders pending again.
    let reopen = "update orders set status = 'pending', paid_at = null where status = 'paid'";
    world.execute(&format!("{reopen}; {SETTLE_REVIVED}")).await;
    assert_eq!(world.stock_levels("tea").await, Stock::available(6).reserved(4));

    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_revived_order_takes_its_stock_again_or_is_reported() {
    let world = World::new().await;
    world.add_stock("tea", 1).await;
    let worker = world.start_worker();
    let mut closed = Vec::new();
    for _ in 0..2 {
        let order = world.overdue_order("tea").await;
        publish_due(&world, &order.id).await;
        world.wait_for_status(&order.id, "closed").await;
        closed.push(order.id);
    }

    // The shop marks both orders as paid, but there is stock for only the first.
    for id in &closed {
        world
            .execute(&format!(
                "update orders set status = 'paid', paid_at = now(), closed_at = null where id = '{id}'"
            ))
            .await;
    }
    world.execute(SETTLE_REVIVED).await;

    assert_eq!(world.stock_levels("tea").await, Stock::available(0));
    let log = "select count(*) from order_log where from_status = 'closed' and to_status = 'paid'";
    assert_eq!(world.query_i64(log).await, 2);

    let doctor = world.run_cli(&["doctor"]).await;
    let text = String::from_utf8_lossy(&doctor.stdout).into_owned();
    assert!(!text.contains(&format!("order {}:", closed[0])), "{text}");
    let finding = format!("order {}: was paid after its stock had been released", closed[1]);
    assert!(text.contains(&finding), "{text}");
    assert!(text.contains("1 x tea"), "{text}");

    worker.stop().await;
    world.assert_audit_clean().await;
    world.close().await;
}
