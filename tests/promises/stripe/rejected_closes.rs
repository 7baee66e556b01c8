//! Trades that Stripe does not cancel, expire or release.

use gateway_sim::{Call, InjectedFault};

use super::shop::StripeShop;

/// The timeout messages are due in an hour, so only the sweep finds these orders.
#[tokio::test(flavor = "multi_thread")]
async fn orders_are_parked_with_stripes_error_until_their_trades_end() {
    let shop = StripeShop::open().await;
    let pending = shop.checkout("pi_pending").await;
    for trade_no in ["cs_cancelled", "pi_authorized"] {
        let id = shop.checkout(trade_no).await;
        shop.world.cancel(&id).await.unwrap();
    }
    assert!(shop.ledger().authorize("pi_authorized"));

    let trades = ["pi_pending", "cs_cancelled", "pi_authorized"];
    for trade_no in trades {
        for call in 1..1000 {
            let rejection = InjectedFault::Error(400, "not_closable".to_owned());
            shop.ledger().plan(trade_no, Call::Close(call), rejection);
        }
    }
    shop.let_a_week_pass().await;

    let process = shop.start();
    let parked = "orders where id in (select unnest(orders) from parked
                  where reason = 'payment_unknown' and detail like '%not_closable: Simulated error.')";
    shop.wait_for_rows(3, parked).await;

    assert_eq!(shop.world.status(&pending).await, "pending");
    assert_eq!(shop.count("payments where state = 'open'").await, 3);

    for trade_no in trades {
        shop.ledger().close(trade_no);
    }
    assert!(
        shop.world
            .run_cli(&["parked", "requeue", "--all"])
            .await
            .status
            .success()
    );
    shop.world.wait_for_status(&pending, "closed").await;
    shop.wait_for_rows(0, "payments where state = 'open'").await;

    process.stop().await;
    shop.world.close().await;
}
