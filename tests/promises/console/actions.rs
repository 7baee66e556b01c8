//! Operator actions in the console: on parked messages, orders, refunds, endpoints, timers and processes.

use std::time::Duration;

use reqwest::StatusCode;
use tests::{World, eventually};

use super::stage::{OPERATOR, TestConsole, park_messages};

async fn count_parked(world: &World, state: &str, reason: &str) -> i64 {
    let query = format!("select count(*) from parked where state = '{state}' and reason = '{reason}'");
    world.query_i64(&query).await
}

#[tokio::test(flavor = "multi_thread")]
async fn requeuing_a_group_skips_messages_parked_after_the_page_was_loaded() {
    let world = World::new().await;
    world.add_stock("tea", 500).await;
    let console = TestConsole::start(&world).await;

    // The messages' orders exist, so requeued messages are not parked again.
    park_messages(&world, 100, "m").await;
    let insert_orders = "
        insert into orders (id, status, amount_minor, currency, payment_deadline)
        select 'm-not_json-' || n, 'cancelled', 1, 'CNY', now() - interval '1 hour' from generate_series(1, 100) n";
    world.execute(insert_orders).await;

    // Seven more messages per reason arrive after the operator has loaded the page.
    console.wait_for_text("/console/parked", "not_json").await;
    let last_shown = "select max(id) from parked where reason = 'not_json'";
    let until = world.query_i64(last_shown).await.to_string();
    park_messages(&world, 7, "n").await;

    let path = format!("/console/parked/confirm?action=requeue&reason=not_json&until={until}");
    let confirmation = console.page(&path).await;
    assert!(confirmation.contains("Messages to requeue: 100"), "{confirmation}");

    let form = [("reason", "not_json"), ("until", &until), ("note", "publisher fixed")];
    let page = console.perform("parked-requeue", &form).await;

    assert!(page.contains("100 requeued"), "{page}");
    assert!(page.contains("100 / 100") || page.contains("100 of 100"), "{page}");
    assert_eq!(count_parked(&world, "requeued", "not_json").await, 100);
    assert_eq!(count_parked(&world, "held", "not_json").await, 7);
    assert_eq!(count_parked(&world, "held", "unknown_order").await, 107);
    assert_eq!(count_parked(&world, "held", "delivery_limit").await, 107);

    let changed_by_alice = "select count(*) from parked where changed_by like 'alice (action %'";
    assert_eq!(world.query_i64(changed_by_alice).await, 100);
    let total_plus_handled = "select total + handled from operator_actions where action = 'parked.requeue'";
    assert_eq!(world.query_i64(total_plus_handled).await, 200);

    // An order's history shows that its message was delivered.
    let order_path = "/console/orders/m-not_json-1";
    console.wait_for_text(order_path, "received by a worker").await;
    console.wait_for_text(order_path, "parked message requeued").await;

    console.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn undoing_a_drop_restores_only_its_messages() {
    let world = World::new().await;
    let console = TestConsole::start(&world).await;
    park_messages(&world, 3, "d").await;
    let drop_by_other_operator = "
        update parked set state = 'dropped', changed_at = now(), changed_by = 'carol'
        where id = (select min(id) from parked)";
    world.execute(drop_by_other_operator).await;

    let page = console
        .perform("parked-drop", &[("reason", "not_json"), ("until", "999")])
        .await;
    let dropped_by_alice = "select count(*) from parked where state = 'dropped' and changed_by like 'alice%'";
    let dropped = world.query_i64(dropped_by_alice).await;
    assert!(dropped >= 2 && page.contains(&format!("{dropped} dropped")), "{page}");

    let drop_action = "select id from operator_actions where action = 'parked.drop'";
    let id = world.query_i64(drop_action).await.to_string();
    let page = console.perform("parked-restore", &[("undo", &id)]).await;
    assert!(page.contains(&format!("{dropped} restored")), "{page}");
    let still_dropped = "select count(*) from parked where state = 'dropped'";
    assert_eq!(world.query_i64(still_dropped).await, 1, "carol's message stays dropped");

    console.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn selected_messages_are_dropped() {
    let world = World::new().await;
    let console = TestConsole::start(&world).await;
    park_messages(&world, 3, "d").await;
    let last_id = world.query_i64("select max(id) from parked").await;
    let ids = [last_id.to_string(), (last_id - 1).to_string()];

    let page = console
        .perform("parked-drop", &[("id", &ids[0]), ("id", &ids[1])])
        .await;

    assert!(page.contains("2 dropped"), "{page}");

    console.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn message_that_was_dropped_twice_is_restored_once() {
    let world = World::new().await;
    let console = TestConsole::start(&world).await;
    park_messages(&world, 3, "d").await;

    // Nine dropped messages, of which three have a duplicate.
    let drop_all = "update parked set state = 'dropped', changed_at = now() where state = 'held'";
    world.execute(drop_all).await;
    let duplicate = "
        insert into parked (reason, routing_key, body, fingerprint, first_at, last_at, state, changed_at)
        select reason, routing_key, body, fingerprint, now(), now(), 'dropped', now()
        from parked where reason = 'delivery_limit'";
    world.execute(duplicate).await;

    let ids: Vec<String> = sqlx::query_scalar("select id::text from parked")
        .fetch_all(&world.pool)
        .await
        .unwrap();
    let form: Vec<(&str, &str)> = ids.iter().map(|id| ("id", id.as_str())).collect();
    let page = console.perform("parked-restore", &form).await;
    assert!(page.contains("9 restored"), "{page}");

    console.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn drop_without_a_valid_selection_is_rejected() {
    let world = World::new().await;
    let console = TestConsole::start(&world).await;
    park_messages(&world, 3, "d").await;

    for form in [
        &[][..],
        &[("reason", "not_json")],
        &[("until", "9")],
        &[("undo", "999999")],
        &[("undo", "x")],
    ] {
        assert_eq!(
            console.post_action(OPERATOR, "parked-drop", form).await.status(),
            StatusCode::CONFLICT,
            "{form:?}"
        );
    }

    console.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn order_actions_take_effect_and_record_the_operator() {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    let console = TestConsole::start(&world).await;
    let order = world.create_order("tea", Duration::from_secs(600)).await;
    let pending_order = world.create_order("tea", Duration::from_secs(600)).await;
    let id = order.id.as_str();

    // Extend the deadline from 10 to 70 minutes.
    let page = console
        .perform("order-extend", &[("order", id), ("minutes", "60")])
        .await;
    assert!(page.contains("deadline changed"), "{page}");
    assert!(page.contains("operator alice"), "{page}");
    let timeout_minutes = format!(
        "select round(extract(epoch from payment_deadline - created_at) / 60)::bigint from orders where id = '{id}'"
    );
    assert_eq!(world.query_i64(&timeout_minutes).await, 70);

    // The command extends it further. Both warn about its trade, which expires soon and also pays the other order.
    let joint_trade = "insert into payments (order_id, gateway, trade_no, prepay, payable_until)
                       select id, 'alipay', 'joint-1', 'created', now() + interval '10 minutes' from orders";
    world.execute(joint_trade).await;
    let output = world.run_cli(&["order", "extend", id, "--by", "5m"]).await;
    let page = console
        .perform("order-extend", &[("order", id), ("minutes", "5")])
        .await;
    for text in [String::from_utf8(output.stderr).unwrap(), page] {
        assert!(
            text.contains("at Alipay expires at") && text.contains("They keep their deadlines"),
            "{text}"
        );
    }
    assert_eq!(world.query_i64(&timeout_minutes).await, 80);
    world.execute("delete from payments").await;

    // Close the order early.
    let page = console
        .perform("order-close", &[("order", id), ("why", "the customer called")])
        .await;
    assert!(page.contains("Close order"), "{page}");
    world.wait_for_status(&order.id, "closed").await;
    let log = format!(
        "select count(*) from order_log
         where order_id = '{id}' and operator = 'alice' and reason like '%the customer called%'"
    );
    assert!(world.query_i64(&log).await >= 1, "a worker may be faster than the page");

    // A closed order can be neither closed nor extended.
    let page = console.perform("order-close", &[("order", id)]).await;
    assert!(page.contains("the order is closed"));
    let page = console
        .perform("order-extend", &[("order", id), ("minutes", "5")])
        .await;
    assert!(page.contains("failed"));

    // Check a pending order.
    let page = console
        .perform("order-look", &[("order", pending_order.id.as_str())])
        .await;
    assert!(page.contains("no trade that Overdue can query"), "{page}");

    // Invalid forms and unknown actions are rejected.
    for (action, form) in [
        ("order-close", &[("order", "no/such")][..]),
        ("order-close", &[("order", "missing")]),
        ("order-look", &[]),
        ("nonsense", &[]),
    ] {
        let status = console.post_action(OPERATOR, action, form).await.status();
        assert!(
            matches!(status, StatusCode::CONFLICT | StatusCode::NOT_FOUND),
            "{action} {form:?}: {status}"
        );
    }

    let zero_minutes = [("order", pending_order.id.as_str()), ("minutes", "0")];
    let page = console.perform("order-extend", &zero_minutes).await;
    assert!(page.contains("extend by 1 to"));

    // These actions have left the data consistent.
    let page = console.perform("audit-run", &[]).await;
    assert!(page.contains("All rules hold"), "{page}");

    let page = console.perform("doctor-run", &[]).await;
    assert!(
        page.contains("No problems found") || page.contains("Recommended action"),
        "{page}"
    );

    world.assert_audit_clean().await;
    console.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn operator_manages_refunds_endpoints_timers_and_processes() {
    let world = World::new().await;
    let console = TestConsole::start(&world).await;

    resolve_and_retry_refunds(&world, &console).await;
    stop_and_resume_endpoint(&world, &console).await;
    cancel_and_fire_timers(&world, &console).await;
    forget_dead_process(&world, &console).await;

    let completed_actions = "select count(*) from operator_actions where state = 'done' and operator = 'alice'";
    assert_eq!(world.query_i64(completed_actions).await, 7);

    console.stop().await;
    world.close().await;
}

async fn resolve_and_retry_refunds(world: &World, console: &TestConsole) {
    let insert_refunds = "
        insert into refunds (refund_no, order_id, gateway, trade_no, transaction_id, amount_minor, currency,
                             reason, state, problem)
        select 'overdue-' || n, 'o', 'wechat', 'o', 't', 9223372036854775807, 'CNY', 'late', 'needs_person', 'given up'
        from generate_series(1, 2) n";
    world.execute(insert_refunds).await;

    let page = console.page("/console/refunds").await;
    assert!(
        page.contains("92,233,720,368,547,758.07 CNY"),
        "no digit is lost: {page}"
    );

    let without_note = console
        .post_action(OPERATOR, "refund-resolve", &[("refund_no", "overdue-1")])
        .await;
    assert_eq!(without_note.status(), StatusCode::CONFLICT);

    let form = [("refund_no", "overdue-1"), ("note", "paid back in cash")];
    console.perform("refund-resolve", &form).await;
    console.perform("refund-retry", &[("refund_no", "overdue-2")]).await;

    let resolved =
        "select count(*) from refunds where state = 'succeeded' and problem like '%paid back in cash (alice)%'";
    assert_eq!(world.query_i64(resolved).await, 1);
    let retried = "select count(*) from refunds where state = 'requested'";
    assert_eq!(world.query_i64(retried).await, 1);
}

async fn stop_and_resume_endpoint(world: &World, console: &TestConsole) {
    let form = [("name", "shop"), ("note", "it floods us")];
    console.perform("endpoint-stop", &form).await;
    let page = console.page("/console/gateways").await;
    assert!(page.contains("stopped by alice") && page.contains("it floods us"));

    console.perform("endpoint-resume", &[("name", "shop")]).await;
    assert_eq!(world.query_i64("select count(*) from webhook_endpoints").await, 0);
}

async fn cancel_and_fire_timers(world: &World, console: &TestConsole) {
    let arm = "select overdue_arm('receipt', 'A-1', now() + interval '1 hour'),
                      overdue_arm('receipt', 'A-2', now() + interval '1 hour')";
    world.execute(arm).await;

    console.perform("timer-cancel", &[("timer", "receipt:A-2")]).await;
    console.perform("timer-fire", &[("timer", "receipt:A-1")]).await;

    let fired = "select count(*) from timers where state = 'fired'";
    eventually("the timer fires", async || world.query_i64(fired).await == 1).await;
    let cancelled = "select count(*) from timers where state = 'cancelled'";
    assert_eq!(world.query_i64(cancelled).await, 1);
}

async fn forget_dead_process(world: &World, console: &TestConsole) {
    let insert_process = "
        insert into processes (id, host, pid, version, roles, started_at, seen_at)
        values ('00000000-0000-0000-0000-000000000001', 'gone', 7, '0', '{relay}', now(), now() - interval '1 minute')";
    world.execute(insert_process).await;

    console
        .perform("process-forget", &[("process", "00000000-0000-0000-0000-000000000001")])
        .await;
    let remaining = "select count(*) from processes where host = 'gone'";
    assert_eq!(world.query_i64(remaining).await, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn only_one_audit_runs_at_a_time_and_shutdown_aborts_it() {
    let world = World::new().await;
    let mut console = TestConsole::start_console_only(&world).await;

    // The lock keeps the audit running.
    let mut locked = world.connection().await;
    sqlx::raw_sql("begin; lock table orders in access exclusive mode")
        .execute(&mut *locked)
        .await
        .unwrap();

    let (first, second) = tokio::join!(
        console.post_action(OPERATOR, "audit-run", &[]),
        console.post_action(OPERATOR, "audit-run", &[])
    );
    assert_eq!(first.status(), StatusCode::SEE_OTHER);
    assert_eq!(second.status(), StatusCode::SEE_OTHER);
    assert_eq!(
        first.headers()["location"],
        second.headers()["location"],
        "both requests redirect to the running audit"
    );
    assert_eq!(world.query_i64("select count(*) from operator_actions").await, 1);

    console.process.terminate().await;
    assert!(console.process.wait_for_exit().await.success());
    let aborted =
        "select count(*) from operator_actions where state = 'failed' and after = 'the process is shutting down'";
    assert_eq!(world.query_i64(aborted).await, 1);
    sqlx::raw_sql("rollback").execute(&mut *locked).await.unwrap();
    drop(locked);

    // An audit whose process has died does not block a new one for long.
    let abandon_action = r#"
        update operator_actions
        set state = 'begun', result = '{"code": "unknown"}', changed_at = now() - interval '31 seconds'"#;
    world.execute(abandon_action).await;

    let console = TestConsole::start_console_only(&world).await;
    assert!(console.perform("audit-run", &[]).await.contains("All rules hold"));
    let abandoned = "select count(*) from operator_actions where after like 'the result is unknown%'";
    assert_eq!(world.query_i64(abandoned).await, 1);
    assert!(console.page("/console/actions").await.contains(">result unknown<"));

    console.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn doctor_runs_in_a_console_without_a_broker() {
    let world = World::new().await;
    let mut command = world.command(&["run", "--only", "console", "--listen", "127.0.0.1:0"]);
    command.env_remove("OVERDUE_AMQP_URL");
    let process = world.start_command(command);
    let base = process.http_base().await;

    let url = format!("{base}/console/act/doctor-run");
    let response = tests::http::client().post(url).send().await.unwrap();
    assert!(response.status().is_success());

    eventually("the report is shown", async || {
        let response = tests::http::get(format!("{base}/console/doctor")).await.unwrap();
        let page = response.text().await.unwrap();
        page.contains("OVERDUE_AMQP_URL is not set") && page.contains("role relay")
    })
    .await;

    process.kill().await;
    world.close().await;
}

/// The shop has refunded 5.00 of a payment of 19.99 in the gateway's dashboard.
#[tokio::test(flavor = "multi_thread")]
async fn remainder_of_a_partly_refunded_payment_can_be_accepted() {
    let world = World::new().await;
    world.add_stock("tea", 10).await;
    let order = world.create_order("tea", Duration::from_hours(1)).await;
    let insert_refund = format!(
        "insert into refunds (refund_no, order_id, gateway, trade_no, transaction_id, amount_minor, currency,
                              reason, state, went_back)
         values ('unplaced-1', '{}', 'wechat', 't', 't-1', 1999, 'CNY',
                 'the payment cannot be assigned to an order', 'needs_person', true)",
        order.id
    );
    world.execute(&insert_refund).await;
    let console = TestConsole::start(&world).await;

    let page = console.page(&console.first_problem().await).await;
    assert!(page.contains("Amount that is left, in CNY"), "{page}");
    assert!(!page.contains("payment-return"), "{page}");

    let form = [
        ("refund_no", "unplaced-1"),
        ("note", "one item was out of stock"),
        ("rest_minor", "1499"),
    ];
    let from_outdated_page = [&form[..], &[("cause", "missed_by_shop")]].concat();
    console.perform("payment-accept", &from_outdated_page).await;
    assert_eq!(world.status(&order.id).await, "pending");

    console.perform("payment-accept", &form).await;

    assert_eq!(world.status(&order.id).await, "paid");
    let log_entries = "select count(*) from order_log where reason like 'payment 14.99 CNY accepted: %'";
    assert_eq!(world.query_i64(log_entries).await, 1);

    let page = console.page("/console/recent-refunds").await;
    assert!(!page.contains("19.99"), "a kept payment is not a refund: {page}");

    console.stop().await;
    world.close().await;
}
