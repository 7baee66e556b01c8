//! A dry run beside a shop's job that has exceptions, and beside a checkout that begins with drafts.

use std::sync::Arc;

use database::Purpose;
use dry_run::{OrderReader, WatchingStore};
use shop_orders::TableBackend;
use store::orders::Orders as _;
use tests::{WatchReport, World, eventually};

use crate::shop::{Shop, id};

async fn watched_shop() -> Shop {
    let shop = Shop::empty(World::new().await).await;
    shop.execute(r#"alter table "Order" add source text default 'web', add note text"#)
        .await;
    shop.edit_file("minutes = 30", "minutes = 0.03");

    let output = shop.command(&["watch", "start"]).output().await.unwrap();
    assert!(output.status.success(), "{output:?}");
    shop
}

async fn report(shop: &Shop) -> WatchReport {
    WatchReport::of(shop.command(&["watch"])).await
}

/// Places 42 orders, every seventh of them by staff. Once they are due, the job closes all but those that meet
/// `spared`, and notes that in their rows. Returns the report.
async fn report_if_job_spares(spared: &str) -> WatchReport {
    let shop = watched_shop().await;
    let process = shop.start(Vec::new()).await;

    shop.execute(
        r#"insert into "Order" (id, source)
           select id, case id % 7 when 0 then 'staff' else 'web' end from generate_series(1, 42) id"#,
    )
    .await;
    let count = async |rows: &str| shop.world.query_i64(&format!("select count(*) from {rows}")).await;
    eventually("all are due", async || {
        count("watched_orders where decision = 'close'").await == 42
    })
    .await;

    let close = format!(r#"update "Order" set "orderStatus" = 'EXPIRED', note = 'timeout' where not ({spared})"#);
    shop.execute(&close).await;
    eventually("the job has passed over six", async || {
        count("watched_orders where status = 'pending'").await == 6 && report(&shop).await.ids("spared").len() == 6
    })
    .await;

    let report = report(&shop).await;
    process.stop().await;
    shop.finish().await;
    report
}

#[tokio::test(flavor = "multi_thread")]
async fn orders_that_the_job_spares_for_a_reason_block_going_live() {
    let blockers = report_if_job_spares("source = 'staff'").await.blockers();

    let reason = "6 of them, and 0 of the 36 that the job closed, have `source` = `staff` (such as 14, 21, 28)";
    assert!(blockers.contains(reason), "{blockers}");
}

#[tokio::test(flavor = "multi_thread")]
async fn orders_that_the_job_loses_block_nothing_although_its_close_changes_their_columns() {
    let report = report_if_job_spares("id in (2, 3, 17, 21, 30, 40)").await;

    assert_eq!(report.blockers(), "");
    assert!(
        report.0["not_verified"].to_string().contains("orders_spared"),
        "{report:?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_draft_gets_its_timeout_from_the_reading_that_finds_it_waiting() {
    let shop = watched_shop().await;
    shop.edit_file("minutes = 0.03", "minutes = 30");
    let process = shop.start(Vec::new()).await;
    process.stop().await;

    // No search runs, so only this reading can notice the change.
    let client = shop.world.client(2, Purpose::Shop);
    let tables = TableBackend::new(shop.connector(), client.clone());
    let store = WatchingStore::new(OrderReader::new(&client, Some(Arc::new(tables))));
    let timeouts_after_reading = async || {
        store.sync(&[id("1")], None).await.unwrap();
        shop.world
            .query_i64("select count(*) from outbox where order_id = '1'")
            .await
    };

    shop.execute(r#"insert into "Order" (id, "orderStatus") values (1, 'CART')"#)
        .await;
    assert_eq!(timeouts_after_reading().await, 0);

    shop.execute(r#"update "Order" set "orderStatus" = 'UNPAID'"#).await;
    assert_eq!([timeouts_after_reading().await, timeouts_after_reading().await], [1, 1]);
    assert_eq!(
        shop.world
            .query_i64("select count(*) from watched_orders where has_timeout")
            .await,
        1
    );
    shop.finish().await;
}
