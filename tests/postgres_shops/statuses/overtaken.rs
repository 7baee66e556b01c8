//! Orders that the shop changes before Overdue has seen them, during their close, or after it.

use gateway_sim::State;
use tests::{World, eventually};
use time::format_description::well_known::Rfc3339;
use time::{Duration, OffsetDateTime};

use super::stage::Stage;
use crate::shop::run;

#[tokio::test(flavor = "multi_thread")]
async fn an_order_that_ended_unseen_is_loaded_after_a_lock_and_a_kill() {
    let stage = Stage::open(World::new().await).await;
    stage.run().await.stop().await;
    stage.checkout(1, "CANCELLED").await;

    let lock = stage.begin("lock table attempts").await;
    let process = stage.run().await;
    stage.wait_for_row("order_book where searched_to = '1'").await;
    process.wait_for_log("cannot be read now").await;
    process.kill().await;
    drop(lock);

    let process = stage.run().await;
    stage
        .hurry_until("payments where trade_no = 'pi_1' and state = 'closed'")
        .await;

    process.stop().await;
    stage.finish().await;
}

#[tokio::test]
async fn a_search_by_time_finds_the_ended_orders_of_a_long_outage() {
    let stage = Stage::open(World::without_broker().await).await;
    stage.use_uuids();
    stage
        .execute(
            r#"insert into "Order" ("orderStatus", "placedAt")
           select 'PAID', now() - n * interval '1 hour' from generate_series(0, 12) n"#,
        )
        .await;

    let position = (OffsetDateTime::now_utc() - Duration::minutes(570))
        .format(&Rfc3339)
        .unwrap();
    let mut feed = stage.connector().new_orders(Some(&position)).await.unwrap();
    let mut found = feed.poll().await.unwrap().not_waiting;
    assert_eq!(found.len(), 1);
    while feed.has_more() {
        found.extend(feed.poll().await.unwrap().not_waiting);
    }

    assert_eq!(found.len(), 10);
    stage.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_payment_written_over_a_close_fails_the_audit_until_an_operator_resolves_it() {
    let stage = Stage::open(World::new().await).await;
    stage.edit_file("trades =", "# trades =");
    let process = stage.run().await;
    stage.checkout(1, "UNPAID").await;
    stage.update(1, "minutes = 0.001").await;
    stage.hurry_until("shop_rechecks where not needs_load").await;

    stage.execute(r#"update "Order" set "orderStatus" = 'PAID'"#).await;
    stage
        .hurry_until("refunds where cause = 'paid_after_close' and state = 'needs_person'")
        .await;
    assert!(!stage.cli(&["audit"]).await.0);

    let number = stage
        .query_strings("select refund_no from public.refunds")
        .await
        .remove(0);
    assert!(
        stage
            .cli(&["refunds", "resolve", &number, "--note", "stock taken"])
            .await
            .0
    );
    stage.world.assert_audit_clean().await;

    process.stop().await;
    stage.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_order_that_the_shop_ends_after_the_close_of_its_trade_is_reported() {
    let stage = Stage::open(World::new().await).await;
    let process = stage.run().await;

    // Order 1 is cancelled before its deadline, and order 2 closes as usual.
    for id in 1..=3 {
        stage.checkout(id, "UNPAID").await;
    }
    stage.wait_for_copy(3, "pending").await;
    stage.set_status(1, "CANCELLED").await;
    stage.update(2, "minutes = 0.001").await;
    stage.wait_for_copy(2, "closed").await;

    // The shop's webhook holds order 3 until its trade is closed.
    let mut webhook = stage
        .begin(r#"select id from "Order" where id = 3 for key share"#)
        .await;
    stage.update(3, "minutes = 0.001").await;
    eventually("the trade is closed", async || stage.trade_state(3) == State::Closed).await;
    run(
        &mut webhook,
        r#"update "Order" set "orderStatus" = 'CANCELLED' where id = 3; commit"#,
    )
    .await;

    process.wait_for_log("while Overdue was closing its trade").await;
    let (_, doctor) = stage.cli(&["doctor"]).await;
    assert!(doctor.contains("no stock for them: 3 ->"), "{doctor}");

    stage.edit_file("[close]", "[close]\nshop_returns_stock = true");
    let (_, doctor) = stage.cli(&["doctor"]).await;
    assert!(
        doctor.contains("accepts the statements") && !doctor.contains("no stock"),
        "{doctor}"
    );

    process.stop().await;
    stage.finish().await;
}
