//! Entries for an operator follow the changes that staff make in the shop and at the gateway.

use tests::World;
use time::{Duration, OffsetDateTime};

use super::stage::Stage;

/// Places an overdue order whose payment the shop has missed.
pub(super) async fn place_missed(stage: &Stage, id: u32, paid_minor: i64) {
    // The row is backdated. Until the search has seen the whole table without it, it could pass for an old order,
    // which stays on hold.
    stage.wait_for_row("order_book where seen_until is not null").await;

    let trade_no = format!("pi_{id}");
    stage.ledger().open(&trade_no, paid_minor, "CNY");
    assert!(stage.ledger().pay(&trade_no));
    stage
        .ledger()
        .set_paid_at(&trade_no, Some(OffsetDateTime::now_utc() - Duration::minutes(2)));

    let insert = format!(
        r#"insert into "Order" (id, "orderStatus", "placedAt", minutes)
           values ({id}, 'UNPAID', now() - interval '3 minutes', 0.001);
           insert into attempts values ({id}, '{trade_no}')"#
    );
    stage.execute(&insert).await;
}

/// Waits until the payment of an order has this outcome and reason.
async fn wait_for_outcome(stage: &Stage, id: u32, outcome: &str, reason: &str) {
    let rows = format!(
        "overdue_payment_outcome('pi_{id}', 'stripe', 'pi_{id}', '0')
         where (outcome, reason) = ('{outcome}', '{reason}')"
    );
    stage.hurry_until(&rows).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_check_in_the_console_ends_the_entry_of_an_order_that_staff_have_marked_as_paid() {
    let stage = Stage::open(World::new().await).await;
    let process = stage.run().await;
    place_missed(&stage, 1, 1999).await;
    stage.wait_for_row("refunds").await;
    let number: String = sqlx::query_scalar("select refund_no from refunds")
        .fetch_one(&stage.world.pool)
        .await
        .unwrap();

    // Without a worker, Overdue's copy still shows the order as pending.
    process.stop().await;
    let postpone = "update payments set ask_at = now() + interval '1 hour';
                    update refunds set next_attempt_at = now() + interval '1 hour';
                    update group_reviews set due_at = now() + interval '1 hour'";
    stage.world.execute(postpone).await;
    stage.execute(r#"update "Order" set "orderStatus" = 'PAID'"#).await;

    let console = stage.run_roles("console");
    let url = format!("{}/console/refunds/confirm", console.http_base().await);
    let refund = tests::http::client()
        .post(url)
        .body(format!("action=payment-return&note=stale&refund_no={number}"));
    let page = refund.send().await.unwrap().text().await.unwrap();
    assert!(
        !page.contains("id=\"confirm\"") && page.contains("order is paid"),
        "a paid order's refund is offered: {page}"
    );
    console.stop().await;

    let process = stage.run().await;
    let url = format!("{}/console/act/payment-check", process.http_base().await);
    let request = tests::http::client().post(url).body(format!("refund_no={number}"));
    request.send().await.unwrap().error_for_status().unwrap();
    stage.wait_for_row("operator_actions where state = 'done'").await;
    stage.wait_for_row("refunds where resolution is not null").await;

    process.stop().await;
    assert!(stage.ledger().refunds().is_empty());
    stage.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_accepted_payment_stays_listed_until_the_shop_records_it() {
    let stage = Stage::open(World::new().await).await;
    let process = stage.run().await;
    stage
        .world
        .execute("update order_book set payments_stored_since = now() - interval '1 hour'")
        .await;

    let orders = [(1, 1999), (2, 1500), (3, 1999), (4, 1500)];
    for (id, paid_minor) in orders {
        place_missed(&stage, id, paid_minor).await;
    }
    stage.wait_for_row("(select from refunds offset 3) all_entries").await;

    let accept = async |id: u32| {
        let (is_accepted, output) = stage
            .cli(&["order", "accept-payment", &id.to_string(), "--reason", "x"])
            .await;
        assert!(is_accepted, "{output}");
        wait_for_outcome(&stage, id, "operator", "missed_by_shop").await;
    };
    tokio::join!(accept(1), accept(2), accept(3), accept(4));

    for (id, status) in [(1, "PAID"), (2, "PAID"), (3, "CANCELLED"), (4, "CANCELLED")] {
        stage.set_status(id, status).await;
    }
    for id in [1, 2] {
        wait_for_outcome(&stage, id, "applied", "recorded_by_shop").await;
    }
    for id in [3, 4] {
        wait_for_outcome(&stage, id, "operator", "cancelled_by_shop").await;
    }

    process.stop().await;
    assert!(stage.ledger().refunds().is_empty());
    stage.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_changed_entry_ends_or_gets_new_advice_without_a_refund() {
    let stage = Stage::open(World::new().await).await;
    stage.edit_file(
        "minutes = 'minutes'",
        "minutes = 'minutes'\npaid_with = \"concat('pi_again_', id)\"",
    );
    let process = stage.run().await;
    for id in 1..=3 {
        place_missed(&stage, id, 1999).await;
    }
    stage.wait_for_row("(select from refunds offset 2) all_entries").await;

    // Staff refund the first payment, and a part of the second.
    stage.ledger().refund_manually("pi_1");
    assert!(stage.ledger().refund_part_manually("pi_2", 500));
    for id in [1, 2] {
        wait_for_outcome(&stage, id, "operator", "refunded_at_gateway").await;
        stage.set_status(id, "CANCELLED").await;
    }

    // The third customer pays again, and the shop records that payment.
    stage.ledger().open("pi_again_3", 1999, "CNY");
    assert!(stage.ledger().pay("pi_again_3"));
    let record =
        r#"insert into attempts values (3, 'pi_again_3'); update "Order" set "orderStatus" = 'PAID' where id = 3"#;
    stage.execute(record).await;

    wait_for_outcome(&stage, 1, "left_to_shop", "returned_by_shop").await;
    wait_for_outcome(&stage, 3, "operator", "surplus_now").await;
    assert_eq!(
        stage
            .count("refunds where state = 'needs_person' and amount_minor = 1499")
            .await,
        1
    );

    process.stop().await;
    assert!(stage.ledger().refunds().is_empty());
    stage.finish().await;
}
