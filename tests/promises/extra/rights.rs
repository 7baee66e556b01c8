//! Each role works under a user with the rights of its own, and is refused what it does not need: in RabbitMQ
//! (`rabbitmq/users.json`) and in PostgreSQL (`docs/database-roles.sql`).

use std::time::Duration;

use database::Purpose;
use lapin::BasicProperties;
use serde_json::{Value, json};
use sqlx::{Connection as _, PgConnection};
use tests::{EndpointFile, Receiver, Reply, World, endpoint, eventually, simulator};

use crate::rights::DatabaseRoles;

#[tokio::test(flavor = "multi_thread")]
async fn all_works_under_the_roles_of_the_database() {
    let (world, simulator) = (World::with_timeouts(&["2s"]).await, simulator().await);
    world.add_stock("tea", 20).await;
    let roles = DatabaseRoles::create(&world).await;
    let relay = roles.start("relay", &["run", "--only", "relay", "--listen", "127.0.0.1:0"]);
    let order = world.create_order("tea", Duration::from_secs(2)).await;

    // Both orders are due at once, so they must be paid before the sweep starts. The cancelled one is refunded.
    let paid = world.order_at_gateway(&simulator, &[]).await;
    assert!(simulator.ledger().pay(paid.id.as_str()));
    let late = world.order_at_gateway(&simulator, &[]).await;
    assert!(simulator.ledger().pay(late.id.as_str()));
    world.cancel(&late.id).await.unwrap();

    let gateway = tests::wechat_environment(&simulator);
    let mut command = world.command(&[
        "run",
        "--only",
        "worker,sweep",
        "--sweep-grace",
        "0s",
        "--sweep-every",
        "300ms",
    ]);
    command
        .env("OVERDUE_DATABASE_URL", roles.url("worker"))
        .envs(gateway.clone());
    let worker = world.start_command(command);
    world.wait_for_status(&order.id, "closed").await;
    world.amqp_client().await.publish_due(paid.id.as_str().as_bytes()).await;
    world.wait_for_status(&paid.id, "paid").await;
    world.amqp_client().await.publish_due(late.id.as_str().as_bytes()).await;
    eventually("the money is back", async || {
        world
            .query_i64("select count(*) from refunds where state = 'succeeded'")
            .await
            == 1
    })
    .await;
    // A service that may only arm timers: its timer fires, and what it has cancelled does not. One is left to the sweep.
    let mut only_timers = PgConnection::connect(&roles.url("timers")).await.unwrap();
    let calls = "select overdue_arm('sms', '1', now()); select overdue_arm('sms', '2', now() + interval '1 hour');
                 select overdue_cancel('sms', '2')";
    sqlx::raw_sql(calls).execute(&mut only_timers).await.unwrap();
    world.execute("insert into timers (kind, subject, due_at, state, changed_at) values ('old', '1', now(), 'cancelled', now() - interval '1 year')").await;
    eventually("it fires", async || {
        world
            .query_i64("select count(*) from timers where state = 'fired'")
            .await
            == 1
    })
    .await;
    eventually("the old one is deleted", async || {
        world.query_i64("select count(*) from timers").await == 2
    })
    .await;
    // The sweep's process deletes what is too old, with these rights.
    world.execute("insert into order_trail (subject, step, actor, detail, at) values ('x', 'came', 'x', 'x', now() - interval '1 year');
                   insert into operator_actions (operator, role, action, subject, state, at, changed_at) values ('x', 'act', 'x', 'x', 'begun', now() - interval '2 days', now() - interval '2 days')").await;
    let client = roles.client("worker", Purpose::Shop);
    assert!(!store::delete_old_steps(&client).await.unwrap());
    assert_eq!(
        world
            .query_i64("select count(*) from order_trail where at < now() - interval '8 days'")
            .await,
        0
    );
    store::OperatorActions::new(client.clone()).tidy().await.unwrap();
    assert_eq!(
        world
            .query_i64("select count(*) from operator_actions where state = 'failed'")
            .await,
        1
    );
    store::Processes::new(client).tidy().await.unwrap();
    let missed = world.overdue_order("tea").await;
    world.wait_for_status(&missed.id, "closed").await;
    eventually("all is sent", async || {
        world.query_i64("select count(*) from outbox").await == 0
    })
    .await;

    let mut command = world.command(&["run", "--only", "api", "--listen", "127.0.0.1:0"]);
    command.env("OVERDUE_DATABASE_URL", roles.url("api"));
    let api = world.start_command(command);
    let base = api.http_base().await;
    let post = async |path: &str, body: Value| {
        let request = reqwest::Client::new()
            .post(format!("{base}{path}"))
            .header("Idempotency-Key", path)
            .json(&body);
        let response = request.send().await.unwrap();
        let (status, text) = (response.status(), response.text().await.unwrap());
        assert!(status.is_success(), "{path}: {status} {text}");
    };
    for id in ["A-1", "A-2", "A-3"] {
        let order =
            json!({ "id": id, "items": [{ "sku": "tea", "quantity": 1 }], "amount_minor": 1, "currency": "CNY" });
        post("/orders", order.clone()).await;
        world.execute("delete from api_requests").await;
    }
    let tomorrow = order::Deadline::at(time::OffsetDateTime::now_utc() + time::Duration::DAY).to_string();
    post("/orders/A-1/extend", json!({ "payment_deadline": tomorrow })).await;
    post("/orders/A-1/pay", json!({ "transaction_id": "T" })).await;
    post("/orders/A-2/cancel", json!({})).await;
    // Payments that need a person.
    for (id, action) in [("A-4", "accept-payment"), ("A-5", "return-payment")] {
        let order =
            json!({ "id": id, "items": [{ "sku": "tea", "quantity": 1 }], "amount_minor": 1, "currency": "CNY" });
        post("/orders", order).await;
        world.execute("delete from api_requests").await;
        world
            .execute(&format!(
                "insert into refunds (refund_no, order_id, gateway, trade_no, transaction_id, amount_minor, currency, reason, state)
                 values ('unplaced-{id}', '{id}', 'http', '{id}', 'T-{id}', 2, 'CNY', 'x', 'needs_person')"
            ))
            .await;
        let why = json!({ "operator_type": "support", "operator": "ann", "reason": "r" });
        post(&format!("/orders/{id}/{action}"), why).await;
    }
    post(
        "/orders/A-3/close",
        json!({ "operator_type": "merchant", "operator": "alice", "reason": "r" }),
    )
    .await;
    world
        .wait_for_status(&order::OrderId::new("A-3").unwrap(), "closed")
        .await;
    let timer = format!("{base}/timers/receipt/A-1");
    let armed = reqwest::Client::new()
        .put(&timer)
        .json(&json!({ "after_s": 60 }))
        .send()
        .await
        .unwrap();
    assert_eq!(armed.status(), 201);
    post("/timers/receipt/A-1/fire", json!({})).await;
    assert_eq!(
        reqwest::get(&timer).await.unwrap().json::<Value>().await.unwrap()["state"],
        "fired"
    );
    let page = async |url: &str| reqwest::get(url).await.unwrap().text().await.unwrap();
    let url = format!("{base}/metrics");
    eventually("the first sample is taken", async || {
        page(&url).await.contains("overdue_outbox_rows")
    })
    .await;
    let metrics = page(&url).await;
    assert!(metrics.contains("overdue_sample_failures_total 0"), "{metrics}");

    // An endpoint that wants nothing more is stopped by the role, and let go on by the operator.
    let receiver = Receiver::start().await;
    receiver.respond_with(|_| Reply::status(410));
    let file = EndpointFile::create(&world, &[endpoint("shop", &receiver.url(), "")]);
    assert!(
        world
            .run_cli(&["topology", "declare", "--webhooks", file.path()])
            .await
            .status
            .success()
    );
    let webhooks = roles.start(
        "webhooks",
        &[
            "run",
            "--only",
            "webhooks",
            "--webhooks",
            file.path(),
            "--listen",
            "127.0.0.1:0",
        ],
    );
    webhooks.wait_for_log("running").await;
    let event = br#"{"id":"e","type":"order.closed"}"#;
    world
        .amqp_client()
        .await
        .publish("overdue.events", "order.closed", event, BasicProperties::default())
        .await;
    webhooks.wait_for_log("it is stopped").await;
    receiver.respond_with(|_| Reply::status(204));
    let mut resume = world.command(&["webhook", "resume", "shop"]);
    assert!(
        resume
            .env("OVERDUE_DATABASE_URL", roles.url("operator"))
            .output()
            .await
            .unwrap()
            .status
            .success()
    );

    // The console acts with its own rights.
    let pages = roles.start("console", &["run", "--only", "console", "--listen", "127.0.0.1:0"]);
    let base = pages.http_base().await;
    let act = async |action: &str, form: &str| {
        let request = reqwest::Client::new()
            .post(format!("{base}/console/act/{action}"))
            .body(form.to_owned());
        let response = request.send().await.unwrap();
        let (status, text) = (response.status(), response.text().await.unwrap());
        // On a busy machine it may still be under way when the page is sent.
        let (done, under_way) = ("<strong>done</strong>", "<strong>running</strong>");
        assert!(
            status.is_success() && (text.contains(done) || text.contains(under_way)),
            "{action}: {status} {text}"
        );
        let last = "select count(*) from operator_actions where id = (select max(id) from operator_actions) and state = 'done'";
        eventually("the action is done", async || world.query_i64(last).await == 1).await;
    };
    let waiting = world.create_order("tea", Duration::from_secs(3600)).await;
    act("order-extend", &format!("order={}&minutes=5", waiting.id)).await;
    act("order-look", &format!("order={}", waiting.id)).await;
    act("order-close", &format!("order={}", waiting.id)).await;
    world.wait_for_status(&waiting.id, "closed").await;
    for action in ["payment-accept", "payment-return"] {
        let order = world.create_order("tea", Duration::from_secs(3600)).await;
        world
            .execute(&format!(
                "insert into refunds (refund_no, order_id, gateway, trade_no, transaction_id, amount_minor, currency, reason, state)
                 values ('unplaced-{action}', '{0}', 'http', '{0}', 'T-{action}', 2, 'CNY', 'x', 'needs_person')",
                order.id
            ))
            .await;
        act(action, &format!("refund_no=unplaced-{action}&note=why")).await;
    }
    act("circuit-probe", "kind=gateway&name=wechat").await;
    act("endpoint-stop", "name=shop").await;
    act("endpoint-resume", "name=shop").await;
    world.execute("select overdue_arm('receipt', 'A-7', now() + interval '1 hour'), overdue_arm('receipt', 'A-8', now() + interval '1 hour')").await;
    act("timer-fire", "timer=receipt:A-7").await;
    act("timer-cancel", "timer=receipt:A-8").await;
    act("audit-run", "").await;
    act("doctor-run", "").await;
    let url = format!("{base}/console/orders/{}", waiting.id);
    eventually("the history shows the close and the worker's step", async || {
        let history = page(&url).await;
        history.contains("order.close") && history.contains("received by a worker")
    })
    .await;

    for arguments in [&["audit"][..], &["order", "show", "A-1"], &["refunds", "list"]] {
        let mut command = world.command(arguments);
        let output = command
            .env("OVERDUE_DATABASE_URL", roles.url("operator"))
            .output()
            .await
            .unwrap();
        assert!(output.status.success(), "{arguments:?}: {output:?}");
    }
    for process in [relay, worker, api, webhooks, pages] {
        assert!(
            !process.log_text().contains("permission denied"),
            "{}",
            process.log_text()
        );
        process.kill().await;
    }

    for (role, statement) in [
        ("relay", "select amount_minor from orders"),
        ("relay", "update orders set status = 'paid'"),
        ("relay", "insert into outbox (order_id, due_at) values ('x', now())"),
        ("timers", "select * from timers"),
        ("timers", "update timers set state = 'fired'"),
        ("timers", "insert into outbox (order_id, due_at) values ('x', now())"),
        (
            "timers",
            "create temp table t (kind text, subject text, due_at timestamptz); create trigger mine after insert on t for each row execute function overdue_timer_armed()",
        ),
        (
            "timers",
            "create temp table t (id text); create trigger mine after insert on t for each row execute function overdue_order_ended()",
        ),
        ("timers", "select * from orders"),
        ("webhooks", "select * from orders"),
        ("webhooks", "delete from webhook_endpoints"),
        ("relay", "select overdue_arm('sms', '9', now())"),
        ("worker", "update timers set due_at = now()"),
        (
            "worker",
            "insert into orders (id, amount_minor, currency, payment_deadline) values ('x', 1, 'CNY', now())",
        ),
        ("worker", "update orders set amount_minor = 0"),
        ("worker", "update orders set payment_deadline = now()"),
        ("worker", "delete from orders"),
        ("worker", "update order_items set quantity = 1"),
        ("worker", "delete from order_log"),
        ("worker", "delete from refunds"),
        ("worker", "delete from outbox"),
        ("worker", "select count(*) from api_requests"),
        ("worker", "delete from api_requests"),
        ("api", "update orders set amount_minor = 0"),
        ("api", "delete from orders"),
        ("api", "update order_log set reason = 'x'"),
        ("operator", "update orders set status = 'paid'"),
        ("operator", "insert into refunds select * from refunds"),
        ("operator", "update refunds set amount_minor = 0"),
        ("operator", "delete from outbox"),
        ("operator", "drop table orders"),
        (
            "operator",
            "insert into operator_actions (operator, role, action, subject, state) values ('x', 'act', 'x', 'x', 'done')",
        ),
        ("console", "update orders set amount_minor = 0"),
        ("console", "delete from operator_actions"),
        (
            "console",
            "insert into order_trail (subject, step, actor, detail) values ('x', 'came', 'x', 'x')",
        ),
        ("relay", "select * from operator_actions"),
        ("worker", "select * from order_trail"),
    ] {
        assert!(roles.is_refused(role, statement).await, "{role} may {statement}");
    }
    assert!(
        !roles.is_refused("worker", "select * from orders").await,
        "the test can tell"
    );
    world.assert_audit_clean().await;
    roles.drop().await;
    world.close().await;
}
