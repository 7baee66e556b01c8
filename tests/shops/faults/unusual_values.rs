//! Strings and IDs that MySQL could misinterpret.

use shop_file::ShopFile;
use store::orders::ItemReply;
use tests::World;

use crate::shop::Shop;
use crate::support::mall;
use crate::support::orders::{assert_all_done, assert_done, id, load_for_close, reply_of, settle};

#[tokio::test(flavor = "multi_thread")]
async fn strings_with_special_characters_are_written_unchanged() {
    const ORDER_NUMBERS: [&str; 5] = [
        "it's",
        r"C:\'; drop table notes; -- ",
        "茶 🍵\n\"?\" :number",
        "",
        "' or ''='",
    ];

    let world = World::without_broker().await;
    let shop = Shop::open(&world, "mall").await;
    shop.execute(
        "create table notes (order_id bigint, note varchar(100) collate utf8mb4_bin, amount decimal(10, 2), at datetime)
             charset utf8mb4;
         alter table oms_order convert to character set utf8mb4; update oms_order set status = 4",
    )
    .await;

    let mut connection = shop.connect("mall").await;
    for (id, order_number) in (2001_i64..).zip(ORDER_NUMBERS) {
        let order = "insert into oms_order (id, member_id, create_time, pay_amount, status, order_sn)
                     values (?, 1, '2026-01-05 10:00:00', 1.50, 0, ?)";
        sqlx::query(order)
            .bind(id)
            .bind(order_number)
            .execute(&mut connection)
            .await
            .unwrap();
    }

    let step = r#"[[close.step]]
rows = """select id as order_id, order_sn as number, -pay_amount as amount, create_time as at
          from oms_order where id in (:orders)"""
must_change = ["insert into notes values (:order_id, :number, 1-:amount, :at) -- a comment"]

# Reserved stock."#;
    shop.edit_file(&[("# Reserved stock.", step)]);

    let store = shop.store(&world);
    let requests = load_for_close(&*store, &["2001", "2002", "2003", "2004", "2005"]).await;
    let reply = settle(&*store, &requests).await;

    assert_all_done(&reply);
    let query = "select note from notes order by order_id";
    assert_eq!(shop.query_column(query).await, ORDER_NUMBERS);
    let query = "select distinct concat(amount, ' ', at) from notes";
    assert_eq!(shop.query_column(query).await, ["2.50 2026-01-05 10:00:00"]);
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn ids_match_exactly_despite_type_coercion_and_collation() {
    let world = World::without_broker().await;
    let shop = Shop::open(&world, "mall").await;

    assert_numeric_ids_match_exactly(&world, &shop).await;
    assert_string_ids_match_exactly(&world, &shop).await;
    world.close().await;
}

/// MySQL converts strings such as `101abc` to numbers when it compares them with a numeric column.
async fn assert_numeric_ids_match_exactly(world: &World, shop: &Shop) {
    let lookalikes = ["101abc", "0101", "101.0", "1e2"].map(id);
    let mut ids = lookalikes.to_vec();
    ids.push(id("101"));

    let loaded = shop.store(world).sync(&ids, None).await.unwrap();

    for id in &lookalikes {
        assert_eq!(loaded.items[id], ItemReply::Unknown, "{id}");
    }
    assert_done(&loaded, "101");
}

/// The default collation ignores case.
async fn assert_string_ids_match_exactly(world: &World, shop: &Shop) {
    shop.execute(
        "create table shop_order (id varchar(40) primary key, status int, created int, sku int) default charset utf8mb4;
         insert into shop_order values ('A1', 0, 1767607200, 201), ('订单-''2', 0, 1767607200, 201)",
    )
    .await;
    let text = r#"
        [orders]
        table = "shop_order"
        id = "id"
        waiting = "status = 0"
        paid = "status = 1"
        created = "created"
        minutes = "(select normal_order_overtime from oms_order_setting where id = 1)"
        amount_minor = "19.99e0 * 100"
        currency = "CNY"
        [close]
        set = "status = 2"
        [[close.step]]
        must_change = ["""update pms_sku_stock s join shop_order o on o.sku = s.id
                          set s.lock_stock = s.lock_stock - 1 where o.id = :order_id"""]
    "#;
    let store = shop.store_with_file(world, ShopFile::parse("shop.toml", text).unwrap());

    let loaded = store.sync(&["a1", "A1", "订单-'2"].map(id), None).await.unwrap();
    assert_eq!(*reply_of(&loaded, "a1"), ItemReply::Unknown);

    let requests = load_for_close(&*store, &["A1", "订单-'2"]).await;
    assert_eq!(requests[0].deadline.to_string(), "2026-01-05T12:00:00Z");
    let reply = settle(&*store, &requests).await;
    assert_all_done(&reply);
    assert_eq!(shop.query_column("select status from shop_order").await, ["2", "2"]);
    assert_eq!(mall::reserved_stock(shop, 201).await, 2);
}
