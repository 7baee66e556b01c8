//! Closes by hook.

use super::fixture::{HookShop, OK, server_error, timeout};

const CLOSED: &str = "order_log where to_status = 'closed'";

#[tokio::test]
async fn the_row_decides_whatever_the_response_is() {
    let shop = HookShop::open(5).await;
    let worker = shop.worker(1);

    let close = worker.close(&worker.sync(1..=5).await);
    let mut results = [OK, server_error(), timeout(), OK, server_error()].map(Some);
    for _ in 0..5 {
        let (request, responder) = shop.next_request().await;
        let id: u32 = request.strip_prefix("close ").unwrap().parse().unwrap();
        let index = id as usize - 1;

        shop.set_status(id, ["EXPIRED", "EXPIRED", "EXPIRED", "PAID", "UNPAID"][index])
            .await;
        responder.send(results[index].take().unwrap()).unwrap();
    }
    assert_eq!(close.await.unwrap(), "closed closed closed changed later");

    // The failed call has ended, so this cancellation is the shop's own.
    shop.set_status(5, "CANCELLED").await;
    worker.sync([5]).await;
    assert_eq!(shop.count("orders where status = 'cancelled'").await, 1);
    assert_eq!(shop.count(CLOSED).await, 3);
    shop.finish().await;
}

#[tokio::test]
async fn an_order_that_changes_before_its_turn_gets_no_call() {
    let shop = HookShop::open(4).await;
    let worker = shop.worker(1);

    let close = worker.close(&worker.sync(1..=4).await);
    let (_, first) = shop.next_request().await;
    shop.set_status(1, "EXPIRED").await;
    shop.set_status(2, "PAID").await;
    shop.update(3, "minutes = 90").await;
    shop.execute("insert into attempts values (4, 'pi_4')").await;
    first.send(OK).unwrap();

    assert_eq!(close.await.unwrap(), "closed changed changed changed");
    assert_eq!(shop.count("hook_calls").await, 0);
    assert_eq!(shop.count("shop_closes").await, 1);
    shop.finish().await;
}

#[tokio::test]
async fn a_delayed_close_leaves_a_reopened_order_open() {
    let shop = HookShop::open(1).await;
    let worker = shop.worker(1);
    let requests = worker.sync([1]).await;

    let close = worker.close(&requests);
    shop.serve("close 1", &[(1, "EXPIRED")], OK).await;
    assert_eq!(close.await.unwrap(), "closed");

    shop.set_status(1, "UNPAID").await;
    assert_eq!(worker.close(&requests).await.unwrap(), "changed");
    shop.finish().await;
}

#[tokio::test]
async fn a_call_excludes_other_processes_even_after_a_crash() {
    let shop = HookShop::open(2).await;
    let (crashing, other) = (shop.worker(1), shop.worker(1));
    let requests = other.sync(1..=2).await;

    // The other batch starts first, so only the claim can stop its call for order 2.
    let batch = other.close(&requests);
    let (_, first) = shop.next_request().await;
    let crashed = crashing.close(&requests[1..]);
    let _running = shop.next_request().await;
    crashed.abort();

    shop.set_status(1, "EXPIRED").await;
    first.send(OK).unwrap();
    assert_eq!(batch.await.unwrap(), "closed later");

    shop.age_calls("2 minutes").await;
    let close = other.close(&requests[1..]);
    shop.serve("close 2", &[(2, "EXPIRED")], OK).await;
    assert_eq!(close.await.unwrap(), "closed");
    shop.finish().await;
}

#[tokio::test]
async fn a_close_that_finishes_later_counts_and_one_that_never_does_is_reported() {
    let shop = HookShop::open(4).await;
    let worker = shop.worker(4);
    let requests = worker.sync(1..=4).await;

    let close = worker.close(&requests);
    shop.serve("close 1", &[], timeout()).await;
    shop.serve("close 2", &[(2, "CANCELLING")], OK).await;
    shop.serve("close 3", &[], OK).await;
    shop.serve("close 4", &[], OK).await;
    assert_eq!(close.await.unwrap(), "later later later later");

    shop.set_status(3, "EXPIRED").await;
    worker.sync([3]).await;
    assert_eq!(shop.count(CLOSED).await, 1);

    // At this age, a close by SQL would count as failed.
    shop.age_calls("30 seconds").await;
    worker.sync(1..=2).await;
    assert_eq!(shop.worker(1).close(&requests[..1]).await.unwrap(), "later");

    shop.set_status(1, "EXPIRED").await;
    shop.set_status(2, "EXPIRED").await;
    worker.sync(1..=2).await;
    assert_eq!(shop.count(CLOSED).await, 3);

    shop.age_calls("1 minute").await;
    let expected = "does not close order 4: the hook at URL returned 200, but the order still waits";
    assert_eq!(shop.findings().await, [expected]);
    shop.finish().await;
}

#[tokio::test]
async fn a_failure_uses_an_attempt_only_while_other_orders_close() {
    let shop = HookShop::open(2).await;
    let worker = shop.worker(1);
    let requests = worker.sync(1..=2).await;
    let fail = async || {
        shop.world.execute("update hook_calls set retry_at = null").await;
        let close = worker.close(&requests[..1]);
        shop.serve("close 1", &[], server_error()).await;
        close.await.unwrap()
    };

    assert_eq!([fail().await, fail().await], ["later", "later"]);

    shop.age_calls("15 seconds").await;
    let close = worker.close(&requests[1..]);
    shop.serve("close 2", &[(2, "EXPIRED")], OK).await;
    close.await.unwrap();

    assert_eq!([fail().await, fail().await], ["locked", "later"]);
    assert_eq!(
        shop.findings().await,
        ["does not close order 1: the hook at URL failed: HTTP 500"]
    );
    shop.finish().await;
}

#[tokio::test]
async fn a_broken_hook_is_not_called_for_the_rest_of_a_batch() {
    let shop = HookShop::open(30).await;
    let worker = shop.worker(1);

    let close = worker.close(&worker.sync(1..=30).await);
    for _ in 0..10 {
        shop.next_request().await.1.send(server_error()).unwrap();
    }

    assert_eq!(close.await.unwrap(), ["later"; 30].join(" "));
    assert_eq!(shop.count("hook_calls").await, 10);
    assert_eq!(shop.count("shop_closes").await, 0);
    shop.finish().await;
}

#[tokio::test]
async fn orders_of_one_trade_are_called_in_turn_until_one_fails() {
    let shop = HookShop::open(5).await;
    shop.share_trade().await;
    let worker = shop.worker(8);

    let close = worker.close(&worker.sync(1..=5).await);
    shop.serve("close 1", &[(1, "EXPIRED"), (2, "EXPIRED")], OK).await;
    shop.serve("close 3", &[(3, "EXPIRED")], OK).await;
    shop.serve("close 4", &[], server_error()).await;
    assert_eq!(close.await.unwrap(), "closed closed closed later later");
    assert_eq!(
        shop.findings().await,
        ["does not close order 4: the hook at URL failed: HTTP 500"]
    );

    // An extension during the call for one order keeps the next one open.
    shop.age_calls("15 seconds").await;
    let close = worker.close(&worker.sync(4..=5).await);
    let (_, responder) = shop.next_request().await;
    shop.set_status(4, "EXPIRED").await;
    shop.update(5, "minutes = 90").await;
    responder.send(OK).unwrap();

    assert_eq!(close.await.unwrap(), "closed later");
    shop.finish().await;
}
