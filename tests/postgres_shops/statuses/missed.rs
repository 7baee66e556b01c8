//! A payment that the shop has missed, with a file that cannot record it.

use tests::World;

use super::stage::Stage;

/// Makes the next query of every trade due.
const HURRY: &str = "update payments set ask_at = now(), early_at = now() where ask_at = early_at";

#[tokio::test(flavor = "multi_thread")]
async fn a_missed_payment_is_one_entry_which_ends_when_the_shop_records_it() {
    let stage = Stage::open(World::new().await).await;
    let process = stage.run().await;
    stage.checkout(1, "UNPAID").await;
    assert!(stage.ledger().pay("pi_1"));

    // The first query finds the payment, and leaves it to the callback.
    stage.wait_for_row("payments where ask_at = early_at").await;
    stage.world.execute(HURRY).await;
    stage
        .wait_for_row("payments, received_payments m where ask_at = m.paid_at + interval '31 seconds'")
        .await;

    // The second one announces it.
    age_payment(&stage, "31 seconds").await;
    stage
        .wait_for_row("received_payments where reason = 'missed_by_shop'")
        .await;
    assert_eq!(stage.count("refunds").await, 0);

    age_payment(&stage, "10 minutes").await;
    stage
        .wait_for_row("refunds where cause = 'missed_by_shop' and state = 'needs_person'")
        .await;
    stage
        .wait_for_row("refunds where problem like '%Overdue is not set up to mark orders as paid%'")
        .await;

    stage.set_status(1, "PAID").await;
    stage.wait_for_row("refunds where resolution = 'matched'").await;
    process.stop().await;

    assert_eq!(stage.count("refunds").await, 1);
    assert_eq!(
        stage
            .count("idempotency_keys where key like 'payment-unrecorded:%'")
            .await,
        1
    );
    stage.finish().await;
}

async fn age_payment(stage: &Stage, age: &str) {
    let update = format!("update received_payments set received_at = now() - interval '{age}'; {HURRY}");
    stage.world.execute(&update).await;
}
