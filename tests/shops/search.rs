//! Overdue finds the orders in the shop's tables by itself.

use std::time::Duration;

use gateway_sim::State;
use sqlx::{Connection as _, MySqlConnection};
use tests::{World, eventually, eventually_within, simulator, wechat_environment};

use crate::shop::{NOW, Shop};

/// Opens a shop like mall, whose customers have three seconds to pay.
async fn mall(world: &World) -> Shop {
    let shop = Shop::open(world, "mall").await;
    shop.edit(&[("minutes = 120", "minutes = 0.05")]);
    shop
}

/// Creates an order, and returns its ID.
async fn order(connection: &mut MySqlConnection) -> u64 {
    let insert = format!("insert into oms_order (member_id, create_time, pay_amount, status) values (1, {NOW}, 1, 0)");
    sqlx::query(sqlx::AssertSqlSafe(insert))
        .execute(connection)
        .await
        .unwrap()
        .last_insert_id()
}

/// Waits until Overdue looks for new orders.
async fn has_begun(world: &World) {
    let searched = "select count(*) from order_book where searched_to is not null";
    eventually("the search has begun", async || world.number(searched).await == 1).await;
}

async fn becomes(shop: &Shop, id: u64, status: &str) {
    let find = format!("select status from oms_order where id = {id}");
    eventually(&format!("order {id} has the status {status}"), async || {
        shop.texts(&find).await == [status]
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn new_orders_close_although_nobody_publishes_them() {
    let world = World::new().await;
    let shop = mall(&world).await;
    let process = shop.run(&world, &[]);
    process.says("sweeping as the leader").await;
    // This order gets its ID before the next one, and appears after it.
    let (mut slow, mut quick) = (shop.connect("mall").await, shop.connect("mall").await);
    let mut transaction = slow.begin().await.unwrap();
    let first = order(&mut transaction).await;
    let second = order(&mut quick).await;
    assert!(second > first);
    becomes(&shop, second, "4").await;
    transaction.commit().await.unwrap();
    becomes(&shop, first, "4").await;
    let by = "select count(*) from order_log where to_status = 'closed' and actor = 'worker'";
    eventually("both are recorded", async || world.number(by).await == 2).await;
    // Another process continues where this one was.
    process.kill().await;
    let third = order(&mut quick).await;
    let process = shop.run(&world, &[]);
    becomes(&shop, third, "4").await;
    process.stop().await;
    world.audit().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_wrong_time_zone_is_named_before_an_order_is_recorded() {
    let world = World::new().await;
    let shop = mall(&world).await;
    shop.edit(&[("time_zone = \"+08:00\"", "time_zone = \"+00:00\"")]);
    let id = order(&mut shop.connect("mall").await).await;
    shop.execute("update oms_order set create_time = create_time - interval 1 hour order by id desc limit 1")
        .await;
    let process = shop.run(&world, &[]);
    process
        .says("minutes in the future, so `time_zone` is missing or wrong")
        .await;
    assert_eq!(world.number("select count(*) from orders").await, 0);
    process.stop().await;
    // With the right one, the order is older than the first search.
    shop.edit(&[("time_zone = \"+00:00\"", "time_zone = \"+08:00\"")]);
    let process = shop.run(&world, &[]);
    process
        .says("3 were overdue before Overdue first ran here or switched over")
        .await;
    assert_eq!(
        shop.texts(&format!("select status from oms_order where id = {id}"))
            .await,
        ["0"]
    );
    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn orders_with_any_id_are_found_by_their_time() {
    let world = World::new().await;
    let shop = mall(&world).await;
    shop.execute("alter table oms_order modify id varchar(64) not null, add index (create_time)")
        .await;
    let process = shop.run(&world, &[]);
    process.says("sweeping as the leader").await;
    shop.execute(&format!(
        "insert into oms_order (id, member_id, create_time, pay_amount, status) values ('b7-x', 1, {NOW}, 1, 0), ('A-1', 1, {NOW}, 1, 0)"
    ))
    .await;
    let closed = "select count(*) from oms_order where id in ('b7-x', 'A-1') and status = 4";
    eventually("both are closed", async || shop.texts(closed).await == ["2"]).await;
    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn orders_that_were_overdue_at_the_first_start_wait_for_a_decision() {
    let world = World::new().await;
    let shop = Shop::open(&world, "mall").await;
    let process = shop.run(&world, &[]);
    let old = "select coalesce((select old_orders from order_book), 0)";
    eventually("the old orders are counted", async || world.number(old).await == 2).await;
    process.says("close-old").await;
    let doctor = world.overdue(&["doctor"]).await;
    let text = String::from_utf8_lossy(&doctor.stdout).into_owned();
    assert!(
        text.contains("2 were overdue") && text.contains("overdue order close-old"),
        "{text}"
    );
    assert_eq!(
        shop.texts("select id from oms_order where status = 0 order by id")
            .await,
        ["101", "102", "104"]
    );
    let refused = world.overdue(&["order", "close-old", "--without-stock"]).await;
    assert_eq!(refused.status.code(), Some(2));
    // Before the table was read, nobody can know what the decision is about.
    process.stop().await;
    world.execute("update order_book set old_orders = null").await;
    let early = world.overdue(&["order", "close-old"]).await;
    assert!(
        String::from_utf8_lossy(&early.stderr).contains("has not read all orders"),
        "{early:?}"
    );
    let process = shop.run(&world, &[]);
    eventually("the old orders are counted again", async || {
        world.number(old).await == 2
    })
    .await;
    let decided = world.overdue(&["order", "close-old"]).await;
    assert!(
        String::from_utf8_lossy(&decided.stdout).contains("2 orders"),
        "{decided:?}"
    );
    becomes(&shop, 101, "4").await;
    becomes(&shop, 104, "4").await;
    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn reading_the_table_finds_what_the_search_misses() {
    let world = World::new().await;
    let shop = mall(&world).await;
    let process = shop.run(&world, &[]);
    process.says("sweeping as the leader").await;
    has_begun(&world).await;
    // A cart that becomes an order later, a closed order that is opened again, a deadline that comes earlier, and an ID that is
    // used again.
    let mut connection = shop.connect("mall").await;
    let [cart, opened, earlier, reused] = [
        order(&mut connection).await,
        order(&mut connection).await,
        order(&mut connection).await,
        order(&mut connection).await,
    ];
    shop.execute(&format!("update oms_order set status = 9 where id = {cart}"))
        .await;
    shop.execute(&format!(
        "update oms_order set create_time = '2099-01-01 10:00:00' where id = {earlier}"
    ))
    .await;
    shop.execute(&format!(
        "update oms_order set status = 1, payment_time = {NOW} where id = {reused}"
    ))
    .await;
    becomes(&shop, opened, "4").await;
    let known = format!("select count(*) from orders where id = '{earlier}' and payment_deadline > '2090-01-01'");
    eventually("the late deadline is known", async || world.number(&known).await == 1).await;
    shop.execute(&format!(
        "delete from oms_order where id = {reused};
         insert into oms_order (id, member_id, create_time, pay_amount, status) values ({reused}, 2, {NOW}, 7, 0);
         update oms_order set status = 0, create_time = {NOW}, modify_time = null where id in ({cart}, {opened}, {earlier})"
    ))
    .await;
    for id in [cart, opened, earlier, reused] {
        becomes(&shop, id, "4").await;
    }
    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn trades_are_closed_soon_after_the_shop_has_cancelled_their_order() {
    let (world, simulator) = (World::new().await, simulator().await);
    let shop = Shop::open(&world, "litemall").await;
    for trade in ["order-1", "order-2", "order-3"] {
        simulator.ledger().open(trade, 1990, "CNY");
    }
    let mut settings = wechat_environment(&simulator);
    settings.push(("OVERDUE_SWEEP_EVERY", "1s".to_owned()));
    let settings: Vec<(&str, &str)> = settings.iter().map(|(name, value)| (*name, value.as_str())).collect();
    let process = shop.run(&world, &settings);
    has_begun(&world).await;
    shop.execute(&format!(
        "insert into litemall_order (user_id, order_sn, order_status, actual_price, add_time, update_time)
         values (1, 'order-1', 101, 19.9, {NOW}, {NOW}), (1, 'order-2', 101, 19.9, {NOW}, {NOW}),
                (1, 'order-3', 102, 19.9, {NOW}, {NOW})"
    ))
    .await;
    let known = "select count(*) from orders where status = 'pending' and created_at between now() - interval '1 hour' and now() + interval '1 hour'";
    eventually("both orders are known", async || world.number(known).await == 2).await;
    assert!(simulator.ledger().pay("order-2"));
    shop.execute("update litemall_order set order_status = 102 where order_sn = 'order-1'")
        .await;
    shop.execute(&format!(
        "update litemall_order set order_status = 201, pay_time = {NOW} where order_sn = 'order-2'"
    ))
    .await;
    let is_closed = |trade: &str| {
        simulator
            .ledger()
            .trade(trade)
            .is_some_and(|trade| trade.state == State::Closed)
    };
    // The last order was cancelled before Overdue saw it.
    // Overdue rests for up to four minutes after each look if the shop's server is slow.
    eventually_within(Duration::from_mins(5), "the trades are closed", async || {
        is_closed("order-1") && is_closed("order-3")
    })
    .await;
    eventually("the other order is paid", async || {
        world
            .number("select count(*) from orders where status = 'paid' and transaction_id is not null")
            .await
            == 1
    })
    .await;
    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_row_that_cannot_be_read_delays_no_other_order() {
    let world = World::new().await;
    let shop = mall(&world).await;
    // The points of an order are worth more than the order.
    shop.edit(&[(
        "\"pay_amount * 100\"",
        "\"cast(pay_amount * 100 as unsigned) - coalesce(use_integration, 0)\"",
    )]);
    let process = shop.run(&world, &[]);
    process.says("sweeping as the leader").await;
    let mut connection = shop.connect("mall").await;
    let [first, wrong, last] = [
        order(&mut connection).await,
        order(&mut connection).await,
        order(&mut connection).await,
    ];
    shop.execute(&format!(
        "update oms_order set use_integration = 1000 where id = {wrong}"
    ))
    .await;
    becomes(&shop, first, "4").await;
    becomes(&shop, last, "4").await;
    let parked =
        format!("select count(*) from parked where orders = array['{wrong}'] and detail like '%out of range%'");
    eventually("the other is parked", async || world.number(&parked).await == 1).await;
    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_row_that_cannot_be_read_releases_no_old_order() {
    let world = World::new().await;
    let shop = Shop::open(&world, "mall").await;
    shop.edit(&[(
        "\"pay_amount * 100\"",
        "\"cast(pay_amount * 100 as unsigned) - coalesce(use_integration, 0)\"",
    )]);
    let wrong = order(&mut shop.connect("mall").await).await;
    shop.execute(&format!(
        "update oms_order set use_integration = if(id = {wrong}, 1000, 0)"
    ))
    .await;

    let process = shop.run(&world, &[]);
    let read = "select count(old_orders) from order_book";
    eventually("the table is read", async || world.number(read).await == 1).await;
    let parked = format!("select count(*) from parked where orders = array['{wrong}']");
    eventually("the bad row is parked", async || world.number(&parked).await == 1).await;
    process.stop().await;

    assert_eq!(
        shop.texts("select status from oms_order where id in (101, 104)").await,
        ["0", "0"]
    );
    assert_eq!(world.number("select old_orders from order_book").await, 2);
    world.close().await;
}
