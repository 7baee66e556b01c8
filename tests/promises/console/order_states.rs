//! The page of an order and `overdue order show` report the same state, wherever the orders are. The suite `shops` has
//! the test for MySQL.

use std::time::Duration;

use tests::order_states::{ORDERS, Readers, SHOP_FILE, insert_records, shop_table};
use tests::{DatabaseRoles, Fault, SHOP_KEY, ShopService, World, simulator};

use super::stage::TestConsole;

#[tokio::test(flavor = "multi_thread")]
async fn states_of_orders_in_overdues_tables() {
    let world = World::without_topology(&[]).await;
    insert_records(&world).await;
    let roles = DatabaseRoles::create(&world).await;
    let restricted = |arguments: &[&str]| {
        let role = if arguments[0] == "run" { "console" } else { "operator" };
        let mut command = world.command(arguments);
        command.env("OVERDUE_DATABASE_URL", roles.url(role));
        command
    };
    let readers = Readers::start(&world, restricted).await;

    let attention = restricted(&["attention"]).output().await.unwrap();
    assert!(attention.status.success(), "{attention:?}");

    readers.assert_all().await;
    readers.assert_pause(&world).await;
    let page = readers.assert_state(1, "payment_begun", "can be paid until").await;
    assert!(page.contains("order-close") && page.contains("order-extend"), "{page}");

    world.execute("delete from orders where id = '11'").await;
    readers.assert_state(11, "resolved", "does not exist").await;

    readers.stop().await;
    roles.drop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn states_of_orders_behind_a_view() {
    let world = World::without_topology(&[]).await;
    insert_records(&world).await;
    let view = "alter table orders rename to sales;
                create view orders as
                select id::text collate \"default\" as id, status::varchar(20), amount_minor::int, currency::char(3),
                       payment_deadline + '0 s' as payment_deadline, created_at, paid_at, closed_at, transaction_id
                from sales";
    world.execute(view).await;
    let readers = Readers::start(&world, |arguments| world.command(arguments)).await;

    readers.assert_all().await;
    readers.assert_pause(&world).await;
    let page = readers.assert_state(1, "payment_begun", "can be paid until").await;
    assert!(!page.contains("order-extend"), "the deadline is computed: {page}");

    readers.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn states_of_orders_of_a_shop_file() {
    let world = World::without_topology(&[]).await;
    insert_records(&world).await;
    world
        .execute(&shop_table("timestamp", "(now() at time zone 'UTC')"))
        .await;

    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, format!("url = {:?}\n{SHOP_FILE}", world.database_url)).unwrap();
    let command = |arguments: &[&str]| {
        let mut command = world.command(arguments);
        command.env("OVERDUE_SHOP_FILE", file.path());
        command
    };
    let readers = Readers::start(&world, command).await;

    readers.assert_all().await;
    readers.assert_pause(&world).await;

    // The shop changes orders, and Overdue's copies stay as they are.
    let changes = "update sales set status = 'on hold' where id = 1;
                   update sales set status = 'paid' where id = 5;
                   update sales set created = created - interval '77 hours 7 minutes', trade_no = 'new' where id = 8;
                   delete from sales where id = 13;
                   insert into sales values (20, 'paid', '2026-01-05', 'T20'), (21, 'pending', '2026-01-05', 'T21')";
    world.execute(changes).await;
    readers.assert_state(1, "unclassified", "a status other than").await;
    readers.assert_state(8, "reused_id", "an earlier order").await;
    readers.assert_state(13, "deleted", "no longer exists").await;
    readers.assert_state(20, "marked_paid", "is marked as paid").await;
    let page = readers.assert_state(5, "deciding", "is marked as paid").await;
    assert!(!page.contains("name=\"note\""), "{page}");

    // A running console would restart at some moment after the dry run begins.
    readers.stop().await;
    let found = "insert into watch_mode (is_first) values (false);
                 insert into watched_orders (order_id, status, gateway, trade_no, transaction_id, amount_minor,
                                             currency)
                 values ('21', 'pending', 'alipay', 'T21', 'X21', 1999, 'CNY')";
    world.execute(found).await;

    let readers = Readers::start(&world, command).await;
    readers
        .assert_state(21, "not_recorded", "Paid 19.99 CNY at Alipay, but")
        .await;
    assert_eq!(
        world
            .query_i64("select count(*) from orders where id in ('20', '21')")
            .await,
        0
    );

    readers.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn states_of_orders_of_a_service() {
    let world = World::without_topology(&[]).await;
    insert_records(&world).await;

    let shop = ShopService::default();
    for (id, status, ..) in ORDERS {
        shop.add_order(&id.to_string(), if id == 1 { 1_200 } else { -600 });
        shop.change(&id.to_string(), |order| status.clone_into(&mut order.status));
    }
    let server = shop.listen().await;
    let readers = Readers::start(&world, |arguments| {
        let mut command = world.command(arguments);
        command.env("OVERDUE_SHOP_URL", server.url_of("/shop"));
        command.envs([("OVERDUE_SHOP_KEY_ID", SHOP_KEY.0), ("OVERDUE_SHOP_SECRET", SHOP_KEY.1)]);
        command
    })
    .await;

    readers.assert_all().await;
    readers.assert_pause(&world).await;

    shop.inject_fault("/orders/load", Fault::Status(503), usize::MAX);
    let page = readers.assert_state(1, "payment_begun", "can be paid until").await;
    assert!(
        page.contains("Its status is as of") && page.contains("every 10s"),
        "{page}"
    );
    assert!(!page.contains("act/order-"), "{page}");

    readers.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn check_now_finds_a_payment_before_the_deadline() {
    let world = World::without_topology(&[]).await;
    let simulator = simulator().await;
    world.add_stock("tea", 5).await;
    let order = world.order_at_gateway(&simulator, &[]).await;
    world
        .set_deadline(&order.id, Duration::from_hours(1).as_secs_f64())
        .await;

    let environment = tests::wechat_environment(&simulator);
    let environment: Vec<_> = environment
        .iter()
        .map(|(name, value)| (*name, value.as_str()))
        .collect();
    let console = TestConsole::start_with(&world, &["run", "--only", "api,console"], &environment).await;
    let path = format!("/console/orders/{}", order.id);
    assert!(console.page(&path).await.contains("act/order-look"));

    simulator.ledger().pay(order.id.as_str());
    console.perform("order-look", &[("order", order.id.as_str())]).await;
    console
        .wait_for_text(&path, "class=\"headline\">Paid 19.99 CNY at WeChat Pay")
        .await;

    console.stop().await;
    world.close().await;
}
