//! Pauses between the calls for an order, after a failure or at the hook's request.

use std::time::Duration;

use connector::HookResponse;
use store::orders::{PageRequest, PaymentOutcome};

use super::fixture::{HookShop, OK, Worker, server_error};

const LATER: HookResponse = HookResponse::Postponed(Some(Duration::from_secs(100)));

/// Closes an order through one call, and returns the reply.
async fn call(shop: &HookShop, worker: &Worker, order: u32, response: HookResponse) -> String {
    let close = worker.close(&worker.sync([order]).await);
    let statuses = Vec::from_iter((response == OK).then_some((order, "EXPIRED")));

    shop.serve(&format!("close {order}"), &statuses, response).await;
    close.await.unwrap()
}

/// Asserts that order 1 gets no call. An unexpected one would stay without a response, and fail the test.
async fn assert_paused(worker: &Worker) {
    assert_eq!(worker.close(&worker.sync([1]).await).await.unwrap(), "later");
}

/// Returns the length of the pause of order 1, in whole multiples of 15 s.
async fn pause_s(shop: &HookShop) -> i64 {
    let pause = "select (15 * round(extract(epoch from retry_at - held_until) / 15))::bigint
                 from hook_calls where order_id = '1'";
    shop.world.query_i64(pause).await
}

#[tokio::test]
async fn the_pauses_of_a_single_order_grow_until_another_order_shows_the_end_of_an_outage() {
    let shop = HookShop::open(3).await;
    let worker = shop.worker(1);

    let mut pauses = Vec::new();
    for _ in 0..7 {
        shop.age_calls("1 hour").await;
        assert_eq!(call(&shop, &worker, 1, server_error()).await, "later");
        pauses.push(pause_s(&shop).await);
    }
    assert_eq!(pauses, [15, 30, 60, 120, 240, 480, 960]);

    shop.age_calls("20 seconds").await;
    assert_paused(&worker).await;
    assert_paused(&shop.worker(1)).await;

    // The order fails although another has succeeded, so a further success does not end its pause.
    call(&shop, &worker, 2, OK).await;
    assert_eq!(call(&shop, &worker, 1, server_error()).await, "locked");
    shop.age_calls("20 seconds").await;
    call(&shop, &worker, 3, OK).await;
    assert_paused(&worker).await;

    // The pause of a close does not delay a payment.
    let payment = worker.pay();
    shop.serve("pay 1", &[(1, "PAID")], OK).await;
    assert_eq!(payment.await.unwrap(), Some(PaymentOutcome::Paid));
    shop.finish().await;
}

#[tokio::test]
async fn a_postponed_close_is_no_failure_until_it_has_lasted_a_quarter_of_an_hour() {
    let shop = HookShop::open(1).await;
    let worker = shop.worker(1);
    let overdue = async || {
        let page = PageRequest {
            after: None,
            grace: Duration::ZERO,
            orders_max: 10,
        };
        shop.world.store().overdue(&page).await.unwrap().unwrap().ids.len()
    };
    worker.sync([1]).await;
    shop.world.execute("update order_book set held_before = null").await;

    assert_eq!(call(&shop, &worker, 1, LATER).await, "later");
    assert_paused(&worker).await;
    assert_eq!((shop.findings().await.len(), overdue().await), (0, 0));

    shop.age_calls("14 minutes").await;
    assert_eq!(overdue().await, 1, "a call is missing");
    assert_eq!(call(&shop, &worker, 1, LATER).await, "later");

    shop.age_calls("2 minutes").await;
    assert_eq!(call(&shop, &worker, 1, LATER).await, "parked");
    let finding = "does not close order 1: the hook at URL returned `later` for over 15 minutes";
    assert_eq!(shop.findings().await, [finding]);

    shop.age_calls("1 hour").await;
    assert_eq!(call(&shop, &worker, 1, OK).await, "closed");
    assert_eq!(shop.entries().await, [""; 0]);
    shop.finish().await;
}

#[tokio::test]
async fn a_postponed_payment_is_scheduled_again_and_finally_counts_as_missed() {
    let shop = HookShop::open(1).await;
    shop.edit_file("unqueried_gateways = ['stripe']\n", "");
    shop.execute("insert into attempts values (1, 'pi_1')").await;
    let register = "insert into gateways (name, trade_nos, rule) values ('stripe', '^pi_', 'pi_')";
    shop.world.execute(register).await;
    let worker = shop.worker(1);
    assert_eq!(worker.sync([1]).await.len(), 1);

    let payment = worker.pay();
    shop.serve("pay 1", &[], LATER).await;
    assert_eq!(payment.await.unwrap(), None);
    assert_eq!(
        shop.count("payments where ask_at = early_at and ask_at > now()").await,
        1
    );
    assert_eq!(shop.count("received_payments where reason = 'missed_by_shop'").await, 0);

    shop.age_calls("16 minutes").await;
    let payment = worker.pay();
    shop.serve("pay 1", &[], LATER).await;
    assert_eq!(payment.await.unwrap(), Some(PaymentOutcome::Awaited));
    assert_eq!(shop.count("received_payments where reason = 'missed_by_shop'").await, 1);
    shop.finish().await;
}
