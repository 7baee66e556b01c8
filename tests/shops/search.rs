//! Overdue finds orders by polling the shop's tables, without any timeout message from the shop.

use gateway_sim::State;
use sqlx::{Connection as _, MySqlConnection};
use tests::{World, eventually, eventually_within, simulator};

use crate::shop::{NOW, Shop};
use crate::support::litemall::{self, CANCELLED, UNPAID};
use crate::support::mall;
use crate::support::process::{SLOW_POLL_LIMIT, assert_contains_all, wait_for_rows, wait_for_search};

/// Edit to the shop file after which reading an order fails if its points exceed its amount.
const UNSIGNED_AMOUNT: (&str, &str) = (
    "\"pay_amount * 100\"",
    "\"cast(pay_amount * 100 as unsigned) - coalesce(use_integration, 0)\"",
);

/// Opens mall with a payment timeout of three seconds.
async fn open_mall(world: &World) -> Shop {
    let shop = Shop::open(world, "mall").await;
    shop.edit_file(&[("minutes = 120", "minutes = 0.05")]);
    shop
}

/// Creates an order, and returns its ID.
async fn create_order(connection: &mut MySqlConnection) -> u64 {
    let insert = format!("insert into oms_order (member_id, create_time, pay_amount, status) values (1, {NOW}, 1, 0)");
    sqlx::query(sqlx::AssertSqlSafe(insert))
        .execute(connection)
        .await
        .unwrap()
        .last_insert_id()
}

#[tokio::test(flavor = "multi_thread")]
async fn new_orders_close_without_a_published_timeout() {
    let world = World::new().await;
    let shop = open_mall(&world).await;
    let process = shop.start_overdue(&world, &[]);
    process.wait_for_log("sweeping as the leader").await;

    // The first order gets the lower ID, but is committed after the second.
    let mut slow = shop.connect("mall").await;
    let mut quick = shop.connect("mall").await;
    let mut transaction = slow.begin().await.unwrap();
    let first = create_order(&mut transaction).await;
    let second = create_order(&mut quick).await;
    assert!(second > first);
    mall::wait_until_closed(&shop, second).await;
    transaction.commit().await.unwrap();
    mall::wait_until_closed(&shop, first).await;
    let closed_by_worker = "select count(*) from order_log where to_status = 'closed' and actor = 'worker'";
    eventually("both are recorded", async || {
        world.query_i64(closed_by_worker).await == 2
    })
    .await;

    // After a crash, the next process resumes the search.
    process.kill().await;
    let third = create_order(&mut quick).await;
    let process = shop.start_overdue(&world, &[]);
    mall::wait_until_closed(&shop, third).await;

    process.stop().await;
    world.assert_audit_clean().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_wrong_time_zone_is_reported_before_any_order_is_recorded() {
    let world = World::new().await;
    let shop = open_mall(&world).await;
    shop.edit_file(&[("time_zone = \"+08:00\"", "time_zone = \"+00:00\"")]);
    let id = create_order(&mut shop.connect("mall").await).await;
    let update = "update oms_order set create_time = create_time - interval 1 hour order by id desc limit 1";
    shop.execute(update).await;

    let process = shop.start_overdue(&world, &[]);
    process
        .wait_for_log("minutes in the future, so `time_zone` is missing or wrong")
        .await;
    assert_eq!(world.query_i64("select count(*) from orders").await, 0);
    process.stop().await;

    // With the correct zone, the order was overdue before the first search, so it is on hold.
    shop.edit_file(&[("time_zone = \"+00:00\"", "time_zone = \"+08:00\"")]);
    let process = shop.start_overdue(&world, &[]);
    process
        .wait_for_log("3 were overdue before Overdue first ran here or switched over")
        .await;
    assert_eq!(mall::order_status(&shop, id).await, mall::UNPAID);

    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn orders_with_string_ids_are_found_by_their_creation_time() {
    let world = World::new().await;
    let shop = open_mall(&world).await;
    shop.execute("alter table oms_order modify id varchar(64) not null, add index (create_time)")
        .await;
    let process = shop.start_overdue(&world, &[]);
    process.wait_for_log("sweeping as the leader").await;

    let insert = format!(
        "insert into oms_order (id, member_id, create_time, pay_amount, status)
         values ('b7-x', 1, {NOW}, 1, 0), ('A-1', 1, {NOW}, 1, 0)"
    );
    shop.execute(&insert).await;

    let closed = "select count(*) from oms_order where id in ('b7-x', 'A-1') and status = 4";
    eventually("both are closed", async || shop.query_column(closed).await == ["2"]).await;

    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn orders_that_were_overdue_at_the_first_start_wait_for_a_decision() {
    let world = World::new().await;
    let shop = Shop::open(&world, "mall").await;
    let process = shop.start_overdue(&world, &[]);
    let old_order_count = "select coalesce((select old_orders from order_book), 0)";
    eventually("the old orders are counted", async || {
        world.query_i64(old_order_count).await == 2
    })
    .await;
    process.wait_for_log("close-old").await;

    let doctor = world.run_cli(&["doctor"]).await;
    let text = String::from_utf8_lossy(&doctor.stdout).into_owned();
    assert_contains_all(&text, &["2 were overdue", "overdue order close-old"]);
    let query = "select id from oms_order where status = 0 order by id";
    assert_eq!(shop.query_column(query).await, ["101", "102", "104"]);

    // `--without-stock` is not available with a shop file.
    let output = world.run_cli(&["order", "close-old", "--without-stock"]).await;
    assert_eq!(output.status.code(), Some(2));

    // `close-old` is rejected until the old orders have been counted.
    process.stop().await;
    world.execute("update order_book set old_orders = null").await;
    let output = world.run_cli(&["order", "close-old"]).await;
    assert!(
        String::from_utf8_lossy(&output.stderr).contains("has not read all orders"),
        "{output:?}"
    );

    let process = shop.start_overdue(&world, &[]);
    eventually("the old orders are counted again", async || {
        world.query_i64(old_order_count).await == 2
    })
    .await;
    let output = world.run_cli(&["order", "close-old"]).await;
    assert!(
        String::from_utf8_lossy(&output.stdout).contains("2 orders"),
        "{output:?}"
    );
    mall::wait_until_closed(&shop, 101).await;
    mall::wait_until_closed(&shop, 104).await;

    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_full_scan_finds_orders_that_the_search_for_new_rows_misses() {
    let world = World::new().await;
    let shop = open_mall(&world).await;
    let process = shop.start_overdue(&world, &[]);
    process.wait_for_log("sweeping as the leader").await;
    wait_for_search(&world).await;

    // Four orders that the search passes while they are a cart, about to close, due much later, and paid.
    let mut connection = shop.connect("mall").await;
    let cart = create_order(&mut connection).await;
    let reopened = create_order(&mut connection).await;
    let earlier = create_order(&mut connection).await;
    let reused = create_order(&mut connection).await;
    shop.execute(&format!("update oms_order set status = 9 where id = {cart}"))
        .await;
    let update = format!("update oms_order set create_time = '2099-01-01 10:00:00' where id = {earlier}");
    shop.execute(&update).await;
    let update = format!("update oms_order set status = 1, payment_time = {NOW} where id = {reused}");
    shop.execute(&update).await;
    mall::wait_until_closed(&shop, reopened).await;
    let known = format!("select count(*) from orders where id = '{earlier}' and payment_deadline > '2090-01-01'");
    eventually("the late deadline is known", async || {
        world.query_i64(&known).await == 1
    })
    .await;

    // All four become pending and due soon, without getting a new ID.
    shop.execute(&format!(
        "delete from oms_order where id = {reused};
         insert into oms_order (id, member_id, create_time, pay_amount, status) values ({reused}, 2, {NOW}, 7, 0);
         update oms_order set status = 0, create_time = {NOW}, modify_time = null
         where id in ({cart}, {reopened}, {earlier})"
    ))
    .await;
    for id in [cart, reopened, earlier, reused] {
        mall::wait_until_closed(&shop, id).await;
    }

    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn trades_are_closed_soon_after_the_shop_has_cancelled_their_order() {
    let world = World::new().await;
    let simulator = simulator().await;
    let shop = Shop::open(&world, "litemall").await;
    for trade in ["order-1", "order-2", "order-3"] {
        simulator.ledger().open(trade, 1990, "CNY");
    }
    let process = world.start_command(litemall::wechat_command(&shop, &world, &simulator));
    wait_for_search(&world).await;

    // The third order is cancelled before Overdue sees it.
    let insert = format!(
        "insert into litemall_order (user_id, order_sn, order_status, actual_price, add_time, update_time)
         values (1, 'order-1', {UNPAID}, 19.9, {NOW}, {NOW}),
                (1, 'order-2', {UNPAID}, 19.9, {NOW}, {NOW}),
                (1, 'order-3', {CANCELLED}, 19.9, {NOW}, {NOW})"
    );
    shop.execute(&insert).await;
    let known = "
        select count(*) from orders
        where status = 'pending' and created_at between now() - interval '1 hour' and now() + interval '1 hour'";
    eventually("both orders are known", async || world.query_i64(known).await == 2).await;

    // The first order is cancelled, and the second is paid.
    assert!(simulator.ledger().pay("order-2"));
    let update = "update litemall_order set order_status = 102 where order_sn = 'order-1'";
    shop.execute(update).await;
    let update = format!("update litemall_order set order_status = 201, pay_time = {NOW} where order_sn = 'order-2'");
    shop.execute(&update).await;

    let is_closed = |trade: &str| {
        simulator
            .ledger()
            .trade(trade)
            .is_some_and(|trade| trade.state == State::Closed)
    };
    eventually_within(SLOW_POLL_LIMIT, "the trades are closed", async || {
        is_closed("order-1") && is_closed("order-3")
    })
    .await;
    wait_for_rows(&world, 1, "orders where status = 'paid' and transaction_id is not null").await;

    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_row_that_cannot_be_read_delays_no_other_order() {
    let world = World::new().await;
    let shop = open_mall(&world).await;
    shop.edit_file(&[UNSIGNED_AMOUNT]);
    let process = shop.start_overdue(&world, &[]);
    process.wait_for_log("sweeping as the leader").await;

    let mut connection = shop.connect("mall").await;
    let first = create_order(&mut connection).await;
    let unreadable = create_order(&mut connection).await;
    let last = create_order(&mut connection).await;
    let update = format!("update oms_order set use_integration = 1000 where id = {unreadable}");
    shop.execute(&update).await;

    mall::wait_until_closed(&shop, first).await;
    mall::wait_until_closed(&shop, last).await;
    let parked =
        format!("select count(*) from parked where orders = array['{unreadable}'] and detail like '%out of range%'");
    eventually("the bad row is parked", async || world.query_i64(&parked).await == 1).await;

    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn old_orders_stay_on_hold_if_a_row_cannot_be_read() {
    let world = World::new().await;
    let shop = Shop::open(&world, "mall").await;
    shop.edit_file(&[UNSIGNED_AMOUNT]);
    let unreadable = create_order(&mut shop.connect("mall").await).await;
    let update = format!("update oms_order set use_integration = if(id = {unreadable}, 1000, 0)");
    shop.execute(&update).await;

    let process = shop.start_overdue(&world, &[]);
    let read = "select count(old_orders) from order_book";
    eventually("the table is read", async || world.query_i64(read).await == 1).await;
    let parked = format!("select count(*) from parked where orders = array['{unreadable}']");
    eventually("the bad row is parked", async || world.query_i64(&parked).await == 1).await;
    process.stop().await;

    assert_eq!(mall::order_status(&shop, 101).await, mall::UNPAID);
    assert_eq!(mall::order_status(&shop, 104).await, mall::UNPAID);
    assert_eq!(world.query_i64("select old_orders from order_book").await, 2);
    world.close().await;
}
