//! Orders that are neither waiting, paid nor cancelled.

use gateway_sim::State;
use shop_types::ShopStatus;
use tests::World;

use super::stage::{CANCELLED, Stage};
use crate::shop::{Shop, load};

#[tokio::test(flavor = "multi_thread")]
async fn trades_stay_open_and_only_an_unrecorded_payment_needs_an_operator() {
    let stage = Stage::open(World::new().await).await;
    let process = stage.run().await;
    for id in 1..=4 {
        stage.checkout(id, if id % 2 == 0 { "DRAFT" } else { "UNPAID" }).await;
        stage.wait_for_row(&format!("orders where id = '{id}'")).await;
        stage.update(id, r#""orderStatus" = 'ON_HOLD', minutes = null"#).await;
    }

    stage
        .wait_for_row("(select from payments where seen_at is not null offset 3) queried")
        .await;
    assert_eq!([1, 2, 3, 4].map(|id| stage.trade_state(id)), [State::NotPaid; 4]);
    let (_, shown) = stage.cli(&["order", "show", "1"]).await;
    assert!(
        shown.contains("status unclassified") && shown.contains("Z unclassified (neither"),
        "{shown}"
    );

    // Payments are dated in whole seconds, and must be later than the hold.
    stage
        .world
        .execute("update order_log set at = at - interval '5 seconds'")
        .await;

    // The shop records one payment, and cancels an unpaid order.
    assert!(stage.ledger().pay("pi_1"));
    stage.set_status(1, "PAID").await;
    stage.set_status(2, "CANCELLED").await;
    stage.wait_for_row("received_payments where outcome = 'applied'").await;
    stage
        .wait_for_row("payments where trade_no = 'pi_2' and state = 'closed'")
        .await;

    // It misses the other two payments, and has a minute to record them.
    assert!(stage.ledger().pay("pi_3") && stage.ledger().pay("pi_4"));
    stage
        .hurry_until("(select from received_payments where reason = 'unclassified_order' offset 1) both_found")
        .await;
    assert_eq!(stage.count("refunds").await, 0);
    for id in [3, 4] {
        let age =
            format!("update received_payments set received_at = now() - interval '1 min' where order_id = '{id}'");
        stage.world.execute(&age).await;
        stage
            .hurry_until(&format!(
                "refunds where order_id = '{id}' and cause = 'unclassified_order'"
            ))
            .await;
    }

    stage.set_status(3, "PAID").await;
    stage.set_status(4, "CANCELLED").await;
    stage
        .wait_for_row("refunds where order_id = '3' and resolution = 'matched'")
        .await;
    stage
        .wait_for_row("refunds where order_id = '4' and cause = 'cancelled_by_shop'")
        .await;
    assert_eq!(
        stage
            .count("refunds where state = 'needs_person' or kind = 'refund'")
            .await,
        1
    );
    assert_eq!(stage.count("parked").await, 0);

    process.stop().await;
    stage.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn without_the_key_the_trades_of_an_order_that_had_waited_close_at_its_deadline() {
    let stage = Stage::open(World::new().await).await;
    stage.edit_file(CANCELLED, "");
    let process = stage.run().await;
    stage.checkout(1, "DRAFT").await;
    for (id, status) in [(2, "CANCELLED"), (3, "ON_HOLD"), (4, "EXPIRED")] {
        stage.checkout(id, "UNPAID").await;
        stage.wait_for_copy(id, "pending").await;
        stage.set_status(id, status).await;
    }
    assert!(stage.ledger().authorize("pi_3"));

    stage
        .wait_for_row("(select from payments where seen_at is not null offset 3) queried")
        .await;
    assert_eq!([1, 2, 3].map(|id| stage.trade_state(id)), [State::NotPaid; 3]);
    assert_eq!(stage.trade_state(4), State::Closed);

    // The deadlines pass.
    process.stop().await;
    stage
        .execute(
            r#"update "Order" set minutes = 0.001;
           update public.orders set payment_deadline = now();
           update public.payments set seen_at = null where state = 'open'"#,
        )
        .await;
    let process = stage.run().await;

    stage
        .hurry_until("(select from payments where seen_at is not null offset 3) queried")
        .await;
    assert_eq!(
        [1, 2, 3].map(|id| stage.trade_state(id)),
        [State::NotPaid, State::Closed, State::NotPaid]
    );
    stage.world.assert_audit_clean().await;

    process.stop().await;
    stage.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_close_without_constants_still_makes_a_later_payment_surplus() {
    let stage = Stage::open(World::new().await).await;
    stage.edit_file(CANCELLED, "");
    stage.edit_file("= 'EXPIRED'", "= upper('expired')");
    let process = stage.run().await;
    stage.checkout(1, "UNPAID").await;
    stage.update(1, "minutes = 0.001").await;
    stage.wait_for_copy(1, "closed").await;

    stage.ledger().open("pi_late", 1999, "CNY");
    assert!(stage.ledger().pay("pi_late"));
    stage.execute("insert into attempts values (1, 'pi_late')").await;

    stage
        .hurry_until("refunds where cause = 'late' and state = 'succeeded'")
        .await;
    process.stop().await;
    stage.finish().await;
}

#[tokio::test]
async fn a_constant_that_cannot_be_compared_does_not_stop_closes() {
    let shop = Shop::open().await;
    shop.execute(r#"alter table "Order" add extra json"#).await;
    shop.edit_file("not details ? 'invoice'", "extra is null");
    shop.edit_file("= 'EXPIRED'", "= 'EXPIRED', extra = '{}'");

    shop.close(&["1"]).await;

    let closed = load(&*shop.connector(), "1").await;
    assert_eq!(
        (closed.status, closed.row.may_be_closed),
        (ShopStatus::Unclassified, true)
    );
    shop.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_watch_follows_unclassified_orders_and_hands_them_over() {
    let stage = Stage::open(World::new().await).await;
    assert!(stage.cli(&["watch", "start"]).await.0);
    let process = stage.run().await;
    stage.checkout(1, "ON_HOLD").await;
    stage.checkout(2, "ON_HOLD").await;
    stage
        .wait_for_row("(select from watched_trades offset 1) queried")
        .await;

    assert!(stage.ledger().pay("pi_1"));
    stage.set_status(1, "ON_HOLD").await;
    stage
        .wait_for_row("watched_orders where problem like '%neither waiting%'")
        .await;
    stage.set_status(1, "PAID").await;
    stage
        .wait_for_row("watched_orders where status = 'paid' and problem is null")
        .await;

    assert!(stage.cli(&["go-live", "--force"]).await.0);
    stage.wait_for_copy(2, "unclassified").await;

    process.stop().await;
    stage.finish().await;
}
