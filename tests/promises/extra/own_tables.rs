//! The API and the CLI work on a shop's own tables, exposed through the documented views.

use reqwest::StatusCode;
use serde_json::json;
use tests::World;

use crate::api::Server;
use crate::own_tables::{insert_shop_order, world_with_shop_tables};

// The order IDs are numeric, so that they fit both column types.
const TO_PAY: &str = "842";
const TO_CANCEL: &str = "843";
const NOT_DUE: &str = "844";
const OVERDUE: &str = "845";

#[tokio::test(flavor = "multi_thread")]
async fn api_and_cli_work_through_views() {
    for id_type in ["bigint", r#"varchar(40) collate "und-x-icu""#] {
        let world = world_with_shop_tables(id_type).await;
        let server = Server::start(&world, &[]).await;

        insert_shop_order(&world, OVERDUE, -1).await;
        for id in [TO_PAY, TO_CANCEL, NOT_DUE] {
            insert_shop_order(&world, id, 3600).await;
            assert_shown_as_pending(&world, &server, id).await;
        }

        assert_pay_and_cancel_work(&server).await;
        assert_only_an_overdue_order_can_be_closed(&world, &server).await;
        assert_searches_work(&world).await;

        let output = world.run_cli(&["stock", "add", "tea", "10"]).await;
        assert!(output.status.success(), "{output:?}");

        // The doctor may have findings (exit code 1), but must complete its checks.
        let output = world.run_cli(&["doctor"]).await;
        assert!(matches!(output.status.code(), Some(0 | 1)), "{output:?}");

        world.assert_audit_clean().await;
        world.close().await;
    }
}

async fn assert_shown_as_pending(world: &World, server: &Server, id: &str) {
    let (status, body) = server.get(&format!("/orders/{id}")).await;
    assert_eq!(status, StatusCode::OK);
    assert_eq!(body["status"], "pending");
    assert_eq!(body["amount_minor"], 1999);

    let output = world.run_cli(&["order", "show", id]).await;
    assert!(
        String::from_utf8_lossy(&output.stdout).contains("pending"),
        "{output:?}"
    );
}

async fn assert_pay_and_cancel_work(server: &Server) {
    let payment = json!({ "transaction_id": "4200" });
    let (status, _) = server.post(&format!("/orders/{TO_PAY}/pay"), payment).await;
    assert_eq!(status, StatusCode::OK);

    let (status, _) = server.post(&format!("/orders/{TO_CANCEL}/cancel"), json!({})).await;
    assert_eq!(status, StatusCode::OK);

    let (status, body) = server.post(&format!("/orders/{TO_CANCEL}/pay"), json!({})).await;
    assert_eq!(status, StatusCode::CONFLICT);
    assert_eq!(body["type"], "urn:overdue:problem:order-not-pending");
}

/// An early close moves the deadline, which is impossible here because the view computes that column.
async fn assert_only_an_overdue_order_can_be_closed(world: &World, server: &Server) {
    let (status, body) = server.close(NOT_DUE, "key-1", "sold out").await;
    assert_eq!(status, StatusCode::UNPROCESSABLE_ENTITY, "{body}");
    let detail = body["detail"].as_str().unwrap();
    assert!(detail.contains("change it in the shop's own table"), "{body}");

    let (status, body) = server.close(OVERDUE, "key-2", "sold out").await;
    match status {
        StatusCode::OK => assert_eq!(body["status"], "closed"),
        // On a slow machine, the response comes before the close is done.
        StatusCode::ACCEPTED => assert_eq!(body["status"], "pending"),
        _ => panic!("{status}: {body}"),
    }
    world.wait_for_status(&OVERDUE.parse().unwrap(), "closed").await;
}

async fn assert_searches_work(world: &World) {
    let mut connection = world.connection().await;

    let found = shop::orders_like(&mut connection, "84", 10).await.unwrap();
    let ids: Vec<_> = found.iter().map(|order| order.id.as_str()).collect();
    assert_eq!(ids, [TO_PAY, TO_CANCEL, NOT_DUE, OVERDUE]);

    assert!(shop::overdue_orders(&mut connection, 10).await.unwrap().is_empty());
}
