//! `overdue shop test-hook` with this driver's snapshots. `tests/postgres_shops/test_hook` covers its logic.

use sqlx::{AssertSqlSafe, MySqlPool};
use tests::{HOOK_KEY, Reply, ShopHook, World};

use crate::shop::Shop;

/// Starts a hook that cancels the orders that meet a condition.
async fn start_hook(shop: &Shop, condition: &'static str) -> ShopHook {
    let pool = MySqlPool::connect(&shop.url()).await.unwrap();

    ShopHook::start(move |request| {
        let pool = pool.clone();
        let id = request["order_id"].as_str().unwrap();
        let close = format!(
            "begin;
             select {condition} into @cancel from orders where id = {id} for update;
             update orders set status = 2 where id = {id} and @cancel;
             update skus set stock = stock + 2 where id = 1 and @cancel;
             insert into ledger (order_id) select {id} from dual where @cancel;
             commit"
        );

        async move {
            sqlx::raw_sql(AssertSqlSafe(close)).execute(&pool).await.unwrap();
            Reply::status(200)
        }
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reader_sees_a_second_close_also_in_a_table_without_transactions() {
    let world = World::without_broker().await;
    let shop = Shop::open_small(&world).await;
    shop.execute("alter table ledger engine = MyISAM").await;

    for (condition, code, expected) in [
        ("status = 0", 0, "closed once"),
        ("status <> 1", 1, "twice in ledger, skus"),
    ] {
        shop.reopen_orders().await;
        shop.execute("update orders set status = 1 where id = 11").await;

        let hook = start_hook(&shop, condition).await;
        let close = format!("cancelled = 'status = 2'\n[close]\nhook = {:?}", hook.url());
        shop.set_steps("");
        shop.edit_file(&[("[close]\nset = \"status = 2\"", &close)]);

        let output = shop
            .command(&world, &["shop", "test-hook", &shop.file_path(), "9", "10", "11"])
            .args(["--grace", "1ms"])
            .env("OVERDUE_SHOP_DATABASE_URL", shop.clerk_url())
            .env("OVERDUE_SHOP_HOOK_KEY", HOOK_KEY)
            .env("OVERDUE_SHOP_CALL_TIMEOUT", "20s")
            .output()
            .await
            .unwrap();

        assert_eq!(output.status.code(), Some(code), "{output:?}");
        assert!(String::from_utf8_lossy(&output.stdout).contains(expected), "{output:?}");
    }

    world.close().await;
}
