//! A shop's own tables, of its own types, behind the views that the contract shows: all works on them that works on Overdue's.

use reqwest::{Method, StatusCode};
use serde_json::json;

use crate::api::Server;
use crate::own_tables::{order, world_over};

#[tokio::test(flavor = "multi_thread")]
async fn api_and_commands_work_on_them_too() {
    for number in ["bigint", r#"varchar(40) collate "und-x-icu""#] {
        let world = world_over(number).await;
        let server = Server::start(&world, &[]).await;
        order(&world, "845", -1).await;
        for id in ["842", "843", "844"] {
            order(&world, id, 3600).await;
            let (status, shown) = server.get(&format!("/orders/{id}")).await;
            assert_eq!(
                (status, &shown["status"], &shown["amount_minor"]),
                (StatusCode::OK, &json!("pending"), &json!(1999))
            );
            let shown = world.run_cli(&["order", "show", id]).await;
            assert!(String::from_utf8_lossy(&shown.stdout).contains("pending"), "{shown:?}");
        }
        assert_eq!(
            server
                .post("/orders/842/pay", json!({ "transaction_id": "4200" }))
                .await
                .0,
            StatusCode::OK
        );
        assert_eq!(server.post("/orders/843/cancel", json!({})).await.0, StatusCode::OK);
        let (status, refused) = server.post("/orders/843/pay", json!({})).await;
        assert_eq!(
            (status, &refused["type"]),
            (StatusCode::CONFLICT, &json!("urn:overdue:problem:order-not-pending"))
        );
        // The view computes the deadline. It cannot be moved, and need not be where it has passed.
        let body = json!({ "reason": "sold out", "operator_type": "merchant", "operator": "li" });
        let close = async |id: &str| {
            let (path, key) = (format!("/orders/{id}/close"), [("idempotency-key", id)]);
            server.send(Method::POST, &path, &key, Some(body.clone())).await
        };
        let (status, refused) = close("844").await;
        assert_eq!(status, StatusCode::UNPROCESSABLE_ENTITY, "{refused}");
        assert!(
            refused["detail"]
                .as_str()
                .unwrap()
                .contains("change it in the shop's own table"),
            "{refused}"
        );
        // 202 where it takes longer.
        let (status, answer) = close("845").await;
        let closed = (status, &answer["status"]) == (StatusCode::OK, &json!("closed"));
        assert!(
            closed || (status, &answer["status"]) == (StatusCode::ACCEPTED, &json!("pending")),
            "{status}: {answer}"
        );
        world.wait_for_status(&"845".parse().unwrap(), "closed").await;
        let stock = world.run_cli(&["stock", "add", "tea", "10"]).await;
        assert!(stock.status.success(), "{stock:?}");
        let mut connection = world.connection().await;
        let found = shop::orders_like(&mut connection, "84", 10).await.unwrap();
        assert_eq!(
            found.iter().map(|line| line.id.as_str()).collect::<Vec<_>>(),
            ["842", "843", "844", "845"]
        );
        assert!(shop::overdue_orders(&mut connection, 10).await.unwrap().is_empty());
        drop(connection);
        let doctor = world.run_cli(&["doctor"]).await;
        assert!(
            matches!(doctor.status.code(), Some(0 | 1)),
            "it finds its way: {doctor:?}"
        );
        world.assert_audit_clean().await;
        world.close().await;
    }
}
