//! Rows with the same change get one statement, which must have the effect of a statement per row.

use store::orders::{ClosedOrder, Reply};
use tests::World;

use crate::locks::commit_during_close;
use crate::shop::Shop;
use crate::support::orders::{assert_rejected, id, load_for_close, settle};

/// A due order with a single line.
struct Order {
    sku: u32,
    quantity: u32,
}

const UNKNOWN_SKU: u32 = 999;

/// Opens mall with these orders, numbered from 1. The SKUs 1 to 4 have 9 reserved units each.
async fn open_mall(world: &World, orders: &[Order]) -> Shop {
    let shop = Shop::open(world, "mall").await;
    shop.execute(
        "delete from oms_order; delete from pms_sku_stock;
         insert into pms_sku_stock (id, sku_code, lock_stock) values (1, '', 9), (2, '', 9), (3, '', 9), (4, '', 9)",
    )
    .await;

    for (id, Order { sku, quantity }) in (1..).zip(orders) {
        shop.execute(&format!(
            "insert into oms_order (id, member_id, create_time, pay_amount, status)
                 values ({id}, 1, '2026-01-05', 1, 0);
             insert into oms_order_item (order_id, product_sku_id, product_quantity) values ({id}, {sku}, {quantity})"
        ))
        .await;
    }
    shop
}

/// Closes all orders together, with a new store.
async fn close_all(world: &World, shop: &Shop) -> Reply<ClosedOrder> {
    let store = shop.store(world);
    let ids = shop.query_column("select id from oms_order").await;

    let requests = load_for_close(&*store, &ids).await;
    settle(&*store, &requests).await
}

async fn reserved_per_sku(shop: &Shop) -> Vec<String> {
    shop.query_column("select lock_stock from pms_sku_stock order by id")
        .await
}

#[tokio::test(flavor = "multi_thread")]
async fn equal_changes_share_a_statement_and_each_line_counts() {
    let world = World::without_broker().await;
    let orders = [
        Order { sku: 1, quantity: 1 },
        Order { sku: 2, quantity: 1 },
        Order { sku: 3, quantity: 2 },
        Order { sku: 4, quantity: 2 },
        Order { sku: 1, quantity: 1 },
        Order { sku: 2, quantity: 1 },
        Order { sku: 1, quantity: 3 },
    ];
    let shop = open_mall(&world, &orders).await;
    let updates_before = shop.server_counter("Com_update").await;

    close_all(&world, &shop).await;

    assert_eq!(reserved_per_sku(&shop).await, ["4", "7", "7", "7"]);
    assert_eq!(
        shop.server_counter("Com_update").await - updates_before,
        5,
        "one for the orders, four for seven lines"
    );
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_missing_or_rejected_row_keeps_only_its_own_order_open() {
    let world = World::without_broker().await;
    let orders = [1, 2, 3, 4, UNKNOWN_SKU].map(|sku| Order { sku, quantity: 2 });
    let shop = open_mall(&world, &orders).await;
    shop.execute(
        "update pms_sku_stock set lock_stock = 1 where id = 2;
         create trigger frozen before update on pms_sku_stock for each row
             if new.id = 3 then signal sqlstate '45000' set message_text = 'frozen'; end if",
    )
    .await;

    let reply = close_all(&world, &shop).await;

    assert_rejected(&reply, "2", "matched no row");
    assert_rejected(&reply, "3", "frozen");
    assert_rejected(&reply, "5", "999");
    assert_eq!(reserved_per_sku(&shop).await, ["7", "1", "9", "7"]);
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_null_quantity_is_rejected_instead_of_erasing_the_stock() {
    let world = World::without_broker().await;
    let orders = [1, 2, 3].map(|sku| Order { sku, quantity: 1 });
    let shop = open_mall(&world, &orders).await;
    shop.edit_file(&[(":sku and lock_stock >= :quantity", ":sku")]);
    let update = "update oms_order_item set product_quantity = null where order_id = 3";
    shop.execute(update).await;

    let reply = close_all(&world, &shop).await;

    assert_rejected(&reply, "3", "is null");
    assert_eq!(reserved_per_sku(&shop).await, ["8", "8", "9", "9"]);
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_key_that_matches_two_rows_does_not_hide_a_missing_row() {
    let world = World::without_broker().await;
    let orders = [1, UNKNOWN_SKU].map(|sku| Order { sku, quantity: 1 });
    let shop = open_mall(&world, &orders).await;

    for make_key_ambiguous in [
        "alter table pms_sku_stock drop primary key, add primary key (id, sku_code);
         insert into pms_sku_stock (id, sku_code, lock_stock) values (1, 'second', 9)",
        // Both `1` and `01` equal the number 1.
        "alter table pms_sku_stock modify id varchar(9); update pms_sku_stock set id = '01' where sku_code = 'second';
         alter table pms_sku_stock drop primary key, add primary key (id); update oms_order set status = 0",
    ] {
        shop.execute(make_key_ambiguous).await;
        assert_rejected(&close_all(&world, &shop).await, "2", "matched no row");
    }
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_bulk_update_holds_no_locks_while_it_waits_for_a_customer() {
    let world = World::without_broker().await;
    let orders = [1, 2].map(|sku| Order { sku, quantity: 1 });
    let shop = open_mall(&world, &orders).await;
    let customer = shop
        .lock_rows("select id from pms_sku_stock where id = 2 for update")
        .await;

    // The customer also needs SKU 1, which would deadlock if the waiting close had it locked.
    let reserve = "update pms_sku_stock set lock_stock = lock_stock + 5 where id = 1";
    let ids = shop.query_column("select id from oms_order").await;
    let ids = Vec::from_iter(ids.iter().map(|text| id(text)));
    commit_during_close(&shop, (customer, reserve), (&shop.url(), &ids)).await;

    assert_eq!(reserved_per_sku(&shop).await, ["13", "8", "9", "9"]);
    world.close().await;
}
