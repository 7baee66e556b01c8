//! A shop without a gateway needs no amount in its file.

use serde_json::Value;
use tests::{World, simulator};

use crate::shop::Shop;

async fn shop_without_amount(world: World) -> Shop {
    let shop = Shop::empty(world).await;
    shop.edit_file("amount_minor = \"total * 100\"\ncurrency = \"CNY\"\n", "");
    shop
}

#[tokio::test(flavor = "multi_thread")]
async fn an_order_closes_and_only_its_event_has_the_placeholder() {
    let shop = shop_without_amount(World::new().await).await;
    shop.edit_file("minutes = 30", "minutes = 0.01");
    let amqp = shop.world.amqp_client().await;
    amqp.subscribe("events", "order.closed").await;
    let process = shop.start(vec![("OVERDUE_LISTEN", "127.0.0.1:0".to_owned())]).await;

    shop.place(1).await;

    let event: Value = serde_json::from_slice(&amqp.take("events", 1).await[0].body).unwrap();
    assert_eq!(event["data"]["amount_minor"], 0);
    assert_eq!(event["data"]["currency"], "XXX");
    assert_eq!(shop.state().await, "EXPIRED, stock 100");

    let base = process.http_base().await;
    for path in ["", "/orders", "/orders/1", "/orders?q=1"] {
        let response = tests::http::client().get(format!("{base}/console{path}")).send().await;
        let page = response.unwrap().error_for_status().unwrap().text().await.unwrap();
        assert!(!page.contains("XXX"), "{path}: {page}");
    }
    process.stop().await;

    shop.place(2).await;
    for arguments in [["order", "show", "1"], ["shop", "check", shop.file_path()]] {
        let output = shop.command(&arguments).output().await.unwrap();
        let text = String::from_utf8_lossy(&output.stdout);
        assert!(output.status.success(), "{output:?}");
        assert!(!text.contains("XXX") && !text.contains("amount 0"), "{text}");
    }
    shop.finish().await;
}

#[tokio::test]
async fn a_gateway_requires_the_amount() {
    let shop = shop_without_amount(World::without_broker().await).await;
    let simulator = simulator().await;

    for arguments in [&["run"][..], &["shop", "check", shop.file_path()]] {
        let output = shop
            .command(arguments)
            .envs(simulator.stripe_settings())
            .output()
            .await
            .unwrap();

        assert_eq!(output.status.code(), Some(2), "{output:?}");
        assert!(
            String::from_utf8_lossy(&output.stderr).contains("add `amount_minor`"),
            "{output:?}"
        );
    }
    shop.finish().await;
}
