//! Orders are called as shops call them, in messages as frameworks write them.

use order::OrderId;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::json;
use tests::{Stock, World};

use crate::api::Server;
use crate::foreign_ids::IDS;

fn path(id: &str) -> String {
    format!("/orders/{}", utf8_percent_encode(id, NON_ALPHANUMERIC))
}

#[tokio::test(flavor = "multi_thread")]
async fn an_order_is_the_same_order_everywhere_whatever_it_is_called() {
    let world = World::new().await;
    world.add_stock("tea", 100).await;
    let server = Server::start(&world, &[]).await;
    let (relay, worker) = (world.start_relay(), world.start_worker());
    let longest = "单".repeat(42) + "12";
    for id in IDS.into_iter().chain([longest.as_str()]) {
        // By the API, its timeout through outbox, lane and worker.
        let new = json!({
            "id": id, "items": [{ "sku": "tea", "quantity": 1 }], "amount_minor": 1, "currency": "CNY", "payment_timeout_s": 1,
        });
        let (status, created) = server.post("/orders", new).await;
        assert_eq!((status.as_u16(), created["id"].as_str()), (201, Some(id)), "{created}");
        world.wait_for_status(&OrderId::new(id).unwrap(), "closed").await;
        let (_, shown) = server.get(&path(id)).await;
        assert_eq!(
            (shown["id"].as_str(), shown["status"].as_str()),
            (Some(id), Some("closed")),
            "{shown}"
        );
        let (status, timeline) = server.get(&format!("{}/timeline", path(id))).await;
        assert!(
            status.is_success() && timeline.to_string().contains("payment timeout"),
            "{timeline}"
        );
        let shown = world.run_cli(&["order", "show", "--", id]).await;
        assert!(String::from_utf8_lossy(&shown.stdout).contains("closed"), "{shown:?}");
    }
    assert_eq!(world.stock_levels("tea").await, Stock::available(100));
    relay.stop().await;
    worker.stop().await;
    world.assert_audit_clean().await;
    world.close().await;
}
