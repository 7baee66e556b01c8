//! An operator's decision applies only after the shop and the gateway have confirmed what the operator saw.

use gateway_sim::{Call, InjectedFault};
use tests::{Process, World};

use super::entries::place_missed;
use super::stage::Stage;

/// Runs a decision in a process that has neither the shop file nor the gateway's settings.
async fn decide_without_settings(stage: &Stage, action: &str, id: &str) -> (Option<i32>, String) {
    let output = stage.world.run_cli(&["order", action, id, "--reason", "x"]).await;
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    (output.status.code(), text)
}

/// Starts Overdue for a shop with joint payments, and waits until it knows the unpaid orders 1 and 2.
async fn run_with_two_orders(names_payments: bool) -> (Stage, Process) {
    let stage = Stage::open(World::new().await).await;
    stage.use_joint_payments(names_payments, false).await;
    let process = stage.run().await;
    stage.wait_for_row("order_book where seen_until is not null").await;

    stage
        .execute(r#"insert into "Order" (id, minutes) values (1, 600), (2, 600)"#)
        .await;
    stage.wait_for_row("(select from orders offset 1) both_orders").await;
    (stage, process)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_worker_checks_the_decisions_of_a_process_without_settings() {
    let stage = Stage::open(World::new().await).await;
    let process = stage.run().await;
    for id in 1..=3 {
        place_missed(&stage, id, 1500).await;
    }
    stage.wait_for_row("(select from refunds offset 2) all_entries").await;

    // The gateway hides the refund until the decision is stored. Otherwise, any query could update the entry first.
    for call in 1..100 {
        for trade_no in ["pi_2", "pi_3"] {
            stage
                .ledger()
                .plan(trade_no, Call::Query(call), InjectedFault::StaleRead);
        }
    }
    stage.ledger().refund_manually("pi_2");
    let reveal_refund = async {
        stage.wait_for_row("payment_decisions where order_id = '2'").await;
        stage.ledger().clear_plan("pi_2");
        let skip_pause = "update payment_decisions set due_at = now() where order_id = '2' and state = 'pending'";
        stage.world.execute(skip_pause).await;
    };

    let (returned, refunded, pending, ()) = tokio::join!(
        decide_without_settings(&stage, "return-payment", "1"),
        decide_without_settings(&stage, "accept-payment", "2"),
        decide_without_settings(&stage, "return-payment", "3"),
        reveal_refund,
    );

    assert!(
        returned.0 == Some(0) && returned.1.contains("will be refunded"),
        "{returned:?}"
    );
    assert!(
        refunded.0 == Some(1) && refunded.1.contains("was refunded at the gateway"),
        "{refunded:?}"
    );
    assert!(pending.0 == Some(0) && pending.1.contains("is pending"), "{pending:?}");
    assert_eq!(
        stage
            .count("refunds where order_id = '2' and amount_minor = 0 and resolution is null")
            .await,
        1
    );
    assert_eq!(stage.count("refunds where order_id = '3' and kind = 'refund'").await, 0);

    stage.ledger().clear_plan("pi_3");
    stage
        .wait_for_row("refunds where order_id = '3' and kind = 'refund'")
        .await;
    process.stop().await;
    stage.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_only_payment_of_a_paid_order_is_returned_only_with_that_finding_in_view() {
    let stage = Stage::open(World::new().await).await;
    stage.use_joint_payments(true, false).await;
    let process = stage.run().await;
    for id in 1..=2 {
        place_missed(&stage, id, 1500).await;
    }
    stage.wait_for_row("(select from refunds offset 1) all_entries").await;

    // A command with all settings needs no worker.
    process.stop().await;
    stage
        .execute(r#"update "Order" set "orderStatus" = 'PAID', paid_with = nullif('pi_' || id, 'pi_2')"#)
        .await;
    let return_payment = async |id| stage.cli(&["order", "return-payment", id, "--reason", "x"]).await;

    let (is_returned, output) = return_payment("1").await;
    assert!(
        !is_returned && output.contains("requires cancelling the order"),
        "{output}"
    );
    assert!(!return_payment("1").await.0);

    let (is_returned, output) = return_payment("2").await;
    assert!(!is_returned && output.contains("has no other payment"), "{output}");
    assert!(return_payment("2").await.0);

    let process = stage.run().await;
    stage
        .wait_for_row("refunds where order_id = '2' and cause = 'paid_after_refund'")
        .await;
    process.stop().await;
    assert_eq!(
        Vec::from_iter(stage.ledger().refunds().into_values().map(|refund| refund.trade_no)),
        ["pi_2"]
    );
    stage.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_attempt_that_the_shop_stores_after_a_cancellation_is_found() {
    let stage = Stage::open(World::new().await).await;
    let process = stage.run().await;
    stage.execute(r#"insert into "Order" (id) values (1)"#).await;
    stage.wait_for_copy(1, "pending").await;
    stage.set_status(1, "CANCELLED").await;
    stage.wait_for_copy(1, "cancelled").await;
    stage.wait_for_row("shop_rechecks where not needs_load").await;

    stage.ledger().open("pi_1", 1999, "CNY");
    assert!(stage.ledger().pay("pi_1"));
    stage.execute("insert into attempts values (1, 'pi_1')").await;

    stage.hurry_until("refunds where trade_no = 'pi_1'").await;
    process.stop().await;
    stage.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_order_that_cannot_close_because_of_another_one_still_counts_as_waiting() {
    let stage = Stage::open(World::new().await).await;
    stage.use_joint_payments(true, false).await;
    let process = stage.run().await;
    stage.wait_for_row("order_book where seen_until is not null").await;

    stage.ledger().open("pi_1", 3000, "CNY");
    assert!(stage.ledger().pay("pi_1"));
    let orders = r#"insert into "Order" (id, minutes) values (1, 0.001), (2, 0.001);
                    insert into attempts values (1, 'pi_1'), (2, 'pi_1')"#;
    stage.execute(orders).await;
    stage
        .wait_for_row("refunds, (select from payments offset 1) both_trades")
        .await;

    stage
        .execute(r#"update "Order" set "orderStatus" = 'HOLD' where id = 1"#)
        .await;
    let resolve = "select overdue_end_entry(refund_no, 'resolved', 'x') from refunds";
    stage.world.execute(resolve).await;

    stage
        .wait_for_row("refunds where order_id = '2' and cause = 'resolved_but_waiting'")
        .await;
    process.stop().await;
    stage.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_order_on_hold_of_a_joint_payment_is_listed_after_the_other_one_is_paid() {
    let (stage, process) = run_with_two_orders(true).await;

    stage.ledger().open("pi_1", 3998, "CNY");
    assert!(stage.ledger().pay("pi_1"));
    let hold = r#"update "Order" set "orderStatus" = 'HOLD' where id = 2;
                  insert into attempts values (1, 'pi_1'), (2, 'pi_1')"#;
    stage.execute(hold).await;
    stage.cli(&["order", "check", "2"]).await;
    stage.wait_for_row("received_payments").await;
    let skip_wait = "update received_payments set received_at = now() - interval '11 minutes';
                     update payments set ask_at = now()";
    stage.world.execute(skip_wait).await;
    stage.wait_for_row("refunds").await;

    stage
        .execute(r#"update "Order" set "orderStatus" = 'PAID', paid_with = 'pi_1' where id = 1"#)
        .await;
    stage.cli(&["order", "check", "1"]).await;
    stage
        .wait_for_row("payments where order_id = '1' and state = 'paid'")
        .await;
    stage
        .wait_for_row("refunds where order_id = '2' and state = 'needs_person'")
        .await;

    process.stop().await;
    stage.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_accepted_joint_payment_makes_a_further_payment_of_each_order_surplus() {
    let (stage, process) = run_with_two_orders(false).await;

    // The second payment is older than the marking of its order, so its time proves nothing.
    for (trade_no, amount_minor) in [("pi_joint", 3498), ("pi_further", 1999)] {
        stage.ledger().open(trade_no, amount_minor, "CNY");
        assert!(stage.ledger().pay(trade_no));
    }
    let pay =
        r#"insert into attempts values (1, 'pi_joint'), (2, 'pi_joint'); update "Order" set "orderStatus" = 'PAID'"#;
    stage.execute(pay).await;
    stage.cli(&["order", "check", "1"]).await;
    stage
        .wait_for_row("refunds, (select from payments offset 1) both_trades")
        .await;

    let listed = stage.world.query_i64("select order_id::bigint from refunds").await;
    let (is_accepted, output) = stage
        .cli(&["order", "accept-payment", &listed.to_string(), "--reason", "x"])
        .await;
    assert!(is_accepted, "{output}");
    stage
        .wait_for_row("order_book where not exists (select from group_reviews)")
        .await;

    let other = 3 - listed;
    stage
        .execute(&format!("insert into attempts values ({other}, 'pi_further')"))
        .await;
    stage
        .world
        .execute(&format!(
            "insert into outbox (order_id, due_at) values ('{other}', now())"
        ))
        .await;
    stage
        .wait_for_row("refunds where trade_no = 'pi_further' and state = 'needs_person'")
        .await;

    process.stop().await;
    stage.finish().await;
}
