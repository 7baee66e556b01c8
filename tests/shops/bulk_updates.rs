//! Rows with the same change get one statement, which must have the effect of a statement per row.

use store::{Actor, ClosedOrder, ItemReply, Reply};
use tests::World;

use crate::shop::{Shop, load, reply_of};

/// Opens mall with a due order for each of these lines, given as SKU and quantity. The IDs are 1, 2 and so on. The SKUs
/// 1 to 4 have 9 reserved pieces each.
async fn mall(world: &World, lines: &[(u32, u32)]) -> Shop {
    let shop = Shop::open(world, "mall").await;
    shop.execute(
        "delete from oms_order; delete from pms_sku_stock;
         insert into pms_sku_stock (id, sku_code, lock_stock) values (1, '', 9), (2, '', 9), (3, '', 9), (4, '', 9)",
    )
    .await;
    for (id, (sku, quantity)) in (1..).zip(lines) {
        shop.execute(&format!(
            "insert into oms_order (id, member_id, create_time, pay_amount, status)
                 values ({id}, 1, '2026-01-05', 1, 0);
             insert into oms_order_item (order_id, product_sku_id, product_quantity) values ({id}, {sku}, {quantity})"
        ))
        .await;
    }
    shop
}

/// Closes all orders together, in a new process.
async fn close(world: &World, shop: &Shop) -> Reply<ClosedOrder> {
    let (store, ids) = (shop.store(world), shop.texts("select id from oms_order").await);
    let requests = load(&*store, &ids.iter().map(String::as_str).collect::<Vec<_>>()).await;
    store.settle(&requests, &Actor::on_timeout("test"), None).await.unwrap()
}

async fn reserved(shop: &Shop) -> Vec<String> {
    shop.texts("select lock_stock from pms_sku_stock order by id").await
}

fn assert_refused(reply: &Reply<ClosedOrder>, id: &str, reason: &str) {
    assert!(
        matches!(reply_of(reply, id), ItemReply::Refused(why) if why.contains(reason)),
        "{id}: {reply:?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn equal_changes_share_a_statement_and_each_line_counts() {
    let world = World::new().await;
    let shop = mall(&world, &[(1, 1), (2, 1), (3, 2), (4, 2), (1, 1), (2, 1), (1, 3)]).await;
    let before = shop.status("Com_update").await;
    close(&world, &shop).await;
    assert_eq!(reserved(&shop).await, ["4", "7", "7", "7"]);
    assert_eq!(
        shop.status("Com_update").await - before,
        5,
        "one for the orders, four for seven lines"
    );
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_row_that_is_missing_or_refused_keeps_only_its_own_order_open() {
    let world = World::new().await;
    let shop = mall(&world, &[(1, 2), (2, 2), (3, 2), (4, 2), (999, 2)]).await;
    shop.execute(
        "update pms_sku_stock set lock_stock = 1 where id = 2;
         create trigger frozen before update on pms_sku_stock for each row
             if new.id = 3 then signal sqlstate '45000' set message_text = 'frozen'; end if",
    )
    .await;
    let reply = close(&world, &shop).await;
    for (id, reason) in [("2", "matched no row"), ("3", "frozen"), ("5", "999")] {
        assert_refused(&reply, id, reason);
    }
    assert_eq!(reserved(&shop).await, ["7", "1", "9", "7"]);
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_null_does_not_empty_the_stock() {
    let world = World::new().await;
    let shop = mall(&world, &[(1, 1), (2, 1), (3, 1)]).await;
    shop.edit(&[(":sku and lock_stock >= :quantity", ":sku")]);
    shop.execute("update oms_order_item set product_quantity = null where order_id = 3")
        .await;
    assert_refused(&close(&world, &shop).await, "3", "is null");
    assert_eq!(reserved(&shop).await, ["8", "8", "9", "9"]);
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn two_rows_of_one_key_do_not_hide_that_another_is_missing() {
    let world = World::new().await;
    let shop = mall(&world, &[(1, 1), (999, 1)]).await;
    for table in [
        "alter table pms_sku_stock drop primary key, add primary key (id, sku_code);
         insert into pms_sku_stock (id, sku_code, lock_stock) values (1, 'second', 9)",
        // Both `1` and `01` equal the number 1.
        "alter table pms_sku_stock modify id varchar(9); update pms_sku_stock set id = '01' where sku_code = 'second';
         alter table pms_sku_stock drop primary key, add primary key (id); update oms_order set status = 0",
    ] {
        shop.execute(table).await;
        assert_refused(&close(&world, &shop).await, "2", "matched no row");
    }
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_close_of_several_rows_holds_none_while_it_waits_for_a_customer() {
    let world = World::new().await;
    let shop = mall(&world, &[(1, 1), (2, 1)]).await;
    let mut customer = shop.hold("select id from pms_sku_stock where id = 2 for update").await;
    tokio::join!(close(&world, &shop), async {
        shop.until_a_transaction_waits().await;
        let take = "update pms_sku_stock set lock_stock = lock_stock + 5 where id = 1; commit";
        sqlx::raw_sql(take).execute(&mut customer).await.unwrap();
    });
    // On a slow machine, the first close has given up its wait.
    close(&world, &shop).await;
    assert_eq!(reserved(&shop).await, ["13", "8", "9", "9"]);
    world.close().await;
}
