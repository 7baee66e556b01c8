//! The page of an order and `overdue order show` for a shop in MySQL.

use tests::World;
use tests::order_states::{Readers, SHOP_FILE, insert_records, shop_table};

use crate::shop::Shop;

#[tokio::test(flavor = "multi_thread")]
async fn page_and_command_report_the_same_states() {
    let world = World::without_topology(&[]).await;
    insert_records(&world).await;

    let shop = Shop::open_small(&world).await;
    shop.execute(&shop_table("datetime", "utc_timestamp()")).await;
    shop.write_file(SHOP_FILE, &[]);
    let readers = Readers::start(&world, |arguments| shop.command(&world, arguments)).await;

    readers.assert_all().await;

    readers.stop().await;
    world.close().await;
}
