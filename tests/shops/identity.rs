//! Order IDs that a shop reuses after it empties or restores its table.

use gateway_sim::{Simulator, State};
use tests::{World, eventually, simulator};

use crate::shop::Shop;
use crate::support::litemall::{self, CLOSED, PAID, UNPAID, start_with_wechat};
use crate::support::process::wait_for_rows;

async fn place_unpaid_order(shop: &Shop, simulator: &Simulator, id: u32, trade_no: &str) {
    litemall::open_trade(simulator, trade_no);
    litemall::place_order(shop, Some(id), trade_no).await;
}

/// Places an order that is paid at the gateway, but not yet in the shop.
async fn place_paid_order(shop: &Shop, simulator: &Simulator, id: u32, trade_no: &str) {
    litemall::open_trade(simulator, trade_no);
    assert!(simulator.ledger().pay(trade_no));
    litemall::place_order(shop, Some(id), trade_no).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn new_orders_inherit_nothing_and_a_lost_payment_goes_to_an_operator() {
    let world = World::new().await;
    let simulator = simulator().await;
    let shop = litemall::open(&world).await;
    shop.edit_file(&[(
        "[close]",
        "[payment]\nset = \"order_status = 201, pay_time = :paid_at\"\n[close]",
    )]);
    shop.execute("truncate litemall_order").await;
    let process = start_with_wechat(&shop, &world, &simulator).await;
    wait_for_rows(&world, 1, "order_book where seen_until is not null").await;

    place_paid_order(&shop, &simulator, 1, "paid-1").await;
    place_paid_order(&shop, &simulator, 2, "paid-2").await;
    place_unpaid_order(&shop, &simulator, 3, "unpaid-3").await;
    wait_for_rows(&world, 3, "orders where status <> 'pending'").await;

    // New orders get the same IDs, and only their own trades decide their status.
    shop.execute("truncate litemall_order").await;
    place_unpaid_order(&shop, &simulator, 1, "unpaid-4").await;
    place_paid_order(&shop, &simulator, 2, "paid-5").await;
    place_paid_order(&shop, &simulator, 3, "paid-6").await;
    wait_for_rows(&world, 6, "orders where status <> 'pending'").await;

    let statuses = async || {
        shop.query_column("select order_status from litemall_order order by id")
            .await
    };
    assert_eq!(statuses().await, [CLOSED, PAID, PAID]);
    eventually("the unpaid trade is closed", async || {
        simulator.ledger().trade("unpaid-4").unwrap().state == State::Closed
    })
    .await;
    let rows = "payments join replaced_orders using (order_id) where state = 'paid'";
    wait_for_rows(&world, 2, rows).await;
    world.assert_audit_clean().await;

    // A backup from before the payment is restored.
    let update = "update litemall_order set order_status = 101, pay_time = null where id = 2";
    shop.execute(update).await;
    let rows = "parked where state = 'held' and orders = '{2}' and detail like '%pending again%'";
    wait_for_rows(&world, 1, rows).await;
    assert_eq!(statuses().await, [CLOSED, UNPAID, PAID]);
    assert_eq!(world.query_i64("select count(*) from refunds").await, 0);

    process.stop().await;
    world.close().await;
}

#[test]
fn an_alias_or_a_join_does_not_change_the_name_of_the_table() {
    let name = |table: &str| {
        let text = tests::shop_file_text("mall").replace("table = \"oms_order\"", &format!("table = '{table}'"));
        let file = shop_file::ShopFile::parse("shop.toml", &text).unwrap();
        crate::shop::mysql_connector(file, "mysql://root@127.0.0.1/mall")
            .profile()
            .table
            .clone()
    };

    for table in [
        "oms_order o",
        "`mall`.`oms_order` AS o",
        "oms_order o join ums_member m on m.id = o.member_id",
    ] {
        assert_eq!(name(table), "mall.oms_order", "{table}");
    }
    assert_eq!(name("Orders o"), "mall.Orders");
}
