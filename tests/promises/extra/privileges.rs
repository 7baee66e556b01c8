//! The PostgreSQL roles of `docs/database-roles.sql` have all privileges that their processes need, and no others.

use std::time::Duration;

use database::Purpose;
use gateway_sim::Simulator;
use lapin::BasicProperties;
use serde_json::{Value, json};
use sqlx::{Connection as _, PgConnection};
use tests::{DatabaseRoles, EndpointFile, Process, Receiver, Reply, World, endpoint, eventually, simulator};

/// Each process keeps running after its phase, because later phases depend on it.
#[tokio::test(flavor = "multi_thread")]
async fn every_process_works_with_only_its_database_role() {
    let world = World::with_timeouts(&["2s"]).await;
    let simulator = simulator().await;
    world.add_stock("tea", 20).await;
    let roles = DatabaseRoles::create(&world).await;

    let relay = roles.start("relay", &["run", "--only", "relay", "--listen", "127.0.0.1:0"]);
    let worker = start_worker_and_settle_orders(&world, &roles, &simulator).await;
    assert_timers_work(&world, &roles).await;
    assert_cleanup_and_sweep_work(&world, &roles).await;

    let api = roles.start("api", &["run", "--only", "api", "--listen", "127.0.0.1:0"]);
    let api_url = api.http_base().await;
    assert_order_routes_work(&world, &api_url).await;
    assert_timer_routes_and_metrics_work(&api_url).await;

    let receiver = Receiver::start().await;
    let endpoints = EndpointFile::create(&world, &[endpoint("shop", &receiver.url(), "")]);
    let webhooks = start_webhooks(&world, &roles, &endpoints).await;
    assert_endpoint_stops_and_resumes(&world, &roles, &webhooks, &receiver).await;

    let console = roles.start("console", &["run", "--only", "console", "--listen", "127.0.0.1:0"]);
    assert_console_actions_work(&world, &console.http_base().await).await;

    run_as_operator(&roles, &["audit"]).await;
    run_as_operator(&roles, &["order", "show", "A-1"]).await;
    run_as_operator(&roles, &["refunds", "list"]).await;
    run_as_operator(&roles, &["attention"]).await;

    for process in [relay, worker, api, webhooks, console] {
        let log = process.log_text();
        assert!(!log.contains("permission denied"), "{log}");
        process.kill().await;
    }
    assert_unneeded_privileges_are_denied(&roles).await;

    world.assert_audit_clean().await;
    roles.drop().await;
    world.close().await;
}

/// Starts a worker with a sweep, and waits until it has closed one order, marked one as paid and refunded one.
async fn start_worker_and_settle_orders(world: &World, roles: &DatabaseRoles<'_>, simulator: &Simulator) -> Process {
    let order = world.create_order("tea", Duration::from_secs(2)).await;

    // These two orders are already due, so they must be paid before the sweep starts.
    let paid = world.order_at_gateway(simulator, &[]).await;
    assert!(simulator.ledger().pay(paid.id.as_str()));
    let late = world.order_at_gateway(simulator, &[]).await;
    assert!(simulator.ledger().pay(late.id.as_str()));
    world.cancel(&late.id).await.unwrap();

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
        .envs(tests::wechat_environment(simulator));
    let worker = world.start_command(command);

    world.wait_for_status(&order.id, "closed").await;
    world.amqp_client().await.publish_due(paid.id.as_str().as_bytes()).await;
    world.wait_for_status(&paid.id, "paid").await;
    wait_for_count(world, "select count(*) from recovery_totals", 1).await;
    world.amqp_client().await.publish_due(late.id.as_str().as_bytes()).await;
    wait_for_count(world, "select count(*) from refunds where state = 'succeeded'", 1).await;

    worker
}

async fn assert_timers_work(world: &World, roles: &DatabaseRoles<'_>) {
    let mut connection = PgConnection::connect(&roles.url("timers")).await.unwrap();
    let calls = "select overdue_arm('sms', '1', now());
                 select overdue_arm('sms', '2', now() + interval '1 hour');
                 select overdue_cancel('sms', '2')";
    sqlx::raw_sql(calls).execute(&mut connection).await.unwrap();

    let insert_old_timer = "insert into timers (kind, subject, due_at, state, changed_at)
                            values ('old', '1', now(), 'cancelled', now() - interval '1 year')";
    world.execute(insert_old_timer).await;

    // The first timer fires, and the sweep deletes the old one.
    wait_for_count(world, "select count(*) from timers where state = 'fired'", 1).await;
    wait_for_count(world, "select count(*) from timers", 2).await;
}

async fn assert_cleanup_and_sweep_work(world: &World, roles: &DatabaseRoles<'_>) {
    let insert_old_rows = "
        insert into order_trail (subject, step, actor, detail, at)
        values ('x', 'came', 'x', 'x', now() - interval '1 year');
        insert into operator_actions (operator, role, action, subject, state, at, changed_at)
        values ('x', 'act', 'x', 'x', 'begun', now() - interval '2 days', now() - interval '2 days')";
    world.execute(insert_old_rows).await;
    let client = roles.client("worker", Purpose::Shop);

    let has_more = store::monitoring::delete_old_steps(&client).await.unwrap();
    assert!(!has_more);
    let old_steps = "select count(*) from order_trail where at < now() - interval '8 days'";
    assert_eq!(world.query_i64(old_steps).await, 0);

    store::monitoring::OperatorActions::new(client.clone())
        .tidy()
        .await
        .unwrap();
    let failed_actions = "select count(*) from operator_actions where state = 'failed'";
    assert_eq!(world.query_i64(failed_actions).await, 1);

    store::monitoring::Processes::new(client).tidy().await.unwrap();

    let without_message = world.overdue_order("tea").await;
    world.wait_for_status(&without_message.id, "closed").await;
    wait_for_count(world, "select count(*) from outbox", 0).await;
}

async fn assert_order_routes_work(world: &World, base: &str) {
    for id in ["A-1", "A-2", "A-3", "A-4", "A-5"] {
        let order =
            json!({ "id": id, "items": [{ "sku": "tea", "quantity": 1 }], "amount_minor": 1, "currency": "CNY" });
        post(base, "/orders", order).await;
        // Free the idempotency key for the next order.
        world.execute("delete from api_requests").await;
    }

    let tomorrow = order::Deadline::at(time::OffsetDateTime::now_utc() + time::Duration::DAY).to_string();
    post(base, "/orders/A-1/extend", json!({ "payment_deadline": tomorrow })).await;
    post(base, "/orders/A-1/pay", json!({ "transaction_id": "T" })).await;
    post(base, "/orders/A-2/cancel", json!({})).await;

    for (id, action) in [("A-4", "accept-payment"), ("A-5", "return-payment")] {
        insert_payment_for_review(world, id).await;
        let body = json!({ "operator_type": "support", "operator": "ann", "reason": "r" });
        post(base, &format!("/orders/{id}/{action}"), body).await;
    }

    let body = json!({ "operator_type": "merchant", "operator": "alice", "reason": "r" });
    post(base, "/orders/A-3/close", body).await;
    world.wait_for_status(&"A-3".parse().unwrap(), "closed").await;
}

async fn assert_timer_routes_and_metrics_work(base: &str) {
    let timer_url = format!("{base}/timers/receipt/A-1");
    let request = tests::http::client().put(&timer_url).json(&json!({ "after_s": 60 }));
    assert_eq!(request.send().await.unwrap().status(), 201);

    post(base, "/timers/receipt/A-1/fire", json!({})).await;
    let timer: Value = tests::http::get(&timer_url).await.unwrap().json().await.unwrap();
    assert_eq!(timer["state"], "fired");

    let metrics_url = format!("{base}/metrics");
    eventually("the first sample is taken", async || {
        get_text(&metrics_url).await.contains("overdue_outbox_rows")
    })
    .await;
    let metrics = get_text(&metrics_url).await;
    assert!(metrics.contains("overdue_sample_failures_total 0"), "{metrics}");
}

async fn start_webhooks(world: &World, roles: &DatabaseRoles<'_>, file: &EndpointFile) -> Process {
    let output = world.run_cli(&["topology", "declare", "--webhooks", file.path()]).await;
    assert!(output.status.success(), "{output:?}");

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
    webhooks
}

/// The webhooks role stops an endpoint that returns 410 Gone, and the operator role resumes it.
async fn assert_endpoint_stops_and_resumes(
    world: &World,
    roles: &DatabaseRoles<'_>,
    webhooks: &Process,
    receiver: &Receiver,
) {
    receiver.respond_with(|_| Reply::status(410));
    let event = br#"{"id":"e","type":"order.closed"}"#;
    world
        .amqp_client()
        .await
        .publish("overdue.events", "order.closed", event, BasicProperties::default())
        .await;
    webhooks.wait_for_log("it is stopped").await;

    receiver.respond_with(|_| Reply::status(204));
    run_as_operator(roles, &["webhook", "resume", "shop"]).await;
}

async fn assert_console_actions_work(world: &World, base: &str) {
    let act = async |action: &str, form: &str| {
        let request = tests::http::client()
            .post(format!("{base}/console/act/{action}"))
            .body(form.to_owned());
        let response = request.send().await.unwrap();
        let status = response.status();
        let page = response.text().await.unwrap();
        assert!(status.is_success(), "{action}: {status} {page}");

        // On a busy machine, the action may still be running when the page is sent.
        let has_started = page.contains("<strong>done</strong>") || page.contains("<strong>running</strong>");
        assert!(has_started, "{action}: {page}");
        let latest_is_done = "select count(*) from operator_actions
                              where id = (select max(id) from operator_actions) and state = 'done'";
        wait_for_count(world, latest_is_done, 1).await;
    };

    let order = world.create_order("tea", Duration::from_secs(3600)).await;
    act("order-extend", &format!("order={}&minutes=5", order.id)).await;
    act("order-look", &format!("order={}", order.id)).await;
    act("order-close", &format!("order={}", order.id)).await;
    world.wait_for_status(&order.id, "closed").await;

    for action in ["payment-accept", "payment-return"] {
        let order = world.create_order("tea", Duration::from_secs(3600)).await;
        let refund_no = insert_payment_for_review(world, order.id.as_str()).await;
        act(action, &format!("refund_no={refund_no}&note=why")).await;
    }

    act("circuit-probe", "kind=gateway&name=wechat").await;
    act("endpoint-stop", "name=shop").await;
    act("endpoint-resume", "name=shop").await;

    let arm_timers = "select overdue_arm('receipt', 'A-7', now() + interval '1 hour'),
                      overdue_arm('receipt', 'A-8', now() + interval '1 hour')";
    world.execute(arm_timers).await;
    act("timer-fire", "timer=receipt:A-7").await;
    act("timer-cancel", "timer=receipt:A-8").await;

    act("audit-run", "").await;
    act("doctor-run", "").await;

    let url = format!("{base}/console/orders/{}", order.id);
    eventually("the history shows the close and the worker's step", async || {
        let history = get_text(&url).await;
        history.contains("Close order") && history.contains("received by a worker")
    })
    .await;
}

async fn assert_unneeded_privileges_are_denied(roles: &DatabaseRoles<'_>) {
    for (role, statement) in [
        ("relay", "select amount_minor from orders"),
        ("relay", "update orders set status = 'paid'"),
        ("relay", "insert into outbox (order_id, due_at) values ('x', now())"),
        ("timers", "select * from timers"),
        ("timers", "update timers set state = 'fired'"),
        ("timers", "insert into outbox (order_id, due_at) values ('x', now())"),
        (
            "timers",
            "create temp table t (kind text, subject text, due_at timestamptz);
             create trigger mine after insert on t for each row execute function overdue_timer_armed()",
        ),
        (
            "timers",
            "create temp table t (id text);
             create trigger mine after insert on t for each row execute function overdue_order_ended()",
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
            "insert into operator_actions (operator, role, action, subject, state)
             values ('x', 'act', 'x', 'x', 'done')",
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
        assert!(roles.is_denied(role, statement).await, "{role} may {statement}");
    }

    // As a control, a permitted statement is not reported as denied.
    assert!(!roles.is_denied("worker", "select * from orders").await);
}

async fn wait_for_count(world: &World, query: &str, count: i64) {
    eventually(&format!("`{query}` returns {count}"), async || {
        world.query_i64(query).await == count
    })
    .await;
}

/// Sends a request that must succeed, with its path as the idempotency key.
async fn post(base: &str, path: &str, body: Value) {
    let response = tests::http::client()
        .post(format!("{base}{path}"))
        .header("Idempotency-Key", path)
        .json(&body)
        .send()
        .await
        .unwrap();

    let status = response.status();
    let text = response.text().await.unwrap();
    assert!(status.is_success(), "{path}: {status} {text}");
}

async fn get_text(url: &str) -> String {
    tests::http::get(url).await.unwrap().text().await.unwrap()
}

/// Records a payment of the wrong amount that waits for an operator, and returns its refund number.
async fn insert_payment_for_review(world: &World, order_id: &str) -> String {
    let refund_no = format!("unplaced-{order_id}");
    let insert = format!(
        "insert into refunds
             (refund_no, order_id, gateway, trade_no, transaction_id, amount_minor, currency, reason, state)
         values ('{refund_no}', '{order_id}', 'http', '{order_id}', 'T-{order_id}', 2, 'CNY', 'x', 'needs_person')"
    );
    world.execute(&insert).await;

    refund_no
}

async fn run_as_operator(roles: &DatabaseRoles<'_>, arguments: &[&str]) {
    let mut command = roles.world.command(arguments);
    command.env("OVERDUE_DATABASE_URL", roles.url("operator"));

    let output = command.output().await.unwrap();
    assert!(output.status.success(), "{arguments:?}: {output:?}");
}
