//! Overdue works on a shop's own tables, with their own column types, through the views of
//! `docs/reference/own-tables.md`.

mod documented_sql;

use order::OrderId;
use sqlx::postgres::PgDatabaseError;
use tests::World;

use crate::schema::explain_statement;

const CREATE_ORDERS_VIEW: &str = "create view orders as
    select no::text as id, state as status, cents as amount_minor, currency,
        pay_until at time zone 'UTC' as payment_deadline, created_at, paid_at, closed_at, transaction_id
    from shop.orders";

/// Creates a world whose orders and stock are views of the shop's tables. `id_type` is the SQL type of order numbers.
pub(crate) async fn world_with_shop_tables(id_type: &str) -> World {
    let world = World::new().await;
    let tables = format!(
        "drop table order_items, orders, inventory cascade;
         create schema shop;
         create type shop.state as enum ('pending', 'paid', 'cancelled', 'closed');
         create table shop.orders (
             no {id_type} primary key, state shop.state not null default 'pending', cents integer not null,
             currency varchar(3) not null default 'CNY', pay_until timestamp not null,
             created_at timestamptz default now(), paid_at timestamptz, closed_at timestamptz,
             transaction_id varchar(64));
         create table shop.items (order_no {id_type} not null, sku varchar(40) not null, quantity integer not null);
         create table shop.stock (sku varchar(40) primary key, available integer not null, reserved integer not null);

         {CREATE_ORDERS_VIEW};
         create view order_items as select order_no::text as order_id, sku as sku_id, quantity from shop.items;
         create view inventory as select sku as sku_id, available, reserved from shop.stock;
         create index on shop.orders ((no::text));
         create index on shop.items ((order_no::text));

         insert into shop.stock values ('tea', 90, 0);
         insert into shop.orders (no, cents, pay_until, state)
             select n::text::{id_type}, 1999, now() at time zone 'UTC', 'paid' from generate_series(100001, 120000) n;
         analyze shop.orders"
    );
    world.execute(&tables).await;
    world
}

/// Inserts an order for one unit of tea into the shop's tables.
pub(crate) async fn insert_shop_order(world: &World, number: &str, due_in_s: i32) -> OrderId {
    let insert = format!(
        "insert into shop.orders (no, cents, pay_until)
             values ('{number}', 1999, now() at time zone 'UTC' + interval '{due_in_s} s');
         insert into shop.items values ('{number}', 'tea', 1);
         update shop.stock set available = available - 1, reserved = reserved + 1"
    );
    world.execute(&insert).await;
    OrderId::new(number).unwrap()
}

/// The shop's index may have a different collation than Overdue's tables.
#[tokio::test(flavor = "multi_thread")]
async fn order_lookups_use_the_shops_index() {
    for id_type in ["bigint", "varchar(40)", r#"varchar(40) collate "und-x-icu""#] {
        let world = world_with_shop_tables(id_type).await;
        let id = insert_shop_order(&world, "842317", 3600).await;

        let mut transaction = world.pool.begin().await.unwrap();
        let begin_payment = async |connection: &mut sqlx::PgConnection| {
            let insert = sqlx::query("insert into payments (order_id, gateway) values ($1, 'wechat')");
            insert.bind(id.as_str()).execute(connection).await.unwrap();
        };
        let rows_scanned = tests::scanned_by(&mut transaction, "shop.orders", begin_payment).await;
        assert_eq!(
            rows_scanned, 0,
            "{id_type}: starting a payment must not scan the orders"
        );
        transaction.commit().await.unwrap();

        for (name, arguments) in [
            ("load", "array['842317'], null"),
            ("lock", "array['842317']"),
            ("open_payments", "10"),
        ] {
            let plan = explain_statement(&world, name, arguments).await;
            assert!(!plan.contains("Seq Scan on orders"), "{name} with {id_type}: {plan}");
        }
        world.close().await;
    }
}

/// The shop inserts its orders itself, so Overdue cannot reject such an ID at creation.
#[tokio::test(flavor = "multi_thread")]
async fn an_order_whose_id_is_no_valid_trade_number_closes_without_a_gateway_query() {
    for id_type in ["bigint", r#"varchar(40) collate "und-x-icu""#] {
        let world = world_with_shop_tables(id_type).await;
        let register = "insert into gateways (name, trade_nos, is_default, default_since)
                        values ('wechat', '^.{6,32}$', true, now())";
        world.execute(register).await;
        let id = insert_shop_order(&world, "842", -1).await;

        // The audit also gets an order with a valid trade number to check.
        insert_shop_order(&world, "842317", 3600).await;

        let worker = world.start_worker();
        world.amqp_client().await.publish_due(b"842").await;
        world.wait_for_status(&id, "closed").await;

        worker.stop().await;
        world.assert_audit_clean().await;
        world.close().await;
    }
}

/// A shop's application may write back a row that it read before the close.
#[tokio::test(flavor = "multi_thread")]
async fn saving_a_stale_row_does_not_release_stock_twice() {
    let world = world_with_shop_tables("bigint").await;
    insert_shop_order(&world, "842316", 3600).await;
    let id = insert_shop_order(&world, "842317", -60).await;
    let worker = world.start_worker();
    let amqp = world.amqp_client().await;

    for _ in 0..2 {
        world
            .execute("update shop.orders set state = 'pending', closed_at = null where no = 842317")
            .await;
        amqp.publish_due(id.as_str().as_bytes()).await;
        world.wait_for_status(&id, "closed").await;
        assert_eq!(
            world.query_i64("select sum(reserved) from inventory").await,
            1,
            "the other order keeps its reservation"
        );
    }

    worker.stop().await;
    world.close().await;
}

/// Two stores use the same order number, and two warehouses have the same SKU.
#[tokio::test(flavor = "multi_thread")]
async fn duplicate_rows_in_a_view_are_reported_and_left_unchanged() {
    let world = world_with_shop_tables("bigint").await;
    let allow_duplicates = "
        alter table shop.orders drop constraint orders_pkey,
            add column store int not null default 1, add primary key (store, no);
        alter table shop.stock drop constraint stock_pkey,
            add column warehouse int not null default 1, add primary key (warehouse, sku)";
    world.execute(allow_duplicates).await;
    let worker = world.start_worker();

    assert_duplicate_order_is_unchanged(&world).await;
    assert_guard_function_explains_duplicates(&world).await;
    assert_order_with_duplicate_sku_is_parked(&world).await;
    worker.stop().await;

    let doctor = world.run_cli(&["doctor"]).await;
    let report = String::from_utf8_lossy(&doctor.stdout);
    assert!(report.contains("orders.id: is not unique"), "{report}");
    assert!(report.contains("inventory.sku_id: is not unique"), "{report}");
    world.close().await;
}

async fn assert_duplicate_order_is_unchanged(world: &World) {
    const AVAILABLE: &str = "select sum(available) from inventory";
    const RESERVED: &str = "select sum(reserved) from inventory";

    let duplicate = insert_shop_order(world, "842317", -60).await;
    let in_second_store = "insert into shop.orders (store, no, cents, pay_until, state, paid_at)
                           values (2, 842317, 1999, now(), 'paid', now())";
    world.execute(in_second_store).await;
    let unique = insert_shop_order(world, "842318", -60).await;
    let available_before = world.query_i64(AVAILABLE).await;
    let reserved_before = world.query_i64(RESERVED).await;

    let pay_error = world.pay(&duplicate, None).await.unwrap_err().to_string();
    let cancel_error = world.cancel(&duplicate).await.unwrap_err().to_string();
    for error in [pay_error, cancel_error] {
        assert!(error.contains("orders has more than one row for 842317"), "{error}");
    }

    let amqp = world.amqp_client().await;
    amqp.publish_due(b"842317").await;
    let detail = amqp.take_parked(1).await[0].header("x-overdue-detail").unwrap();
    assert!(detail.contains("more than one row"), "{detail}");

    // Only the unique order closes and releases its stock.
    amqp.publish_due(b"842318").await;
    world.wait_for_status(&unique, "closed").await;
    assert_eq!(world.status(&duplicate).await, "pending");
    assert_eq!(world.query_i64(AVAILABLE).await, available_before + 1);
    assert_eq!(world.query_i64(RESERVED).await, reserved_before - 1);
}

/// The settling statement calls this SQL function if a duplicate appears after the order was loaded.
async fn assert_guard_function_explains_duplicates(world: &World) {
    let guard = "select overdue_refuse_copy('inventory', 'tea')";
    let error = sqlx::query(guard).execute(&world.pool).await.unwrap_err();

    let error: &PgDatabaseError = error.as_database_error().unwrap().downcast_ref();
    assert!(
        error.message().contains("inventory has more than one row for tea"),
        "{error}"
    );
    assert!(
        error.hint().unwrap().contains("docs/reference/own-tables.md"),
        "{error:?}"
    );
}

async fn assert_order_with_duplicate_sku_is_parked(world: &World) {
    world.execute("insert into shop.stock values ('tea', 5, 0, 2)").await;
    let id = insert_shop_order(world, "842319", -60).await;

    let amqp = world.amqp_client().await;
    amqp.publish_due(b"842319").await;

    let detail = amqp.take_parked(1).await[0].header("x-overdue-detail").unwrap();
    assert!(detail.contains("inventory has more than one row for tea"), "{detail}");
    assert_eq!(world.status(&id).await, "pending");
}

#[tokio::test(flavor = "multi_thread")]
async fn other_statuses_and_orders_without_a_deadline_are_left_alone() {
    let world = world_with_shop_tables("bigint").await;
    let relax_columns = format!(
        "drop view orders;
         alter table shop.orders alter column state drop default, alter column state type text,
             alter column pay_until drop not null;
         {CREATE_ORDERS_VIEW}"
    );
    world.execute(&relax_columns).await;
    let orders = "insert into shop.orders (no, cents, pay_until, state) values
         (1, 1, now() - interval '1 min', 'shipped'),
         (2, 1, null, 'pending'),
         (3, 1, now() - interval '1 min', 'PENDING'),
         (4, 1, now() - interval '1 min', 'pending')";
    world.execute(orders).await;

    let server = crate::api::Server::start(&world, &[]).await;
    let (status, undated) = server.get("/orders/2").await;
    assert_eq!(status.as_u16(), 200, "{undated}");
    assert_eq!(undated["payment_deadline"], serde_json::Value::Null, "{undated}");

    assert_eq!(server.get("/orders/1").await.1["status"], "shipped");
    let (status, problem) = server.post("/orders/1/cancel", serde_json::json!({})).await;
    assert_eq!(status.as_u16(), 409, "{problem}");
    assert!(problem["detail"].as_str().unwrap().contains("\"shipped\""), "{problem}");
    server.process.wait_for_log("orders.status is \"PENDING\"").await;
    server.process.kill().await;

    // The worker closes only order 4, and parks order 3 because its status looks like a mistake.
    let worker = world.start_worker();
    let amqp = world.amqp_client().await;
    for id in [&b"1"[..], b"2", b"3", b"4"] {
        amqp.publish_due(id).await;
    }
    world.wait_for_status(&OrderId::new("4").unwrap(), "closed").await;
    let parked = amqp.take_parked(1).await.remove(0);
    assert_eq!(parked.body, b"3");
    assert!(parked.header("x-overdue-detail").unwrap().contains("write \"pending\""));
    amqp.wait_for_message_count("overdue.v1.due.payment", 0).await;
    amqp.wait_for_message_count("overdue.v1.parked", 0).await;

    worker.stop().await;
    world.close().await;
}

/// PostgreSQL prints UUIDs in lower case, but also accepts upper case.
#[tokio::test(flavor = "multi_thread")]
async fn uuid_order_ids_are_case_insensitive() {
    let world = World::new().await;
    let tables = "drop table order_items, orders, inventory cascade;
         create schema shop;
         create table shop.orders (
             id uuid primary key, state text not null default 'pending', pay_until timestamptz not null,
             paid_at timestamptz, closed_at timestamptz, transaction_id text);
         create view orders as
             select id::text as id, state as status, 1999 as amount_minor, 'CNY'::text as currency,
                 pay_until as payment_deadline, pay_until as created_at, paid_at, closed_at, transaction_id
             from shop.orders;
         create table order_items (order_id text, sku_id text, quantity bigint);
         create table inventory (sku_id text primary key, available bigint, reserved bigint);
         create index on shop.orders ((id::text))";
    world.execute(tables).await;

    let ids = [
        "9f1c2b6e-9a53-4f0e-8d57-3f0a8f6f2c11",
        "9f1c2b6e-9a53-4f0e-8d57-3f0a8f6f2c12",
        "9f1c2b6e-9a53-4f0e-8d57-3f0a8f6f2c13",
    ];
    for id in ids {
        world
            .execute(&format!(
                "insert into shop.orders values ('{id}', 'pending', now() + interval '1 hour')"
            ))
            .await;
    }
    let uppercase = ids.map(str::to_uppercase);

    // In SQL.
    world
        .execute(&format!("select overdue_begin_payment('{}', 'http')", uppercase[0]))
        .await;
    world
        .execute(&format!(
            "insert into payments (order_id, gateway) values ('{}', 'http')",
            uppercase[1]
        ))
        .await;
    let payments = "select count(*) from payments p join orders o on o.id = p.order_id where p.trade_no = upper(o.id)";
    assert_eq!(world.query_i64(payments).await, 2);

    // In API paths.
    let server = crate::api::Server::start(&world, &[]).await;
    let (status, found) = server.get(&format!("/orders/{}", uppercase[2])).await;
    assert_eq!(status.as_u16(), 200);
    assert_eq!(found["id"].as_str(), Some(ids[2]));
    server.process.kill().await;

    // In messages.
    world.execute("update shop.orders set pay_until = now()").await;
    let worker = world.start_worker();
    let amqp = world.amqp_client().await;
    amqp.publish_due(uppercase[2].as_bytes()).await;
    world.wait_for_status(&OrderId::new(ids[2]).unwrap(), "closed").await;
    amqp.wait_for_message_count("overdue.v1.due.payment", 0).await;

    worker.stop().await;
    world.close().await;
}
