//! Responses, statuses, and calls that must change nothing.

use serde_json::Value;
use tests::Reply;
use tokio::net::{TcpListener, TcpStream};
use url::Url;

use super::fixture::{Call, HookedShop, correct};

#[tokio::test]
async fn a_correct_hook_passes_with_two_waiting_orders_and_a_paid_one() {
    let copy = HookedShop::open(correct).await;

    let expected = [
        "94 -> 96",
        "order 2 was closed once",
        "- payment: no order was named",
        "one worker",
        "payment of a cancelled order: proves little",
        "the payment's lock: is never tested",
        "not compared with the shop's own",
        "only the tables in Shop",
    ];
    copy.expect("4 1 2", 0, &expected).await;

    assert_eq!(copy.shop.state().await, "EXPIRED EXPIRED UNPAID PAID EXPIRED, stock 98");
    let closes = copy.hook.requests("close");
    assert_ne!(closes[0]["id"], closes[1]["id"]);
    copy.finish().await;
}

#[tokio::test]
async fn a_third_waiting_order_is_paid_and_then_serves_as_the_paid_one() {
    let copy = HookedShop::open(correct).await;

    let report: Value = serde_json::from_str(&copy.expect("1 2 3 --json", 0, &[]).await).unwrap();

    assert_eq!(report["result"], "passed");
    assert!(!report.to_string().contains("proves little"));
    let tests = report["tests"].as_array().unwrap();
    let orders: Vec<_> = tests.iter().map(|test| test["order"].as_str().unwrap()).collect();
    assert_eq!(orders, ["1", "1", "2", "3", "3", "3", "1"]);

    let payments = copy.hook.requests("pay");
    assert_eq!(payments[0]["receipt"]["amount_minor"], 1999);
    assert_ne!(
        payments[0]["receipt"]["transaction_id"],
        payments[2]["receipt"]["transaction_id"]
    );
    copy.finish().await;
}

#[tokio::test]
async fn a_hook_without_a_status_check_fails() {
    let copy = HookedShop::open(|call: Call| call.settle_if(true)).await;

    let expected = [
        "repeated close: inventory, order_log changed",
        "order 2 was closed twice",
        "repeated payment: order_log changed",
    ];
    copy.expect("1 2 3", 1, &expected).await;
    copy.finish().await;
}

#[tokio::test]
async fn a_hook_fails_if_it_cancels_a_paid_order_or_pays_a_cancelled_one() {
    let copy = HookedShop::open(|mut call: Call| async move {
        let target = if call.action == "pay" { "PAID" } else { "EXPIRED" };
        let differs = call.lock().await != target;
        call.settle_if(differs).await
    })
    .await;

    copy.expect("4", 1, &["order 4 now meets `cancelled`"]).await;
    copy.expect("5", 1, &["order 5 now meets `paid`"]).await;
    copy.finish().await;
}

#[tokio::test]
async fn no_call_follows_one_that_may_still_be_running() {
    let copy =
        HookedShop::open(|call: Call| async move { Reply::status(if call.order == "1" { 200 } else { 504 }) }).await;

    copy.expect("1 2 4 --timeout 1ms", 1, &["order 1 still meets `waiting`", "skipped"])
        .await;
    assert_eq!(copy.calls(), 1);

    copy.expect("2 3 4", 5, &["unknown result", "skipped"]).await;
    assert_eq!(copy.calls(), 2);
    copy.finish().await;
}

#[tokio::test]
async fn an_error_fails_its_test_and_skips_those_that_depend_on_it() {
    let copy = HookedShop::open(|_| async { Reply::status(409) }).await;

    copy.expect(
        "1 4",
        1,
        &["order 1 failed", "repeated close: skipped", "order 4 failed"],
    )
    .await;

    assert_eq!(copy.calls(), 2);
    copy.finish().await;
}

#[tokio::test]
async fn jobs_are_awaited_also_where_nothing_must_change() {
    let copy = HookedShop::open(|mut call: Call| async move {
        // The first job runs at once, and the second only after the snapshot that follows its call.
        let is_repeated = call.lock().await != "UNPAID";
        let session = call.snapshot_session().await;
        tokio::spawn(async move {
            if is_repeated {
                call.wait_for_end_of(&session).await;
            }
            call.settle_if(true).await
        });
        Reply::status(202)
    })
    .await;
    copy.replace_section("payment", "");

    let expected = ["- close: order 1 now meets `cancelled`", "repeated close: inventory"];
    copy.expect("1", 1, &expected).await;
    copy.finish().await;
}

#[tokio::test]
async fn a_hook_with_jobs_passes_only_after_the_timeout() {
    let copy = HookedShop::open(|call| async {
        correct(call).await;
        Reply::status(202)
    })
    .await;

    copy.expect("1 2 4 --timeout 300ms", 0, &["within 0.3s"]).await;
    copy.finish().await;
}

#[tokio::test]
async fn ignored_tables_and_columns_may_change() {
    let copy = HookedShop::open(|mut call: Call| async move {
        call.execute(r#"insert into jobs values (:id); update "Order" set "paidAt" = now() where id = :id"#)
            .await;
        correct(call).await
    })
    .await;
    copy.migrate("create table jobs (id int)").await;
    copy.expect("4", 1, &["Order, jobs changed"]).await;

    copy.shop.append_to_file("[compare]\nignore = ['jobs', 'Order.paidAt']");

    copy.expect("1 2 4", 0, &["intended differences"]).await;
    copy.finish().await;
}

#[tokio::test]
async fn a_new_order_during_a_test_does_not_count_against_the_hook() {
    let copy = HookedShop::open(|mut call: Call| async move {
        call.execute(r#"insert into "Order" (id) values (6); update inventory set stock = stock - 1"#)
            .await;
        correct(call).await
    })
    .await;

    copy.expect("4", 5, &["orders other than 4"]).await;
    copy.finish().await;
}

#[tokio::test]
async fn a_table_that_changes_without_a_call_does_not_count_against_the_hook() {
    let copy = HookedShop::open(correct).await;
    copy.migrate("create table visits (id int)").await;

    // A proxy in front of the hook logs every request, including the pings.
    let proxy = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let hook = Url::parse(&copy.hook.url()).unwrap();
    copy.shop
        .edit_file(hook.authority(), &proxy.local_addr().unwrap().to_string());
    let logging = async {
        loop {
            let (mut client, _) = proxy.accept().await.unwrap();
            copy.shop.execute("insert into visits values (1)").await;

            let mut server = TcpStream::connect(hook.authority()).await.unwrap();
            tokio::spawn(async move { tokio::io::copy_bidirectional(&mut client, &mut server).await });
        }
    };

    tokio::select! {
        _ = copy.expect("4", 5, &["visits changed, but also without a call"]) => {}
        () = logging => {}
    }
    copy.finish().await;
}
