//! The search by number in MySQL, which converts between strings and numbers without an error.

use connector::{Connector, OrderKey, SkipReason};
use tests::World;

use crate::shop::Shop;
use crate::support::orders::id;

/// Returns the IDs of the orders that match, after asserting that all keys were searched.
async fn found(connector: &dyn Connector, text: &str) -> String {
    let found = connector.find(&[text.to_owned()], 10).await.unwrap();
    assert_eq!(found.skipped, [], "{text}");

    let ids: Vec<&str> = found.matches.iter().map(|(id, _)| id.as_str()).collect();
    ids.join(" ")
}

#[tokio::test(flavor = "multi_thread")]
async fn numbers_of_any_type_match_exactly_and_need_an_index_in_a_large_table() {
    let world = World::without_broker().await;
    let shop = Shop::open_small(&world).await;
    shop.set_steps("");
    shop.write_file(
        &shop.file_text(),
        &[("[close]", "number = 'sn'\npublished_as = 'number'\n[close]")],
    );

    // The numbers of the orders 10 and 11 are the same floating-point value.
    let numbers = "alter table orders add sn bigint; update orders set sn = if(id = 9, 0, 2026123100000000000 + id)";
    shop.execute(numbers).await;

    for column in [
        "bigint unsigned",
        "decimal(30)",
        "varbinary(32)",
        "varchar(32) character set latin1",
    ] {
        shop.execute(&format!("alter table orders modify sn {column}")).await;
        let connector = shop.connector_at(&shop.clerk_url());

        assert_eq!(found(&*connector, "2026123100000000011").await, "11", "{column}");
        for text in ["abc", "9abc", "2026123100000000011x", "0.0", "订单😀"] {
            assert_eq!(found(&*connector, text).await, "", "{column}: {text}");
        }

        let published = ["2026123100000000011", "9", "9abc", "订单😀"].map(id);
        let orders = connector.orders_numbered(&published).await.unwrap();
        assert_eq!(
            published.map(|number| orders[&number].as_ref().unwrap().len()),
            [1, 0, 0, 0],
            "{column}"
        );
    }

    for bit in 4..17 {
        let double = format!("insert into orders (id, status) select id + (1 << {bit}), 2 from orders");
        shop.execute(&double).await;
    }
    shop.execute("analyze table orders").await;

    let connector = shop.connector();
    let skipped = connector.find(&["0".to_owned()], 10).await.unwrap().skipped;
    let [(OrderKey::Number, SkipReason::NoIndex(Some(index)))] = &skipped[..] else {
        panic!("{skipped:?}");
    };

    shop.execute(index).await;
    assert_eq!(found(&*connector, "0").await, "9");
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn trades_in_another_table_lead_to_all_their_orders() {
    let world = World::without_broker().await;
    let shop = Shop::open(&world, "mall4j").await;
    shop.execute("update tz_order_settlement set pay_no = 'joint'").await;

    let query = "select order_id from tz_order join tz_order_settlement using (order_number) order by order_id";
    let ids = shop.query_column(query).await;

    assert!(ids.len() > 1, "{ids:?}");
    assert_eq!(found(&*shop.connector(), "joint").await, ids.join(" "));
    world.close().await;
}
