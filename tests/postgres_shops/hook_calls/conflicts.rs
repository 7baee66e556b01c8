//! Hooks that ignore the status of their order.

use tests::{World, eventually};

use super::fixture::{HookShop, OK};

#[tokio::test(flavor = "multi_thread")]
async fn an_order_that_is_both_cancelled_and_paid_goes_to_an_operator() {
    let shop = HookShop::open_in(World::new().await, 5).await;
    shop.edit_file("= 'PAID' ", r#"= 'PAID' or "paidAt" is not null "#);
    shop.edit_file("'CANCELLED') ", r#"'CANCELLED') and "paidAt" is null "#);
    let worker = shop.worker(1);

    // The hook pays the cancelled order 1, and cancels the paid order 2. Orders 3 and 4 are paid just in time.
    let both = r#""orderStatus" = 'EXPIRED', "paidAt" = now()"#;
    let payment = worker.pay();
    let (_, responder) = shop.next_request().await;
    shop.update(1, both).await;
    responder.send(OK).unwrap();
    payment.await.unwrap();

    let paid = r#""orderStatus" = 'PAID'"#;
    for (id, change) in [(2, both), (3, paid), (4, paid)] {
        let close = worker.close(&worker.sync([id]).await);
        let (_, responder) = shop.next_request().await;
        shop.update(id, change).await;
        responder.send(OK).unwrap();

        assert_eq!(close.await.unwrap(), "changed");
    }

    // The hook's job cancels order 3 afterwards.
    shop.set_status(3, "EXPIRED").await;

    // Only a sync sees order 5 paid, before the hook cancels it.
    let close = worker.close(&worker.sync([5]).await);
    let (_, responder) = shop.next_request().await;
    shop.set_status(5, "PAID").await;
    worker.sync([5]).await;
    shop.set_status(5, "EXPIRED").await;
    responder.send(OK).unwrap();
    assert_eq!(close.await.unwrap(), "changed");

    worker.sync(1..=5).await;
    shop.age_calls("2 minutes").await;
    let key = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw".to_owned();
    let process = shop.start(vec![("OVERDUE_SHOP_HOOK_KEY", key)]).await;
    eventually("all calls are reviewed", async || shop.count("hook_calls").await == 0).await;
    process.stop().await;

    let entries = "select order_id from public.refunds where cause = 'paid_after_close' order by 1";
    assert_eq!(shop.query_strings(entries).await, ["1", "2", "3", "5"]);
    assert_eq!(shop.count("refunds where state <> 'needs_person'").await, 0);
    shop.finish().await;
}
