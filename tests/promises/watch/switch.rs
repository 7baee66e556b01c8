//! Switching between watching and closing by restarting with or without `--watch`.

use gateway_sim::State;
use tests::{Stock, World, eventually, fast_gateway_command, simulator};

use super::{
    NOT_SWEEPING, SWEEPING, arm_now, close_by_job, insert_order, report, start_overdue, start_watching,
    start_watching_with_gateways, wait_for_count, wait_for_heartbeats, wait_for_initial_listing,
    wait_for_watched_orders,
};

async fn assert_start_is_rejected(world: &World, arguments: &[&str], reason: &str) {
    let output = world.run_cli(arguments).await;
    let stderr = String::from_utf8_lossy(&output.stderr);

    assert_eq!(output.status.code(), Some(2), "{arguments:?}: {stderr}");
    assert!(stderr.contains(reason), "{arguments:?}: {stderr}");
}

#[tokio::test(flavor = "multi_thread")]
async fn process_does_not_start_while_another_runs_in_the_other_mode() {
    let world = World::new().await;

    let process = start_overdue(&world, &["--only", "relay"]).await;
    wait_for_heartbeats(&world, 1).await;
    assert_start_is_rejected(&world, &["run", "--watch"], "closes orders").await;
    assert_eq!(world.query_i64("select count(*) from watch_mode").await, 0);
    process.stop().await;

    let process = start_watching(&world, &[]).await;
    wait_for_heartbeats(&world, 1).await;
    assert_start_is_rejected(&world, &["run", "--only", "relay"], "is in a dry run").await;
    assert_start_is_rejected(&world, &["run", "--watch=maybe"], "not a boolean").await;

    // A killed process delays the switch only until its heartbeat is stale.
    process.kill().await;
    let mut process = start_overdue(&world, &["--watch=no"]).await;
    assert_eq!(world.query_i64("select count(ended_at) from watch_mode").await, 1);

    // A process that has missed a switch exits.
    world.execute("select overdue_begin_watch()").await;
    assert_eq!(process.wait_for_exit().await.code(), Some(2));
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn process_whose_heartbeat_resumes_after_an_outage_prevents_the_switch() {
    let world = World::new().await;
    start_watching(&world, &["--only", "sweep"]).await.stop().await;
    let stale_heartbeat = "
        insert into processes (id, host, pid, version, roles, started_at, seen_at)
        values (gen_random_uuid(), 'cut-off', 7, '1', '{sweep}', now(), now() - interval '1 minute')";
    world.execute(stale_heartbeat).await;

    let mut closing_process = world.start(&["run"]);
    closing_process.wait_for_log("checking whether they still run").await;
    world.execute("update processes set seen_at = now()").await;

    assert_eq!(closing_process.wait_for_exit().await.code(), Some(2));
    assert_eq!(world.query_i64("select count(ended_at) from watch_mode").await, 0);
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_start_that_fails_does_not_end_the_watch() {
    let world = World::without_topology(&[]).await;
    let process = start_watching(&world, &["--only", "sweep"]).await;
    process.stop().await;

    assert_eq!(
        world.run_cli(&["run"]).await.status.code(),
        Some(4),
        "the topology is missing"
    );
    assert_start_is_rejected(&world, &["demo"], "a shop's dry run").await;
    assert_eq!(world.query_i64("select count(ended_at) from watch_mode").await, 0);
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn switch_closes_recently_due_orders_and_puts_older_ones_on_hold() {
    let world = World::new().await;
    world.add_stock("tea", 100).await;
    let process = start_watching(&world, &SWEEPING).await;

    // These three are inserted by the shop's SQL. The next two have log entries, like orders created through the API.
    for (id, due_in) in [("recent", "-50 minutes"), ("old", "-70 minutes"), ("later", "1 day")] {
        insert_order(&world, id, due_in).await;
    }
    let logged = world.overdue_order("tea").await.id;
    let by_job = world.overdue_order("tea").await.id;
    world.set_deadline(&logged, -7200.0).await;
    close_by_job(&world, by_job.as_str()).await;
    wait_for_watched_orders(&world, 1, "order_id = 'recent' and decision = 'close'").await;

    let before = report(&world).await;
    assert_eq!(before.0["pending"]["close_at_once"], 1);
    assert_eq!(before.0["pending"]["held"], 2);
    process.stop().await;

    // Switch to closing. Messages left over from the dry run must not close the two orders on hold.
    arm_now(&world, "old").await;
    arm_now(&world, logged.as_str()).await;
    insert_order(&world, "soon", "5 seconds").await;
    let process = start_overdue(&world, &NOT_SWEEPING).await;
    process
        .wait_for_log("1 order was due in the last hour and closes immediately; 2 are older")
        .await;
    let closed = "
        select count(*)
        from order_log where to_status = 'closed' and actor = 'worker' and order_id in ('recent', 'soon')";
    wait_for_count(&world, closed, 2).await;

    assert_old_orders_stay_on_hold(&world).await;
    process.stop().await;

    assert_operator_can_close_old_orders(&world).await;
    world.close().await;
}

async fn assert_old_orders_stay_on_hold(world: &World) {
    // After a successful batch, the worker closes orders without loading them first. That path must skip `old` too.
    world.amqp_client().await.publish_due(b"old").await;
    let last = world.overdue_order("tea").await.id;
    world.amqp_client().await.publish_due(last.as_str().as_bytes()).await;
    world.wait_for_status(&last, "closed").await;
    let pending = "select count(*) from orders where status = 'pending'";
    assert_eq!(world.query_i64(pending).await, 3, "two on hold, and `later`");

    let doctor = world.run_cli(&["doctor"]).await;
    assert!(
        String::from_utf8_lossy(&doctor.stdout).contains("2 were overdue before"),
        "{doctor:?}"
    );
    assert_eq!(report(world).await.0["held"], 2);
    world.assert_audit_clean().await;
}

async fn assert_operator_can_close_old_orders(world: &World) {
    let process = start_overdue(world, &SWEEPING).await;

    let output = world.run_cli(&["order", "close-old", "--with-stock"]).await;
    assert!(
        String::from_utf8_lossy(&output.stdout).contains("close 2 orders"),
        "{output:?}"
    );
    eventually("only the order `later` reserves stock", async || {
        world.stock_levels("tea").await == Stock::available(99).reserved(1)
    })
    .await;
    world.assert_audit_clean().await;

    process.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn returning_to_a_watch_completes_started_refunds_and_starts_no_new_ones() {
    let world = World::new().await;
    let simulator = simulator().await;
    world.add_stock("tea", 10).await;
    let create_closed_paid_order = async || {
        let id = world.order_at_gateway(&simulator, &[]).await.id;
        simulator.ledger().pay(id.as_str());
        close_by_job(&world, id.as_str()).await;
        id
    };

    // The sweep finds the late payment, but only workers request refunds.
    let refunded = create_closed_paid_order().await;
    world.execute("update payments set ask_at = now()").await;
    let process = world.start_command(fast_gateway_command(&world, &simulator, "sweep"));
    wait_for_count(&world, "select count(*) from refunds", 1).await;
    process.stop().await;

    // The dry run must find this order without a message.
    let unseen = create_closed_paid_order().await;
    world.execute("delete from outbox").await;

    let process = start_watching_with_gateways(&world, &simulator).await;
    let kept = create_closed_paid_order().await;
    arm_now(&world, kept.as_str()).await;
    let payments_found = format!("order_id in ('{kept}', '{unseen}') and transaction_id is not null");
    wait_for_watched_orders(&world, 2, &payments_found).await;
    let succeeded = "select count(*) from refunds where state = 'succeeded'";
    wait_for_count(&world, succeeded, 1).await;

    let state = |id: &order::OrderId| simulator.ledger().trade(id.as_str()).unwrap().state;
    assert_eq!(state(&refunded), State::Refunded);
    assert_eq!(state(&kept), State::Paid);
    assert_eq!(world.query_i64("select count(*) from refunds").await, 1);

    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn wrong_gateway_settings_can_be_corrected_during_the_first_watch() {
    let world = World::new().await;
    let simulator = simulator().await;
    world.add_stock("tea", 10).await;
    let start = async |merchant: Option<&str>| {
        let mut command = fast_gateway_command(&world, &simulator, "sweep");
        command.args(["--watch", "--gateway", "wechat"]);
        if let Some(merchant) = merchant {
            command.env("OVERDUE_WECHAT_MCHID", merchant);
        }

        let process = world.start_command(command);
        process.wait_for_log("running").await;
        process
    };

    let wrong_merchant = "1900000999";
    let process = start(Some(wrong_merchant)).await;
    insert_order(&world, "pending-1", "1 hour").await;
    // Outside a dry run, ending these orders would record their trades at the default gateway.
    insert_order(&world, "cancelled-1", "1 hour").await;
    world.cancel(&"cancelled-1".parse().unwrap()).await.unwrap();
    insert_order(&world, "deleted-1", "1 hour").await;
    world.execute("delete from orders where id = 'deleted-1'").await;
    process.stop().await;

    assert!(world.run_cli(&["gateway", "forget", "wechat"]).await.status.success());
    start(None).await.stop().await;
    assert!(world.run_cli(&["gateway", "default", "none"]).await.status.success());

    assert_eq!(world.query_i64("select count(*) from payments").await, 0);
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_start_of_the_first_watch_does_not_deadlock_with_a_checkout() {
    let world = World::new().await;
    world.add_stock("tea", 10).await;
    let mut checkout = world.pool.begin().await.unwrap();
    sqlx::raw_sql("update inventory set available = 9, reserved = 1")
        .execute(&mut *checkout)
        .await
        .unwrap();

    let process = world.start(&["run", "--watch", "--only", "sweep"]);
    process.wait_for_log("another transaction holds a row locked").await;
    let guarded = "select count(*) from pg_trigger where tgname = 'watch_guard' and tgrelid = 'orders'::regclass";
    assert_eq!(
        world.query_i64(guarded).await,
        1,
        "the guard on `orders` must be committed before waiting for `inventory`"
    );

    let order = "insert into orders (id, amount_minor, currency, payment_deadline) values ('A-1', 1, 'CNY', now())";
    sqlx::raw_sql(order).execute(&mut *checkout).await.unwrap();
    checkout.commit().await.unwrap();
    wait_for_initial_listing(&world).await;

    process.stop().await;
    world.close().await;
}
