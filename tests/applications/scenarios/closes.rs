//! The result of a close, and of the webhook that follows it.

use reqwest::StatusCode;
use serde_json::json;
use tests::{World, eventually};
use time::OffsetDateTime;

use crate::application::Application;
use crate::overdue::Overdue;
use crate::shop::Shop;
use crate::snapshot::Snapshot;

/// Duplicates a shop, lets the application cancel the orders in one copy and Overdue close them in the other, and
/// compares the databases.
pub(crate) async fn a_close_and_its_webhook_leave_the_same_database_as_a_cancel(
    world: &World,
    application: &'static Application,
) {
    // The allocations of the orders that stay open reveal stock that is released twice.
    let shop = Shop::open(world, application).await;
    assert!(shop.pay(&shop.place("plain").await).await);
    shop.place_each(application.excluded_kinds).await;
    let ids = shop.place_each(application.closed_kinds).await;
    eventually("the last piece is sold out", async || shop.is_sold_out().await).await;

    let before = Snapshot::take(&shop.database).await;
    let (shop, reference) = shop.duplicate().await;

    reference.cancel_each(&ids).await;
    eventually("the cancellation puts the last piece back on sale", async || {
        !reference.is_sold_out().await
    })
    .await;

    // The snapshots alone would miss an excluded order that closes after the others.
    let overdue = Overdue::configure(world, &shop).await;
    overdue.check(ids.len()).await;

    let process = overdue.run().await;
    for id in &ids {
        shop.wait_until_cancelled(id).await;
    }
    eventually("the webhook puts the last piece back on sale", async || {
        !shop.is_sold_out().await
    })
    .await;
    process.stop().await;

    let cancelled = Snapshot::take(&reference.database)
        .await
        .lines(&before, application.allowed_differences);
    let closed = Snapshot::take(&shop.database)
        .await
        .lines(&before, application.allowed_differences);
    shop.close().await;
    reference.close().await;

    let only_cancelled = cancelled
        .difference(&closed)
        .map(|line| format!("only after the cancel: {line}\n"));
    let only_closed = closed
        .difference(&cancelled)
        .map(|line| format!("only after the close:  {line}\n"));
    let differences: String = only_cancelled.chain(only_closed).collect();
    assert!(differences.is_empty(), "{differences}");
}

pub(crate) async fn the_receiver_rejects_a_wrong_signature(world: &World, application: &'static Application) {
    let shop = Shop::open(world, application).await;
    let wrong_signature = format!("v1,{}", data_encoding::BASE64.encode(&[0; 32]));

    for signature in [&wrong_signature, "malformed", ""] {
        let request = shop
            .post("overdue")
            .header("webhook-id", "evt_1")
            .header("webhook-timestamp", OffsetDateTime::now_utc().unix_timestamp())
            .header("webhook-signature", signature)
            .json(&json!({ "type": "order.closed", "subject": "1" }));

        assert_eq!(
            request.send().await.unwrap().status(),
            StatusCode::UNAUTHORIZED,
            "{signature:?}"
        );
    }

    shop.close().await;
}
