//! Two Alipay applications of one merchant, which report the same transaction. It is one payment.

use gateway_sim::State;
use serde_json::{Value, json};

use super::{TwoAccounts, notify};
use crate::commands::{assert_success, stdout_of};
use crate::gateway_messages::transaction_id;

const BOTH: [&str; 2] = ["alipay", "alipay:app"];

async fn listed_payments(accounts: &TwoAccounts) -> Vec<Value> {
    serde_json::from_str(&stdout_of(&accounts.run(&["payments", "list", "--json"]).await)).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_payment_is_applied_refunded_or_listed_once() {
    let accounts = TwoAccounts::of_one_merchant().await;
    accounts.plain.ledger().open("wrong_1", 1000, "CNY");

    let mut ids = Vec::new();
    for id in ["timely_1", "late_1", "wrong_1"] {
        ids.push(accounts.order(id, &BOTH, id).await);
        accounts.pay("alipay", id);
    }
    accounts.world.cancel(&ids[1]).await.unwrap();
    for id in [&ids[0], &ids[2]] {
        accounts.world.set_deadline(id, 0.0).await;
    }

    let process = accounts.start().await;
    accounts.wait_for(1, "refunds where state = 'succeeded'").await;
    accounts.wait_for(1, "refunds where cause = 'wrong_amount'").await;
    accounts.world.wait_for_status(&ids[0], "paid").await;

    // The gateway notifies the application that has created the trades.
    for id in &ids {
        let status = notify(&process, "alipay:app", accounts.app.alipay_notification(id.as_str())).await;
        assert!(status.is_success(), "{id}: {status}");
    }

    accounts
        .wait_for(0, "payments where state = 'open' and order_id <> 'wrong_1'")
        .await;
    assert_eq!(accounts.count("refunds").await, 2);
    assert_eq!(listed_payments(&accounts).await.len(), 3);
    assert_eq!(accounts.trade_state("alipay", "timely_1"), State::Paid);

    assert_success(
        &accounts
            .run(&["order", "return-payment", "wrong_1", "--reason", "too little"])
            .await,
    );
    accounts
        .wait_for(2, "refunds where kind = 'refund' and state = 'succeeded'")
        .await;
    assert_eq!(accounts.plain.ledger().refunds().len(), 2);
    accounts.finish(process).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_payment_counts_once_even_if_a_race_has_stored_it_under_both_accounts() {
    let accounts = TwoAccounts::of_one_merchant().await;
    let timely = accounts.order("timely_1", &BOTH, "timely_1").await;
    let late = accounts.order("late_1", &BOTH, "late_1").await;

    for id in [&timely, &late] {
        accounts.pay("alipay", id.as_str());
        let transaction_id = transaction_id(&accounts.plain, id.as_str());
        let store = format!(
            "insert into received_payments (trade_no, gateway, transaction_id, account, order_id, amount_minor,
                                            currency, decide_by)
             select trade_no, gateway, '{transaction_id}', gateway, order_id, 1999, 'CNY', now() + interval '1 hour'
             from payments where order_id = '{id}'"
        );
        accounts.world.execute(&store).await;
    }
    accounts.world.cancel(&late).await.unwrap();
    accounts.world.set_deadline(&timely, 0.0).await;

    let process = accounts.start().await;
    accounts
        .wait_for(2, "received_payments where outcome = 'duplicate'")
        .await;
    accounts.wait_for(1, "refunds where state = 'succeeded'").await;
    accounts.wait_for(0, "payments where state = 'open'").await;

    assert_eq!(accounts.count("refunds").await, 1);
    assert_eq!(listed_payments(&accounts).await.len(), 2);
    assert_eq!(accounts.trade_state("alipay", "timely_1"), State::Paid);
    accounts.finish(process).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_notified_payment_stays_with_its_account_when_the_other_reports_it() {
    let accounts = TwoAccounts::of_one_merchant().await;
    let process = accounts.start().await;
    accounts.plain.ledger().open("wrong_1", 1000, "CNY");

    for id in ["timely_1", "wrong_1"] {
        let order = accounts.order(id, &BOTH, id).await;
        accounts.pay("alipay", id);
        assert!(
            notify(&process, "alipay:app", accounts.app.alipay_notification(id))
                .await
                .is_success()
        );
        accounts
            .world
            .execute(&format!(
                "update payments set ask_at = now() where order_id = '{order}'"
            ))
            .await;
    }
    accounts.world.set_deadline(&"wrong_1".parse().unwrap(), 0.0).await;

    accounts.wait_for(1, "parked").await;
    accounts
        .wait_for(
            1,
            "payments where (order_id, gateway, state) = ('timely_1', 'alipay', 'closed')",
        )
        .await;
    assert_eq!(accounts.count("refunds").await, 1);
    assert_eq!(accounts.count("received_payments where gateway = 'alipay'").await, 0);

    assert_success(
        &accounts
            .run(&["order", "accept-payment", "wrong_1", "--reason", "discount"])
            .await,
    );
    accounts.wait_for(2, "orders where status = 'paid'").await;
    accounts.wait_for(0, "payments where state = 'open'").await;
    assert_eq!(
        accounts
            .count("refunds where state = 'needs_person' or kind = 'refund'")
            .await,
        0
    );
    accounts.finish(process).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_entry_at_one_account_ends_when_the_other_credits_the_payment() {
    let accounts = TwoAccounts::of_one_merchant().await;
    let process = accounts.start().await;
    let id = accounts.order("order-1", &["alipay"], "trade_1").await;
    accounts.pay("alipay", "trade_1");

    // No order has this number at the notified account, and the payment is too old for one to appear.
    accounts
        .world
        .execute("update orders set created_at = now() - interval '1 hour'")
        .await;
    accounts
        .world
        .execute("update payments set created_at = now() - interval '1 hour'")
        .await;
    let paid_at = time::OffsetDateTime::now_utc() - time::Duration::minutes(11);
    accounts.plain.ledger().set_paid_at("trade_1", Some(paid_at));
    assert!(
        notify(&process, "alipay:app", accounts.app.alipay_notification("trade_1"))
            .await
            .is_success()
    );
    assert_eq!(accounts.count("refunds where state = 'needs_person'").await, 1);

    accounts.world.set_deadline(&id, 0.0).await;
    accounts.world.wait_for_status(&id, "paid").await;
    assert_eq!(accounts.count("refunds where state = 'needs_person'").await, 0);
    assert_eq!(listed_payments(&accounts).await.len(), 1);
    accounts.finish(process).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_payment_pays_only_one_of_two_orders_in_a_batch() {
    let accounts = TwoAccounts::of_one_merchant().await;
    for (id, gateway) in ["order-1", "order-2"].into_iter().zip(BOTH) {
        let id = accounts.order(id, &[gateway], "trade_1").await;
        accounts.world.set_deadline(&id, -1.0).await;
    }
    accounts.pay("alipay", "trade_1");

    let process = accounts.start_command(accounts.run_command("worker")).await;
    let message = json!({ "v": 1, "orders": [{ "id": "order-1" }, { "id": "order-2" }] });
    accounts
        .world
        .amqp_client()
        .await
        .publish_due(message.to_string().as_bytes())
        .await;

    accounts.wait_for(1, "refunds where cause = 'shared_transaction'").await;
    assert_eq!(accounts.count("orders where status = 'paid'").await, 1);
    assert_eq!(accounts.count("orders where status = 'pending'").await, 1);

    for id in ["order-1", "order-2"] {
        let output = accounts
            .run(&["order", "return-payment", id, "--reason", "twice"])
            .await;
        assert_eq!(output.status.code(), Some(1), "{output:?}");
    }
    assert_eq!(accounts.count("refunds where kind = 'refund'").await, 0);

    process.stop().await;
    accounts.world.close().await;
}
