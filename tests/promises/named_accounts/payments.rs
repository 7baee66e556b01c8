//! Each trade is queried, closed and refunded at its own account.

use gateway_sim::{InjectedFault, State};
use serde_json::json;

use super::TwoAccounts;
use crate::commands::{assert_exit, assert_success, stdout_of};

#[tokio::test(flavor = "multi_thread")]
async fn one_trade_number_at_two_accounts_is_two_trades() {
    let accounts = TwoAccounts::new().await;
    let process = accounts.start().await;

    for (provider, trade_no) in [("wechat", "same_1"), ("alipay", "same_2"), ("stripe", "pi_same")] {
        let named = format!("{provider}:app");
        let (unpaid, paid) = accounts.colliding_orders(provider, trade_no).await;

        for (id, status) in [(&paid, "paid"), (&unpaid, "closed")] {
            accounts.world.set_deadline(id, 0.0).await;
            accounts.world.wait_for_status(id, status).await;
        }
        assert_eq!(accounts.trade_state(provider, trade_no), State::Closed);
        assert_eq!(accounts.trade_state(&named, trade_no), State::Paid);
    }

    let story = stdout_of(&accounts.run(&["order", "show", "wechat-paid"]).await);
    assert!(story.contains("WeChat Pay (app)"), "{story}");
    assert_eq!(accounts.count("refunds").await, 0);
    accounts.finish(process).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_second_payment_under_the_same_number_is_refunded_at_its_account() {
    let accounts = TwoAccounts::new().await;
    let process = accounts.start().await;
    let id = accounts.order("twice", &["wechat", "wechat:app"], "same_1").await;

    accounts.pay("wechat", "same_1");
    let earlier = time::OffsetDateTime::now_utc() - time::Duration::SECOND;
    accounts.plain.ledger().set_paid_at("same_1", Some(earlier));
    accounts.pay("wechat:app", "same_1");
    accounts.world.set_deadline(&id, 0.0).await;

    accounts
        .wait_for(1, "refunds where gateway = 'wechat:app' and state = 'succeeded'")
        .await;
    assert_eq!(accounts.world.status(&id).await, "paid");
    assert_eq!(accounts.trade_state("wechat", "same_1"), State::Paid);
    assert_eq!(accounts.trade_state("wechat:app", "same_1"), State::Refunded);
    accounts.finish(process).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_early_query_finds_a_payment_at_the_account_that_the_api_was_given() {
    let accounts = TwoAccounts::new().await;
    let mut command = accounts.run_command("relay,worker,sweep,api");
    command.env("OVERDUE_EARLY_QUERIES", "1s,2s");
    let process = accounts.start_command(command).await;

    let id = accounts.order("early-1", &[], "").await;
    accounts.app.ledger().open("early-1", 1999, "CNY");
    accounts.pay("wechat:app", "early-1");

    let url = format!("{}/orders/early-1/payments", process.http_base().await);
    let begin = |gateway| {
        tests::http::client()
            .post(&url)
            .json(&json!({ "gateway": gateway, "trade_no": "early-1" }))
            .send()
    };
    let rejected = begin("wechat:web").await.unwrap().text().await.unwrap();
    assert!(rejected.contains("stripe:app, wechat, wechat:app)"), "{rejected}");
    assert!(begin("wechat:app").await.unwrap().status().is_success());

    accounts.world.wait_for_status(&id, "paid").await;
    accounts.finish(process).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unknown_name_keeps_its_order_open_and_is_reported_with_the_configured_ones() {
    let accounts = TwoAccounts::new().await;
    let process = accounts.start().await;

    let create = [
        "order",
        "create",
        "unknown-1",
        "--item",
        "tea=1",
        "--amount-minor",
        "1999",
        "--gateway",
    ];
    let output = accounts.run(&[&create[..], &["wechat:my_app"]].concat()).await;
    assert_exit(&output, 2, "a named account such as wechat:app");
    assert_success(&accounts.run(&[&create[..], &["wechat:web"]].concat()).await);

    let id = "unknown-1".parse().unwrap();
    accounts.plain.ledger().open("unknown-1", 1999, "CNY");
    accounts.world.set_deadline(&id, 0.0).await;

    let configured = "(configured: alipay, alipay:app, http, stripe, stripe:app, wechat, wechat:app)";
    process
        .wait_for_log(&format!("wechat:web is not configured in this process {configured}"))
        .await;
    assert_exit(&accounts.run(&["doctor"]).await, 1, configured);

    assert_eq!(accounts.world.status(&id).await, "pending");
    assert_eq!(accounts.plain.ledger().trade("unknown-1").unwrap().calls, [0; 4]);
    process.stop().await;
    accounts.world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_outage_of_one_account_opens_only_its_circuit_breaker() {
    let accounts = TwoAccounts::new().await;
    let process = accounts.start().await;
    let metrics_url = format!("{}/metrics", process.http_base().await);
    let metrics = async || tests::http::get(&metrics_url).await.unwrap().text().await.unwrap();

    let outage = InjectedFault::Error(503, "SYSTEM_ERROR".to_owned());
    accounts.app.set_outage(Some(outage));
    for number in 0..10 {
        let id = format!("down-{number}");
        let id = accounts.order(&id, &["wechat:app"], &id).await;
        accounts.world.set_deadline(&id, 0.0).await;
    }
    let is_open = async || {
        metrics()
            .await
            .contains(r#"overdue_account_circuits_open{gateway="wechat:app"} 1"#)
    };
    tests::eventually("the circuit breaker opens", is_open).await;

    let id = accounts.order("works-1", &["wechat"], "works-1").await;
    accounts.world.set_deadline(&id, 0.0).await;
    accounts.world.wait_for_status(&id, "closed").await;

    let text = metrics().await;
    for series in ["circuits_open", "faults_total"] {
        assert!(
            text.contains(&format!(r#"overdue_account_{series}{{gateway="wechat"}} 0"#)),
            "{text}"
        );
    }
    assert_eq!(accounts.count("orders where status = 'pending'").await, 10);

    accounts.app.set_outage(None);
    accounts.wait_for(11, "orders where status = 'closed'").await;
    accounts.finish(process).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_account_that_blocks_every_pipeline_does_not_delay_the_other() {
    let accounts = TwoAccounts::new().await;
    let mut command = accounts.command(&["run", "--only", "worker", "--gateway-call-timeout", "1m"]);
    command.args(["--gateway-calls-in-flight-max", "2"]);
    let process = accounts.start_command(command).await;
    let amqp = accounts.world.amqp_client().await;

    // The orders are handed over in three messages, so both gateway pipelines get some.
    accounts.app.set_delay(std::time::Duration::from_mins(10));
    let mut entries = Vec::new();
    for _ in 0..130 {
        entries.push(json!({ "id": accounts.world.order_at("wechat:app", &accounts.app, &[]).await.id.as_str() }));
    }
    amqp.publish_due(json!({ "v": 1, "orders": entries }).to_string().as_bytes())
        .await;
    tests::eventually("the account is busy", async || accounts.app.statistics().calls == 2).await;

    let id = accounts.world.order_at("wechat", &accounts.plain, &[]).await.id;
    amqp.publish_due(id.as_str().as_bytes()).await;
    accounts.world.wait_for_status(&id, "closed").await;
    assert_eq!(accounts.app.statistics().calls, 2, "its first calls still hang");

    process.kill().await;
    accounts.world.close().await;
}
