//! Payments with manual capture, which are authorized first and captured later.

use gateway_sim::{Call, InjectedFault, State};

use super::shop::StripeShop;
use crate::money::wait_for_trade_state;

#[tokio::test(flavor = "multi_thread")]
async fn an_authorization_is_released_only_if_all_its_orders_have_ended_unpaid() {
    let shop = StripeShop::open().await;
    shop.checkout("pi_pending").await;
    let paid = shop.checkout("pi_paid").await;

    // Two orders share this payment, and only one of them is cancelled.
    let one_of_two = shop.checkout("pi_joint").await;
    shop.create_order_for("pi_joint").await;
    let cancelled = shop.checkout("cs_cancelled").await;

    let kept = ["pi_pending", "pi_paid", "pi_joint"];
    for trade_no in kept {
        assert!(shop.ledger().authorize(trade_no));
    }
    assert!(shop.ledger().authorize("cs_cancelled"));

    shop.world.pay(&paid, Some("pi_paid")).await.unwrap();
    shop.world.cancel(&one_of_two).await.unwrap();
    shop.world.cancel(&cancelled).await.unwrap();
    shop.let_a_week_pass().await;

    let process = shop.start();
    wait_for_trade_state(&shop.simulator, "cs_cancelled", State::Closed).await;
    shop.sweep_until(0, "payments where state = 'open' and under_way_at is null")
        .await;

    assert_eq!(kept.map(|trade_no| shop.trade_state(trade_no)), [State::NotPaid; 3]);
    assert_eq!(shop.count("refunds").await, 0);
    shop.finish(process).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_authorization_that_races_the_cancel_needs_an_operator_even_if_the_response_is_lost() {
    let shop = StripeShop::open().await;
    let id = shop.checkout("pi_1").await;
    shop.ledger()
        .plan("pi_1", Call::Close(1), InjectedFault::AuthorizeBefore);
    shop.ledger().plan("pi_1", Call::Close(1), InjectedFault::LoseResponse);

    // Worker and sweep may both cancel, and the second call may overtake the first.
    shop.ledger()
        .plan("pi_1", Call::Close(2), InjectedFault::AuthorizeBefore);
    shop.let_a_week_pass().await;

    let process = shop.start();
    shop.world.wait_for_status(&id, "closed").await;
    assert_eq!(
        shop.count("refunds where state = 'needs_person' and cause = 'authorization_cancelled'")
            .await,
        1
    );

    // Resolve the entry as an operator would, so that the audit passes.
    shop.world
        .execute("update refunds set state = 'succeeded', succeeded_at = now(), resolution = 'resolved'")
        .await;
    shop.finish(process).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_response_to_a_close_replaces_the_last_query_and_shows_a_lost_authorization() {
    let shop = StripeShop::open().await;
    let trades = ["pi_plain", "cs_plain", "pi_raced"];
    for trade_no in trades {
        shop.checkout(trade_no).await;
    }
    shop.ledger()
        .plan("pi_raced", Call::Close(1), InjectedFault::AuthorizeBefore);
    shop.ledger().decline("pi_plain");
    shop.ledger().decline("pi_raced");
    shop.let_a_week_pass().await;

    for trade_no in trades {
        shop.notify(trade_no).await.unwrap();
        assert_eq!(shop.ledger().trade(trade_no).unwrap().calls, [1, 1, 0, 0], "{trade_no}");
    }

    assert_eq!(shop.count("orders where status = 'closed'").await, 3);
    assert_eq!(shop.count("refunds where cause = 'authorization_cancelled'").await, 1);
    shop.world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_expired_authorization_closes_its_order_without_an_operator() {
    let shop = StripeShop::open().await;
    let id = shop.checkout("pi_1").await;
    shop.ledger().authorize("pi_1");
    shop.ledger().close("pi_1");
    shop.let_a_week_pass().await;

    shop.notify("pi_1").await.unwrap();
    assert_eq!(shop.world.status(&id).await, "closed");
    assert_eq!(shop.count("refunds").await, 0);
    shop.world.close().await;
}
