//! A payment just before the deadline, which the shop's own callback may still be recording.

use tests::World;

use super::stage::Stage;

#[tokio::test(flavor = "multi_thread")]
async fn a_payment_at_the_deadline_is_left_to_the_callback_first() {
    let stage = Stage::open(World::new().await).await;
    stage.use_joint_payments(true, true).await;
    // The test must not depend on finishing within the real head start.
    stage.world.set_head_start("1 hour").await;
    let process = stage.run().await;

    for id in [1, 2] {
        stage.checkout(id, "UNPAID").await;
        assert!(stage.ledger().pay(&format!("pi_{id}")));
        stage.update(id, "minutes = 0.01").await;

        let is_scheduled = "ask_at = early_at and ask_at > now() + interval '30 minutes'";
        stage
            .wait_for_row(&format!("payments where order_id = '{id}' and {is_scheduled}"))
            .await;
    }
    let recorded = r#"select "orderStatus" || ' ' || (recorded_with is not null) from "Order" order by id"#;
    assert_eq!(stage.query_strings(recorded).await, ["UNPAID false", "UNPAID false"]);

    // The callback for order 1 ends, and that for order 2 never comes.
    stage.update(1, r#""orderStatus" = 'PAID', paid_with = 'pi_1'"#).await;
    stage.world.skip_head_start().await;
    stage
        .world
        .execute("update payments set ask_at = now(), early_at = now()")
        .await;
    stage.wait_for_copy(1, "paid").await;
    stage.wait_for_copy(2, "paid").await;
    process.stop().await;

    assert_eq!(stage.query_strings(recorded).await, ["PAID false", "PAID true"]);
    assert_eq!(stage.count("refunds").await, 0);
    stage.finish().await;
}
