//! Changes in the shop that would put a deadline into the past.

use tests::World;

use super::stage::Stage;

/// Changes an order, and waits until its deadline is 30 minutes after a moment since the change.
async fn assert_full_time_after(stage: &Stage, id: u32, assignments: &str) {
    let before = stage.query_strings("select now()::text").await.remove(0);
    stage.update(id, assignments).await;

    stage
        .wait_for_row(&format!(
            "orders where id = '{id}' and status = 'pending'
         and payment_deadline - interval '30 minutes' between '{before}' and now()"
        ))
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn each_change_leaves_the_customer_a_full_time_to_pay() {
    const WAIT: &str = r#""orderStatus" = 'UNPAID', minutes = 30"#;
    let stage = Stage::open(World::new().await).await;
    let process = stage.run().await;

    for (id, status, copy) in [(1, "DRAFT", "unclassified"), (2, "CANCELLED", "cancelled")] {
        stage.checkout(id, status).await;
        stage.wait_for_copy(id, copy).await;
        assert_full_time_after(&stage, id, WAIT).await;
    }

    // The customer chooses a bank transfer, and then a card after all.
    stage.checkout(3, "UNPAID").await;
    stage.update(3, "minutes = 10080").await;
    stage
        .wait_for_row("orders where payment_deadline > now() + interval '6 days'")
        .await;
    assert_full_time_after(&stage, 3, "minutes = 30").await;

    // The order closes, staff reopen it, and it closes again.
    stage.update(3, "minutes = 0.001").await;
    stage.wait_for_copy(3, "closed").await;
    assert_full_time_after(&stage, 3, WAIT).await;
    stage.update(3, "minutes = 0.001").await;
    stage.wait_for_copy(3, "closed").await;

    let (_, history) = stage.cli(&["order", "show", "3"]).await;
    assert_eq!(history.matches("closed for the second time").count(), 1, "{history}");
    stage.world.assert_audit_clean().await;

    process.stop().await;
    stage.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cart_with_a_trade_remains_the_same_order_after_its_checkout() {
    let stage = Stage::open(World::new().await).await;
    stage
        .execute(r#"alter table "Order" alter "placedAt" drop default"#)
        .await;
    let process = stage.run().await;
    stage.checkout(1, "CART").await;
    stage
        .wait_for_row("payments where seen_at is not null and state = 'open'")
        .await;

    stage.execute("delete from attempts").await;
    assert_full_time_after(
        &stage,
        1,
        r#""orderStatus" = 'UNPAID', "placedAt" = now() - interval '2 s'"#,
    )
    .await;

    assert_eq!(stage.count("replaced_orders").await, 0);
    process.stop().await;
    stage.finish().await;
}
