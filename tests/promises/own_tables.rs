//! A shop's own tables, of its own types, behind the views that the contract shows: all works on them that works on Overdue's.

use order::OrderId;
use sqlx::AssertSqlSafe;
use sqlx::postgres::PgDatabaseError;
use tests::manual::{code_blocks, section, statements};
use tests::{Stock, World, eventually};

use crate::rights::NOTHING_FOR_PUBLIC;
use crate::schema::plan;

/// A world whose orders and stock are in tables of the shop's. Its order numbers are of this type.
pub(crate) async fn world_over(number: &str) -> World {
    let world = World::new().await;
    let tables = format!(
        "drop table order_items, orders, inventory cascade;
         create schema shop;
         create type shop.state as enum ('pending', 'paid', 'cancelled', 'closed');
         create table shop.orders (no {number} primary key, state shop.state not null default 'pending', cents integer not null,
             currency varchar(3) not null default 'CNY', pay_until timestamp not null, created_at timestamptz default now(),
             paid_at timestamptz, closed_at timestamptz, transaction_id varchar(64));
         create table shop.items (order_no {number} not null, sku varchar(40) not null, quantity integer not null);
         create table shop.stock (sku varchar(40) primary key, available integer not null, reserved integer not null);
         create view orders as select no::text as id, state as status, cents as amount_minor, currency,
             pay_until at time zone 'UTC' as payment_deadline, created_at, paid_at, closed_at, transaction_id from shop.orders;
         create view order_items as select order_no::text as order_id, sku as sku_id, quantity from shop.items;
         create view inventory as select sku as sku_id, available, reserved from shop.stock;
         create index on shop.orders ((no::text));
         create index on shop.items ((order_no::text));
         insert into shop.stock values ('tea', 90, 0);
         insert into shop.orders (no, cents, pay_until, state)
             select n::text::{number}, 1999, now() at time zone 'UTC', 'paid' from generate_series(100001, 120000) n;
         analyze shop.orders"
    );
    world.execute(&tables).await;
    world
}

/// An order for one piece of tea, due so many seconds from now.
pub(crate) async fn order(world: &World, number: &str, due_in_s: i32) -> OrderId {
    let insert = format!(
        "insert into shop.orders (no, cents, pay_until) values ('{number}', 1999, now() at time zone 'UTC' + interval '{due_in_s} s');
         insert into shop.items values ('{number}', 'tea', 1);
         update shop.stock set available = available - 1, reserved = reserved + 1"
    );
    world.execute(&insert).await;
    OrderId::new(number).unwrap()
}

/// The index of a shop's own table is of another collation than the tables of Overdue.
#[tokio::test(flavor = "multi_thread")]
async fn they_are_searched_by_their_index() {
    for number in ["bigint", "varchar(40)", r#"varchar(40) collate "und-x-icu""#] {
        let world = world_over(number).await;
        let id = order(&world, "842317", 3600).await;
        let mut transaction = world.pool.begin().await.unwrap();
        let begin_payment = async |connection: &mut sqlx::PgConnection| {
            let insert = sqlx::query("insert into payments (order_id, gateway) values ($1, 'wechat')");
            insert.bind(id.as_str()).execute(connection).await.unwrap();
        };
        let read = tests::scanned_by(&mut transaction, "shop.orders", begin_payment).await;
        assert_eq!(read, 0, "{number}: a payment that begins looks its order up");
        transaction.commit().await.unwrap();
        for (name, arguments) in [
            ("load", "array['842317'], null"),
            ("lock", "array['842317']"),
            ("open_payments", "10"),
        ] {
            let plan = plan(&world, name, arguments).await;
            assert!(!plan.contains("Seq Scan on orders"), "{name} with {number}: {plan}");
        }
        world.close().await;
    }
}

/// Nobody can refuse such an order when it is created.
#[tokio::test(flavor = "multi_thread")]
async fn an_order_of_which_its_gateway_could_not_know_closes_by_its_own_status() {
    for number in ["bigint", r#"varchar(40) collate "und-x-icu""#] {
        let world = world_over(number).await;
        let register = "insert into gateways (name, trade_nos, is_default, default_since) values ('wechat', '^.{6,32}$', true, now())";
        world.execute(register).await;
        let id = order(&world, "842", -1).await;
        // One that it could know, for the audit.
        order(&world, "842317", 3600).await;
        let worker = world.start_worker();
        world.amqp_client().await.publish_due(b"842").await;
        world.wait_for_status(&id, "closed").await;
        worker.stop().await;
        world.assert_audit_clean().await;
        world.close().await;
    }
}

/// A shop's program may save the row as it read it before the close.
#[tokio::test(flavor = "multi_thread")]
async fn an_old_row_that_is_saved_again_returns_no_stock_twice() {
    let world = world_over("bigint").await;
    order(&world, "842316", 3600).await;
    let id = order(&world, "842317", -60).await;
    let (worker, foreign) = (world.start_worker(), world.amqp_client().await);
    for _ in 0..2 {
        world
            .execute("update shop.orders set state = 'pending', closed_at = null where no = 842317")
            .await;
        foreign.publish_due(id.as_str().as_bytes()).await;
        world.wait_for_status(&id, "closed").await;
        assert_eq!(
            world.query_i64("select sum(reserved) from inventory").await,
            1,
            "that of the other order"
        );
    }
    worker.stop().await;
    world.close().await;
}

/// Two stores count their orders each for itself, and two warehouses have the same SKU.
#[tokio::test(flavor = "multi_thread")]
async fn what_a_view_shows_twice_is_left_alone_and_named() {
    let world = world_over("bigint").await;
    let stores = "alter table shop.orders drop constraint orders_pkey, add column store int not null default 1, add primary key (store, no);
         alter table shop.stock drop constraint stock_pkey, add column warehouse int not null default 1, add primary key (warehouse, sku)";
    world.execute(stores).await;
    let twice = order(&world, "842317", -60).await;
    world
        .execute("insert into shop.orders (store, no, cents, pay_until, state, paid_at) values (2, 842317, 1999, now(), 'paid', now())")
        .await;
    let once = order(&world, "842318", -60).await;
    let shelf = async || {
        (
            world.query_i64("select sum(available) from inventory").await,
            world.query_i64("select sum(reserved) from inventory").await,
        )
    };
    let before = shelf().await;
    let paid = world.pay(&twice, None).await.unwrap_err().to_string();
    let cancelled = world.cancel(&twice).await.unwrap_err().to_string();
    for refusal in [paid, cancelled] {
        assert!(refusal.contains("orders has more than one row for 842317"), "{refusal}");
    }
    let worker = world.start_worker();
    let foreign = world.amqp_client().await;
    foreign.publish_due(b"842317").await;
    let parked = foreign.take_parked(1).await.remove(0);
    assert!(
        parked.header("x-overdue-detail").unwrap().contains("more than one row"),
        "{:?}",
        parked.reason()
    );
    foreign.publish_due(b"842318").await;
    world.wait_for_status(&once, "closed").await;
    assert_eq!(world.status(&twice).await, "pending");
    assert_eq!(shelf().await, (before.0 + 1, before.1 - 1));
    // The statement that settles has a guard of its own, for a row that comes between.
    let settle = "select overdue_refuse_copy('inventory', 'tea')";
    let refusal = sqlx::query(settle).execute(&world.pool).await.unwrap_err();
    let refusal: &PgDatabaseError = refusal.as_database_error().unwrap().downcast_ref();
    assert!(
        refusal.message().contains("inventory has more than one row for tea"),
        "{refusal}"
    );
    assert!(refusal.hint().unwrap().contains("docs/own-tables.md"), "{refusal:?}");
    world.execute("insert into shop.stock values ('tea', 5, 0, 2)").await;
    let other = order(&world, "842319", -60).await;
    foreign.publish_due(b"842319").await;
    let parked = foreign.take_parked(1).await.remove(0);
    assert!(
        parked
            .header("x-overdue-detail")
            .unwrap()
            .contains("inventory has more than one row for tea")
    );
    assert_eq!(world.status(&other).await, "pending");
    worker.stop().await;
    let doctor = world.run_cli(&["doctor"]).await;
    let text = String::from_utf8_lossy(&doctor.stdout).into_owned();
    assert!(
        text.contains("orders.id: is not unique") && text.contains("inventory.sku_id: is not unique"),
        "{text}"
    );
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn other_statuses_and_orders_without_a_deadline_are_left_alone() {
    let world = world_over("bigint").await;
    let texts = "drop view orders; alter table shop.orders alter column state drop default, alter column state type text, alter column pay_until drop not null;
         create view orders as select no::text as id, state as status, cents as amount_minor, currency,
             pay_until at time zone 'UTC' as payment_deadline, created_at, paid_at, closed_at, transaction_id from shop.orders";
    world.execute(texts).await;
    let orders = "insert into shop.orders (no, cents, pay_until, state) values
         (1, 1, now() - interval '1 min', 'shipped'), (2, 1, null, 'pending'), (3, 1, now() - interval '1 min', 'PENDING'), (4, 1, now() - interval '1 min', 'pending')";
    world.execute(orders).await;
    let server = crate::api::Server::start(&world, &[]).await;
    let (status, undated) = server.get("/orders/2").await;
    assert_eq!(
        (status.as_u16(), &undated["payment_deadline"]),
        (200, &serde_json::Value::Null),
        "{undated}"
    );
    assert_eq!(server.get("/orders/1").await.1["status"], "shipped");
    let (status, problem) = server.post("/orders/1/cancel", serde_json::json!({})).await;
    assert_eq!(status.as_u16(), 409, "{problem}");
    assert!(problem["detail"].as_str().unwrap().contains("\"shipped\""), "{problem}");
    server.process.wait_for_log("orders.status is \"PENDING\"").await;
    server.process.kill().await;
    let worker = world.start_worker();
    let foreign = world.amqp_client().await;
    for id in [&b"1"[..], b"2", b"3", b"4"] {
        foreign.publish_due(id).await;
    }
    world.wait_for_status(&OrderId::new("4").unwrap(), "closed").await;
    let parked = foreign.take_parked(1).await.remove(0);
    assert_eq!(parked.body, b"3");
    assert!(parked.header("x-overdue-detail").unwrap().contains("write \"pending\""));
    foreign.wait_for_message_count("overdue.v1.due.payment", 0).await;
    foreign.wait_for_message_count("overdue.v1.parked", 0).await;
    worker.stop().await;
    world.close().await;
}

/// PostgreSQL shows a UUID in one spelling, and takes several.
#[tokio::test(flavor = "multi_thread")]
async fn a_uuid_is_one_order_in_every_spelling() {
    let world = World::new().await;
    let tables = "drop table order_items, orders, inventory cascade;
         create schema shop;
         create table shop.orders (id uuid primary key, state text not null default 'pending', pay_until timestamptz not null, paid_at timestamptz,
             closed_at timestamptz, transaction_id text);
         create view orders as select id::text as id, state as status, 1999 as amount_minor, 'CNY'::text as currency, pay_until as payment_deadline,
             pay_until as created_at, paid_at, closed_at, transaction_id from shop.orders;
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
    let capitals = ids.map(str::to_uppercase);
    // Tables.
    world
        .execute(&format!("select overdue_begin_payment('{}', 'http')", capitals[0]))
        .await;
    world
        .execute(&format!(
            "insert into payments (order_id, gateway) values ('{}', 'http')",
            capitals[1]
        ))
        .await;
    let payments = "select count(*) from payments p join orders o on o.id = p.order_id where p.trade_no = upper(o.id)";
    assert_eq!(world.query_i64(payments).await, 2);
    // Paths.
    let server = crate::api::Server::start(&world, &[]).await;
    let (status, found) = server.get(&format!("/orders/{}", capitals[2])).await;
    assert_eq!((status.as_u16(), found["id"].as_str()), (200, Some(ids[2])));
    server.process.kill().await;
    // Messages.
    world.execute("update shop.orders set pay_until = now()").await;
    let worker = world.start_worker();
    let foreign = world.amqp_client().await;
    foreign.publish_due(capitals[2].as_bytes()).await;
    world.wait_for_status(&OrderId::new(ids[2]).unwrap(), "closed").await;
    foreign.wait_for_message_count("overdue.v1.due.payment", 0).await;
    worker.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_example_of_the_manual_closes_an_order_of_the_shop() {
    let world = World::new().await;
    let revoke = "alter default privileges revoke execute on functions from public";
    world
        .execute(&format!("drop schema public cascade; create schema public; {revoke}"))
        .await;
    let blocks = code_blocks(&section("docs/own-tables.md", "Example"), "sql");
    let [tables, views, order, rights] = <[String; 4]>::try_from(blocks).expect("three steps and the rights");
    let mut connection = world.pool.acquire().await.unwrap();
    sqlx::raw_sql(AssertSqlSafe(tables))
        .execute(&mut *connection)
        .await
        .unwrap();
    let url = world.database_url_in("timeouts");
    let command = |arguments: &[&str]| {
        let mut command = world.command(arguments);
        command.env("OVERDUE_DATABASE_URL", &url);
        command
    };
    let migrated = command(&["migrate"]).output().await.unwrap();
    assert!(migrated.status.success(), "{migrated:?}");
    for statement in statements(&views).into_iter().chain(statements(&order)) {
        let result = sqlx::raw_sql(AssertSqlSafe(statement.clone()))
            .execute(&mut *connection)
            .await;
        result.unwrap_or_else(|error| panic!("{statement}: {error}"));
    }
    let later = "insert into orders (amount, pay_until) values (1, now() at time zone 'UTC' + interval '1 hour')";
    sqlx::raw_sql(later).execute(&mut *connection).await.unwrap();
    as_shop(
        &world,
        &rights,
        "set search_path = public; select timeouts.overdue_begin_payment('2', 'http')",
    )
    .await;
    drop(connection);
    let refused = command(&["order", "create", "A-1", "--item", "tea=1"])
        .output()
        .await
        .unwrap();
    assert!(
        String::from_utf8_lossy(&refused.stderr).contains("docs/own-tables.md"),
        "{refused:?}"
    );
    let process = world.start_command(command(&["run"]));
    let is_closed = "select count(*) from public.orders o cross join public.stock s
                     where o.state = 'closed' and o.closed_at is not null and s.available = 10 and s.reserved = 0";
    eventually("the order is closed", async || world.query_i64(is_closed).await == 1).await;
    let audit = command(&["audit"]).output().await.unwrap();
    assert!(audit.status.success(), "{audit:?}");
    process.stop().await;
    world.close().await;
}

/// Runs statements as a user of the database that has only these rights, which the manual gives to the user `shop`.
async fn as_shop(world: &World, rights: &str, statements: &str) {
    // Users belong to the whole server.
    let user = format!("{}_shop", world.vhost);
    let rights = rights.replace(" to shop;", &format!(" to {user};"));
    let all = format!("create role {user}; {rights} set role {user}; {statements}; reset role; reset search_path");
    world
        .execute(&format!("{all}; drop owned by {user}; drop role {user}"))
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_shop_creates_and_pays_orders_by_the_sql_and_with_the_rights_of_the_manual() {
    let world = World::new().await;
    world.add_stock("tea", 10).await;
    let blocks = code_blocks(
        &section("docs/contract.md", "Create a timeout in your transaction"),
        "sql",
    );
    let [create, pay, rights] = <[String; 3]>::try_from(blocks).expect("an order, its payment and the rights");
    world.execute(NOTHING_FOR_PUBLIC).await;
    as_shop(&world, &rights, &create.replace("begin;", "").replace("commit;", "")).await;
    let id = OrderId::new("842317").unwrap();
    assert_eq!(
        (world.status(&id).await.as_str(), world.stock_levels("tea").await),
        ("pending", Stock::available(8).reserved(2))
    );
    assert_eq!(world.query_i64("select count(*) from outbox").await, 1);
    as_shop(&world, &rights, &pay).await;
    assert_eq!(
        (world.status(&id).await.as_str(), world.stock_levels("tea").await),
        ("paid", Stock::available(8))
    );
    assert_eq!(
        world
            .query_i64("select count(*) from outbox where event is not null")
            .await,
        0,
        "the shop announces it"
    );
    world.assert_audit_clean().await;
    world.close().await;
}

/// The customer pays in the second in which Overdue closes the order. Another order has reserved the same stock by then.
#[tokio::test(flavor = "multi_thread")]
async fn the_sql_of_the_manual_pays_no_order_that_has_just_closed_and_takes_no_stock_of_others() {
    let world = World::new().await;
    world.add_stock("tea", 10).await;
    let blocks = code_blocks(
        &section("docs/contract.md", "Create a timeout in your transaction"),
        "sql",
    );
    let [create, pay, _] = <[String; 3]>::try_from(blocks).expect("an order, its payment and the rights");
    let announce = code_blocks(&section("docs/contract.md", "Who publishes"), "sql").remove(0);
    let late = OrderId::new("842317").unwrap();
    world.execute(&create).await;
    world.execute(&create.replace("842317", "842318")).await;
    let closed = "update orders set status = 'closed', closed_at = now() where id = '842317';
                  update inventory set available = available + 2, reserved = reserved - 2; delete from outbox";
    world.execute(closed).await;
    world.execute(&format!("begin; {pay} {announce} commit")).await;
    assert_eq!(
        (world.status(&late).await.as_str(), world.stock_levels("tea").await),
        ("closed", Stock::available(8).reserved(2))
    );
    assert_eq!(
        world
            .query_i64("select count(*) from outbox where event is not null")
            .await,
        0
    );
    // The other order is paid once, however often the statements run, and is announced as paid.
    for _ in 0..2 {
        world
            .execute(&format!("begin; {pay} {announce} commit").replace("842317", "842318"))
            .await;
        assert_eq!(world.stock_levels("tea").await, Stock::available(8));
    }
    assert_eq!(
        world
            .query_i64("select count(distinct event_id) from outbox where event = 'order.paid'")
            .await,
        1
    );
    // Without lines, the status changes all the same.
    world.execute("insert into orders (id, amount_minor, currency, payment_deadline) values ('1', 5, 'CNY', now() + interval '1 hour')").await;
    world.execute(&pay.replace("842317", "1")).await;
    assert_eq!(
        (
            world.status(&OrderId::new("1").unwrap()).await.as_str(),
            world.stock_levels("tea").await
        ),
        ("paid", Stock::available(8))
    );
    world.close().await;
}
