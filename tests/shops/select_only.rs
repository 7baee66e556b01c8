//! Files with hooks, for a user who may only read. No test here calls a hook.

use connector::SampleDetail;
use tests::{World, eventually};

use crate::shop::Shop;
use crate::small_shop::due_orders;
use crate::support::process::assert_contains_all;

const HOOKS: &str = "cancelled = 'status = 2'
[close]
hook = 'https://shop.invalid/overdue'
[payment]
hook = 'https://shop.invalid/overdue'";

#[tokio::test(flavor = "multi_thread")]
async fn hooks_need_only_select_but_on_the_primary_server() {
    let world = World::without_broker().await;
    let shop = Shop::open_small(&world).await;
    shop.set_steps("");
    shop.edit_file(&[("[close]\nset = \"status = 2\"", HOOKS)]);
    shop.execute("alter table orders engine = MyISAM").await;
    assert_select_suffices(&shop).await;

    shop.execute("rename table orders to sales; create view orders as select * from sales")
        .await;
    assert_select_suffices(&shop).await;

    // A failover turns the server into a replica while Overdue is connected.
    let connector = shop.connector_at(&shop.clerk_url());
    connector.load(&due_orders()).await.unwrap();
    shop.execute("set global read_only = 1").await;

    eventually("loads fail", async || connector.load(&due_orders()).await.is_err()).await;
    assert_contains_all(
        &connector.ready().await.unwrap_err().to_string(),
        &["outdated", "primary"],
    );
    assert!(connector.check(&[], &[]).await.unwrap().has_errors());
    world.close().await;
}

async fn assert_select_suffices(shop: &Shop) {
    let connector = shop.connector_at(&shop.clerk_url());

    connector.ready().await.unwrap();
    connector.new_orders(None).await.unwrap().poll().await.unwrap();
    connector.waiting_after(None).await.unwrap();
    connector.sample(SampleDetail::Full).await.unwrap();
    assert_eq!(connector.examine().await.unwrap(), []);

    let report = connector.check(&[], &[]).await.unwrap();
    assert_eq!((report.hook_orders.len(), report.trials.len()), (3, 0));
    assert!(
        !report.has_errors() && !format!("{report:?}").contains("grant"),
        "{report:#?}"
    );
}
