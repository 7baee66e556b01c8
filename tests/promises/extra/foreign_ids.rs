//! Order IDs in the formats that shops use, including special characters and the maximum length.

use order::OrderId;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::json;
use tests::{Stock, World};

use crate::api::Server;
use crate::foreign_ids::UNUSUAL_IDS;

fn order_path(id: &str) -> String {
    format!("/orders/{}", utf8_percent_encode(id, NON_ALPHANUMERIC))
}

#[tokio::test(flavor = "multi_thread")]
async fn unusual_order_ids_work_in_the_api_the_broker_and_the_cli() {
    let world = World::new().await;
    world.add_stock("tea", 100).await;
    let server = Server::start(&world, &[]).await;
    let relay = world.start_relay();
    let worker = world.start_worker();

    // 128 bytes.
    let longest = "单".repeat(42) + "12";
    for id in UNUSUAL_IDS.into_iter().chain([longest.as_str()]) {
        let new = json!({
            "id": id, "items": [{ "sku": "tea", "quantity": 1 }],
            "amount_minor": 1, "currency": "CNY", "payment_timeout_s": 1,
        });
        let (status, created) = server.post("/orders", new).await;
        assert_eq!(status, 201, "{created}");
        assert_eq!(created["id"], id);

        // The ID passes through the outbox, the broker and the worker.
        world.wait_for_status(&OrderId::new(id).unwrap(), "closed").await;
        let (_, shown) = server.get(&order_path(id)).await;
        assert_eq!(shown["id"], id, "{shown}");
        assert_eq!(shown["status"], "closed", "{shown}");

        let (status, timeline) = server.get(&format!("{}/timeline", order_path(id))).await;
        assert!(
            status.is_success() && timeline.to_string().contains("payment timeout"),
            "{timeline}"
        );

        let output = world.run_cli(&["order", "show", "--", id]).await;
        assert!(String::from_utf8_lossy(&output.stdout).contains("closed"), "{output:?}");
    }

    assert_eq!(world.stock_levels("tea").await, Stock::available(100));
    relay.stop().await;
    worker.stop().await;
    world.assert_audit_clean().await;
    world.close().await;
}
