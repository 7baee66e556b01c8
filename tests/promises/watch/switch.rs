//! Switching over, and back: one setting and a restart.

use gateway_sim::State;
use tests::{Process, Stock, World, eventually, fast_gateway_command, simulator};

use super::{NOT_SWEEPING, SWEEPING, close_by_job, has_listed, has_recorded, insert_order, report, watching};

async fn is_refused(world: &World, arguments: &[&str], reason: &str) {
    let output = world.run_cli(arguments).await;
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(
        output.status.code() == Some(2) && errors.contains(reason),
        "{arguments:?}: {errors}"
    );
}

async fn closing(world: &World, settings: &[&str]) -> Process {
    let process = world.start(&[&["run"], settings].concat());
    process.wait_for_log("running").await;
    process
}

#[tokio::test(flavor = "multi_thread")]
async fn a_process_does_not_start_beside_one_in_the_other_mode() {
    let world = World::new().await;
    let is_known = async || {
        eventually("a heartbeat", async || {
            world.query_i64("select count(*) from processes").await == 1
        })
        .await
    };
    let process = closing(&world, &["--only", "relay"]).await;
    is_known().await;
    is_refused(&world, &["run", "--watch"], "closes orders").await;
    assert_eq!(world.query_i64("select count(*) from watch_mode").await, 0);
    process.stop().await;

    let process = watching(&world, &[]).await;
    is_known().await;
    is_refused(&world, &["run", "--only", "relay"], "only watches").await;
    is_refused(&world, &["run", "--watch=maybe"], "not a boolean").await;
    // A process that was killed holds nobody up for long.
    process.kill().await;
    let mut process = closing(&world, &["--watch=no"]).await;
    assert_eq!(world.query_i64("select count(ended_at) from watch_mode").await, 1);

    // A process that has missed the switch ends.
    world.execute("select overdue_begin_watch()").await;
    assert_eq!(process.wait_for_exit().await.code(), Some(2));
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_process_that_only_an_outage_has_made_silent_keeps_the_mode() {
    let world = World::new().await;
    watching(&world, &["--only", "sweep"]).await.stop().await;
    let row = "insert into processes (id, host, pid, version, roles, started_at, seen_at)
               values (gen_random_uuid(), 'cut-off', 7, '1', '{sweep}', now(), now() - interval '1 minute')";
    world.execute(row).await;
    let mut stray = world.start(&["run"]);
    stray.wait_for_log("checking whether they still run").await;
    world.execute("update processes set seen_at = now()").await;
    assert_eq!(stray.wait_for_exit().await.code(), Some(2));
    assert_eq!(world.query_i64("select count(ended_at) from watch_mode").await, 0);
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_start_that_fails_does_not_end_the_watch() {
    let world = World::without_topology(&[]).await;
    let process = watching(&world, &["--only", "sweep"]).await;
    process.stop().await;
    assert_eq!(
        world.run_cli(&["run"]).await.status.code(),
        Some(4),
        "the topology is missing"
    );
    is_refused(&world, &["demo"], "watches a shop").await;
    assert_eq!(world.query_i64("select count(ended_at) from watch_mode").await, 0);
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn later_orders_close_by_messages_those_of_the_last_hour_at_once_and_older_ones_wait() {
    let world = World::new().await;
    world.add_stock("tea", 100).await;
    let process = watching(&world, &SWEEPING).await;
    // Only the shop knows the first ones; the others have a log, as orders of the API have.
    for (id, due_in) in [("recent", "-50 minutes"), ("old", "-70 minutes"), ("later", "1 day")] {
        insert_order(&world, id, due_in).await;
    }
    let [logged, by_job] = [world.overdue_order("tea").await.id, world.overdue_order("tea").await.id];
    world.set_deadline(&logged, -7200.0).await;
    close_by_job(&world, by_job.as_str()).await;
    has_recorded(&world, 1, "order_id = 'recent' and decision = 'close'").await;
    let before = report(&world).await;
    assert_eq!(
        [&before.0["pending"]["close_at_once"], &before.0["pending"]["held"]],
        [1, 2]
    );
    process.stop().await;

    // Messages from the time of the watch close no old order.
    world
        .execute(&format!(
            "insert into outbox (order_id, due_at) values ('old', now()), ('{logged}', now())"
        ))
        .await;
    insert_order(&world, "soon", "5 seconds").await;
    let process = closing(&world, &NOT_SWEEPING).await;
    process
        .wait_for_log("1 orders were due in the last hour and close at once; 2 are older")
        .await;
    let closed = "select count(*) from order_log where to_status = 'closed' and actor = 'worker' and order_id in ('recent', 'soon')";
    eventually("both close by messages", async || world.query_i64(closed).await == 2).await;
    // Once a batch has closed, the next ones skip the load.
    world.amqp_client().await.publish_due(b"old").await;
    let last = world.overdue_order("tea").await.id;
    world.amqp_client().await.publish_due(last.as_str().as_bytes()).await;
    world.wait_for_status(&last, "closed").await;
    assert_eq!(
        world
            .query_i64("select count(*) from orders where status = 'pending'")
            .await,
        3
    );
    let doctor = world.run_cli(&["doctor"]).await;
    assert!(
        String::from_utf8_lossy(&doctor.stdout).contains("2 were overdue before"),
        "{doctor:?}"
    );
    assert_eq!(report(&world).await.0["held"], 2);
    world.assert_audit_clean().await;
    process.stop().await;

    let process = closing(&world, &SWEEPING).await;
    let output = world.run_cli(&["order", "close-old", "--with-stock"]).await;
    assert!(
        String::from_utf8_lossy(&output.stdout).contains("close 2 orders"),
        "{output:?}"
    );
    eventually("only the later order holds stock", async || {
        world.stock_levels("tea").await == Stock::available(99).reserved(1)
    })
    .await;
    world.assert_audit_clean().await;
    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn on_the_way_back_a_refund_that_has_begun_is_completed_and_no_other_begins() {
    let (world, simulator) = (World::new().await, simulator().await);
    world.add_stock("tea", 10).await;
    let late = async || {
        let id = world.order_at_gateway(&simulator, &[]).await.id;
        simulator.ledger().pay(id.as_str());
        close_by_job(&world, id.as_str()).await;
        id
    };
    // The sweep finds the late payment, but only workers request refunds.
    let refunded = late().await;
    world.execute("update payments set ask_at = now()").await;
    let process = world.start_command(fast_gateway_command(&world, &simulator, "sweep"));
    eventually("a refund has begun", async || {
        world.query_i64("select count(*) from refunds").await == 1
    })
    .await;
    process.stop().await;
    // No message leads to this order.
    let unseen = late().await;
    world.execute("delete from outbox").await;

    let mut command = fast_gateway_command(&world, &simulator, "relay,worker,sweep");
    command.arg("--watch");
    let process = world.start_command(command);
    has_listed(&world).await;
    let kept = late().await;
    world
        .execute(&format!(
            "insert into outbox (order_id, due_at) values ('{kept}', now())"
        ))
        .await;
    has_recorded(
        &world,
        2,
        &format!("order_id in ('{kept}', '{unseen}') and transaction_id is not null"),
    )
    .await;
    let succeeded = "select count(*) from refunds where state = 'succeeded'";
    eventually("the refund arrives", async || world.query_i64(succeeded).await == 1).await;
    let state = |id: &order::OrderId| simulator.ledger().trade(id.as_str()).unwrap().state;
    assert_eq!((state(&refunded), state(&kept)), (State::Refunded, State::Paid));
    assert_eq!(world.query_i64("select count(*) from refunds").await, 1);
    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_first_watch_lets_wrong_settings_of_a_gateway_be_corrected() {
    let (world, simulator) = (World::new().await, simulator().await);
    world.add_stock("tea", 10).await;
    let start = async |merchant: Option<&str>| {
        let mut command = fast_gateway_command(&world, &simulator, "sweep");
        command
            .args(["--watch", "--gateway", "wechat"])
            .envs(merchant.map(|number| ("OVERDUE_WECHAT_MCHID", number)));
        let process = world.start_command(command);
        process.wait_for_log("running").await;
        process
    };
    let process = start(Some("1900000999")).await;
    insert_order(&world, "pending-1", "1 hour").await;
    // The default gateway would otherwise get a row for an order that the shop ends.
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
        "the table of orders is not kept locked while the stock is waited for"
    );
    let order = "insert into orders (id, amount_minor, currency, payment_deadline) values ('A-1', 1, 'CNY', now())";
    sqlx::raw_sql(order).execute(&mut *checkout).await.unwrap();
    checkout.commit().await.unwrap();
    has_listed(&world).await;
    process.stop().await;
    world.close().await;
}
