//! Calls that may have left their order half changed.

use std::time::Duration;

use connector::{HookFailure, HookResponse, Reach};
use tests::eventually;

use super::fixture::{HookShop, OK, server_error, timeout};

fn failure(reach: Reach) -> HookResponse {
    let cause = format!("{reach:?}");
    HookResponse::Failed(HookFailure { cause, reach })
}

/// Gives each order one call, which leaves this status and ends with this response. Returns the entries.
async fn entries_after(shop: &HookShop, calls: Vec<(&str, HookResponse)>) -> Vec<String> {
    let worker = shop.worker(calls.len());
    let count = u32::try_from(calls.len()).unwrap();

    let close = worker.close(&worker.sync(1..=count).await);
    for _ in 0..count {
        let (request, responder) = shop.next_request().await;
        let id: u32 = request.strip_prefix("close ").unwrap().parse().unwrap();
        let (status, response) = &calls[id as usize - 1];

        shop.set_status(id, status).await;
        responder.send(response.clone()).unwrap();
    }
    close.await.unwrap();

    shop.age_calls("3 minutes").await;
    shop.entries().await
}

fn all_ends() -> Vec<(&'static str, HookResponse)> {
    vec![
        ("EXPIRED", server_error()),
        ("UNPAID", server_error()),
        ("EXPIRED", timeout()),
        ("UNPAID", OK),
        ("EXPIRED", failure(Reach::Server)),
        ("UNPAID", failure(Reach::Server)),
        ("EXPIRED", failure(Reach::Nowhere)),
        ("EXPIRED", OK),
    ]
}

#[tokio::test]
async fn each_call_that_may_be_half_done_gets_an_entry() {
    let shop = HookShop::open(8).await;

    assert_eq!(
        entries_after(&shop, all_ends()).await,
        [
            "1 hook_close_failed failed: HTTP 500",
            "2 hook_close_failed failed: HTTP 500",
            "3 hook_close_failed failed: no response",
            "4 hook_close_failed returned 200, but the order still waited two minutes later",
            "5 hook_close_failed failed: Server",
        ]
    );
    shop.finish().await;
}

#[tokio::test]
async fn an_atomic_hook_gets_an_entry_only_for_an_error_after_its_commit() {
    let shop = HookShop::open(8).await;
    shop.edit_file("[close]", "[close]\natomic = true");

    assert_eq!(
        entries_after(&shop, all_ends()).await,
        [
            "1 hook_close_failed failed: HTTP 500",
            "5 hook_close_failed failed: Server"
        ]
    );
    shop.finish().await;
}

#[tokio::test]
async fn an_entry_counts_the_calls_and_outlasts_a_success() {
    let shop = HookShop::open(1).await;
    let worker = shop.worker(1);
    let call = async |statuses: &[(u32, &str)], response| {
        shop.age_calls("1 hour").await;
        let payment = worker.pay();
        shop.serve("pay 1", statuses, response).await;
        payment.await.unwrap();
        shop.entries().await
    };

    let one = ["1 hook_pay_failed failed: HTTP 500"];
    let two = ["1 hook_pay_failed 2 calls; the last: failed: HTTP 500"];
    assert_eq!(call(&[], server_error()).await, one);
    assert_eq!(call(&[], server_error()).await, two);

    // The operator has corrected the effects of these calls, so the count starts over.
    let number = shop
        .query_strings("select refund_no from public.refunds where cause like 'hook%'")
        .await;
    let (is_resolved, output) = shop.cli(&["refunds", "resolve", &number[0], "--note", "checked"]).await;
    assert!(is_resolved, "{output}");
    assert_eq!(shop.entries().await, [""; 0]);

    assert_eq!(call(&[], server_error()).await, one);
    assert_eq!(call(&[(1, "PAID")], OK).await, one);

    let (_, list) = shop.cli(&["attention"]).await;
    assert!(list.contains("hook to record the payment failed"), "{list}");
    shop.finish().await;
}

#[tokio::test]
async fn only_a_late_success_clears_a_call_that_has_timed_out() {
    let shop = HookShop::open(3).await;
    shop.set_timeout(Duration::from_millis(50));
    let worker = shop.worker(3);

    let close = worker.close(&worker.sync(1..=3).await);
    let mut calls = Vec::new();
    for id in 1..=3 {
        calls.push(shop.next_request().await);
        shop.set_status(calls[id - 1].0["close ".len()..].parse().unwrap(), "EXPIRED")
            .await;
    }
    close.await.unwrap();
    assert_eq!(shop.entries().await, [""; 0]);

    // The third response never comes, as if the process had died.
    calls.sort_by(|one, other| one.0.cmp(&other.0));
    let _lost = calls.pop();
    calls.pop().unwrap().1.send(server_error()).unwrap();
    calls.pop().unwrap().1.send(OK).unwrap();
    eventually("the responses are recorded", async || {
        shop.count("unconfirmed_calls where error is null").await == 1
    })
    .await;

    shop.age_calls("2 minutes").await;
    assert_eq!(
        shop.entries().await,
        [
            "2 hook_close_failed failed: HTTP 500",
            "3 hook_close_failed Overdue stopped before it recorded a response",
        ]
    );
    shop.finish().await;
}
