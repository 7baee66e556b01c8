//! Orders that do not meet `only` stay unchanged.

use shop_types::Recording;
use tests::World;

use super::callbacks::{LITEMALL, MALL4J, MALL4J_AT_OLD_ACCOUNT, finish};
use crate::shop::Shop;
use crate::support::orders::id;

#[tokio::test(flavor = "multi_thread")]
async fn one_excluded_order_leaves_all_orders_of_its_trade_unchanged() {
    let world = World::without_broker().await;
    let shop = Shop::open(&world, "mall4j").await;
    shop.enable_payments();
    shop.edit_file(&[("[payment]\n", "[payment]\nonly = 'shop_id = 1 -- own goods'\n")]);
    let orders = ["801", "803", "804", "999"].map(id);

    // 801 meets the condition, but shares its trade with 802.
    for seller in ["2", "null"] {
        shop.execute(&format!(
            "update tz_order set shop_id = {seller} where order_id in (802, 804)"
        ))
        .await;
        let before = shop.tables().await;

        assert_eq!(shop.connector().excluded_among(&orders).await.unwrap(), [id("801")]);
        for payment in [MALL4J, MALL4J_AT_OLD_ACCOUNT] {
            assert_eq!(payment.record_by_file(&shop).await, Ok(Recording::Excluded));
        }
        assert_eq!(shop.tables().await, before);
    }

    shop.execute("update tz_order set shop_id = 1").await;
    assert_eq!(shop.connector().excluded_among(&orders).await.unwrap(), []);
    assert_eq!(
        MALL4J.record_by_file(&shop).await,
        Ok(Recording::Paid(vec![id("801"), id("802")]))
    );
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_condition_sees_changes_that_commit_before_the_lock() {
    let world = World::without_broker().await;
    // With this log format, Overdue uses REPEATABLE READ.
    let shop = Shop::open_with(&world, "litemall", &["--log-bin=log", "--binlog-format=STATEMENT"]).await;
    shop.enable_payments();

    let customer = shop
        .lock_rows("select id from litemall_order where id = 401 for update")
        .await;
    let (recording, ()) = tokio::join!(LITEMALL.record_by_file(&shop), async {
        shop.wait_for_lock_waiter().await;
        assert!(finish(customer, &["insert into litemall_groupon (order_id) values (401)"]).await);
    });
    assert_eq!(recording, Ok(Recording::Excluded));

    shop.execute("update litemall_groupon set deleted = 1").await;
    assert_eq!(
        LITEMALL.record_by_file(&shop).await,
        Ok(Recording::Paid(vec![id("401")]))
    );
    world.close().await;
}
