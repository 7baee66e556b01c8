//! The SQL in `docs/reference/own-tables.md` and `docs/reference/contract.md` works as written.

use order::OrderId;
use sqlx::AssertSqlSafe;
use tests::manual::{code_blocks, section, statements};
use tests::{REVOKE_ALL_FROM_PUBLIC, Stock, World, eventually};

use crate::helpers::count_rows;

/// Runs statements as a temporary role that has only the `grants` that the manual gives to the role `shop`.
async fn execute_as_shop(world: &World, grants: &str, statements: &str) {
    // Roles are shared by all databases of the server, so the name must be unique.
    let user = format!("{}_shop", world.vhost);
    let grants = grants.replace(" to shop;", &format!(" to {user};"));
    let all = format!("create role {user}; {grants} set role {user}; {statements}; reset role; reset search_path");
    world
        .execute(&format!("{all}; drop owned by {user}; drop role {user}"))
        .await;
}

/// Returns the SQL from `docs/reference/contract.md` that creates order 842317, pays it, and grants the privileges for
/// both.
fn contract_sql() -> [String; 3] {
    let text = section("docs/reference/contract.md", "Create a timeout in your transaction");
    code_blocks(&text, "sql").try_into().expect("three SQL blocks")
}

#[tokio::test(flavor = "multi_thread")]
async fn the_documented_example_closes_an_order_in_the_shops_tables() {
    let world = World::new().await;
    let revoke = "alter default privileges revoke execute on functions from public";
    world
        .execute(&format!("drop schema public cascade; create schema public; {revoke}"))
        .await;
    let blocks = code_blocks(&section("docs/reference/own-tables.md", "Example"), "sql");
    let [tables, views, order, grants] = <[String; 4]>::try_from(blocks).expect("three steps and the grants");

    // Follow the steps: create the tables, migrate, then create the views and an order.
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

    // The documented privileges suffice to start a payment.
    let later = "insert into orders (amount, pay_until) values (1, now() at time zone 'UTC' + interval '1 hour')";
    sqlx::raw_sql(later).execute(&mut *connection).await.unwrap();
    let start_payment = "set search_path = public; select timeouts.overdue_begin_payment('2', 'http')";
    execute_as_shop(&world, &grants, start_payment).await;
    drop(connection);

    // Overdue cannot create orders in the shop's tables.
    let rejected = command(&["order", "create", "A-1", "--item", "tea=1"])
        .output()
        .await
        .unwrap();
    assert!(
        String::from_utf8_lossy(&rejected.stderr).contains("docs/reference/own-tables.md"),
        "{rejected:?}"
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

#[tokio::test(flavor = "multi_thread")]
async fn the_documented_sql_and_privileges_create_and_pay_an_order() {
    let world = World::new().await;
    world.add_stock("tea", 10).await;
    let [create, pay, grants] = contract_sql();
    world.execute(REVOKE_ALL_FROM_PUBLIC).await;

    execute_as_shop(&world, &grants, &create.replace("begin;", "").replace("commit;", "")).await;
    let id = OrderId::new("842317").unwrap();
    assert_eq!(world.status(&id).await, "pending");
    assert_eq!(world.stock_levels("tea").await, Stock::available(8).reserved(2));
    assert_eq!(count_rows(&world, "outbox").await, 1);

    execute_as_shop(&world, &grants, &pay).await;
    assert_eq!(world.status(&id).await, "paid");
    assert_eq!(world.stock_levels("tea").await, Stock::available(8));
    let events = count_rows(&world, "outbox where event is not null").await;
    assert_eq!(events, 0, "publishing the event is left to the shop");

    world.assert_audit_clean().await;
    world.close().await;
}

/// The customer pays just as Overdue closes the order. Another order has a reservation for the same SKU.
#[tokio::test(flavor = "multi_thread")]
async fn the_documented_sql_does_not_pay_a_closed_order_or_take_other_orders_stock() {
    let world = World::new().await;
    world.add_stock("tea", 10).await;
    let [create, pay, _] = contract_sql();
    let announce = code_blocks(&section("docs/reference/contract.md", "Who publishes"), "sql").remove(0);

    let late = OrderId::new("842317").unwrap();
    world.execute(&create).await;
    world.execute(&create.replace("842317", "842318")).await;
    let closed = "update orders set status = 'closed', closed_at = now() where id = '842317';
                  update inventory set available = available + 2, reserved = reserved - 2; delete from outbox";
    world.execute(closed).await;

    world.execute(&format!("begin; {pay} {announce} commit")).await;
    assert_eq!(world.status(&late).await, "closed");
    assert_eq!(world.stock_levels("tea").await, Stock::available(8).reserved(2));
    assert_eq!(count_rows(&world, "outbox where event is not null").await, 0);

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

    // An order without items is also marked as paid.
    let without_items = "insert into orders (id, amount_minor, currency, payment_deadline)
                         values ('1', 5, 'CNY', now() + interval '1 hour')";
    world.execute(without_items).await;
    world.execute(&pay.replace("842317", "1")).await;
    assert_eq!(world.status(&OrderId::new("1").unwrap()).await, "paid");
    assert_eq!(world.stock_levels("tea").await, Stock::available(8));
    world.close().await;
}
