//! A process is killed (SIGKILL) or stopped at the worst moment. The tests force that moment with a gate, which
//! blocks a statement in the database, or with a proxy that blocks traffic.

use std::time::Duration;

use tests::{Proxy, Stock, World, eventually};

use crate::closing::publish_due;
use crate::events::wait_for_empty_outbox;

const EXIT_SHUTDOWN_TIMEOUT: i32 = 5;
const EXIT_SIGTERM: i32 = 143;

/// A payment timeout that no test reaches. Its message waits in the one-hour lane.
pub(crate) const LATER: Duration = Duration::from_secs(3660);

#[tokio::test(flavor = "multi_thread")]
async fn a_relay_killed_between_publish_and_delete_does_no_harm() {
    let world = World::with_timeouts(&["3s"]).await;
    world.add_stock("tea", 5).await;
    let gate = world.block_at("delete on outbox").await;
    let relay = world.start(&["run", "--only", "relay"]);
    relay.wait_for_log("running").await;

    let order = world.create_order("tea", Duration::from_secs(3)).await;
    eventually("the relay is about to delete", async || {
        world.lock_waiter_count().await == 1
    })
    .await;
    let amqp = world.amqp_client().await;
    amqp.wait_for_message_count("overdue.v1.due.payment", 1).await;

    relay.kill().await;
    world.terminate_database_sessions().await;
    gate.open().await;
    assert_eq!(
        world.query_i64("select count(*) from outbox").await,
        1,
        "the row is still there"
    );
    world.expire_leases().await;

    let relay = world.start(&["run", "--only", "relay"]);
    wait_for_empty_outbox(&world).await;
    amqp.wait_for_message_count("overdue.v1.due.payment", 2).await;

    let worker = world.start_worker();
    eventually("both messages are handled", async || worker.counters().messages == 2).await;
    world.wait_for_status(&order.id, "closed").await;
    assert_eq!(world.stock_levels("tea").await, Stock::available(5));
    let logged_closes = "select count(*) from order_log where to_status = 'closed'";
    assert_eq!(world.query_i64(logged_closes).await, 1);

    world.assert_audit_clean().await;
    worker.stop().await;
    relay.kill().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_worker_killed_before_the_commit_loses_nothing() {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    let order = world.overdue_order("tea").await;

    let gate = world.block_at("insert on order_log").await;
    let process = world.start(&["run", "--only", "worker"]);
    publish_due(&world, &order.id).await;
    eventually("the close is blocked", async || world.lock_waiter_count().await == 1).await;

    process.kill().await;
    world.terminate_database_sessions().await;
    gate.open().await;
    assert_eq!(world.status(&order.id).await, "pending", "nothing was committed");

    let worker = world.start_worker();
    world.wait_for_status(&order.id, "closed").await;
    assert_eq!(world.stock_levels("tea").await, Stock::available(5));

    world.assert_audit_clean().await;
    worker.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_worker_killed_between_commit_and_ack_closes_once() {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    let order = world.overdue_order("tea").await;
    let gate = world.block_at("insert on order_log").await;

    let mut url = world.amqp_url.clone();
    let proxy = Proxy::intercept(&mut url).await;
    let mut command = world.command(&["run", "--only", "worker"]);
    command.env("OVERDUE_AMQP_URL", &url);
    let process = world.start_command(command);
    let amqp = world.amqp_client().await;
    amqp.publish_due(order.id.as_str().as_bytes()).await;
    eventually("the close is blocked", async || world.lock_waiter_count().await == 1).await;

    // From now on no ack can arrive.
    proxy.block_requests();
    gate.open().await;
    world.wait_for_status(&order.id, "closed").await;
    process.kill().await;
    proxy.cut();

    let worker = world.start_worker();
    eventually("the message is redelivered", async || worker.counters().messages == 1).await;
    assert_eq!(worker.counters().closed, 0);
    assert_eq!(worker.counters().unchanged, 1);
    assert_eq!(world.stock_levels("tea").await, Stock::available(5), "released once");
    let logged_closes = "select count(*) from order_log where to_status = 'closed'";
    assert_eq!(world.query_i64(logged_closes).await, 1);

    world.assert_audit_clean().await;
    worker.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_message_is_not_acked_before_its_follow_up_is_confirmed() {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    let order = world.create_order("tea", LATER).await;
    world.execute("delete from outbox").await;
    let amqp = world.amqp_client().await;

    // The worker must republish the early message to this lane. Unbinding the lane makes that publish fail.
    let lane = "overdue.v1.delay.1h";
    let no_arguments = lapin::types::FieldTable::default;
    amqp.channel
        .queue_unbind(lane.into(), "overdue.lanes".into(), "1h.payment".into(), no_arguments())
        .await
        .unwrap();

    let worker = world.start_worker();
    amqp.publish_due(order.id.as_str().as_bytes()).await;
    eventually("the broker has returned the follow-up", async || {
        worker.counters().server_waits >= 1
    })
    .await;
    assert_eq!(worker.counters().messages, 0, "not acked");

    // Restore the binding.
    broker::declare(&broker::Topology::new(&world.lanes), &world.broker())
        .await
        .unwrap();
    eventually("the message is acked", async || worker.counters().messages == 1).await;
    amqp.wait_for_message_count(lane, 1).await;

    worker.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_second_signal_exits_immediately_and_loses_nothing() {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    let order = world.overdue_order("tea").await;

    let gate = world.block_at("insert on order_log").await;
    let mut process = world.start(&["run", "--only", "worker"]);
    publish_due(&world, &order.id).await;
    eventually("the close is blocked", async || world.lock_waiter_count().await == 1).await;

    process.terminate().await;
    process.wait_for_log("stopping: the roles finish").await;
    // Signals in quick succession count as one, so repeat the second until the process logs it.
    eventually("the second signal is logged", async || {
        process.terminate().await;
        process.log_text().contains("second signal: exiting immediately")
    })
    .await;
    assert_eq!(process.wait_for_exit().await.code(), Some(EXIT_SIGTERM));

    gate.open().await;
    let worker = world.start_worker();
    world.wait_for_status(&order.id, "closed").await;

    world.assert_audit_clean().await;
    worker.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_shutdown_timeout_has_a_distinct_exit_code_and_loses_nothing() {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    let order = world.overdue_order("tea").await;

    let gate = world.block_at("insert on order_log").await;
    let mut process = world.start(&["run", "--only", "worker", "--shutdown-timeout", "200ms"]);
    publish_due(&world, &order.id).await;
    eventually("the close is blocked", async || world.lock_waiter_count().await == 1).await;

    process.terminate().await;
    let status = process.wait_for_exit().await;
    assert_eq!(status.code(), Some(EXIT_SHUTDOWN_TIMEOUT), "{}", process.log_text());
    assert!(process.log_text().contains("unfinished messages are delivered again"));

    gate.open().await;
    let worker = world.start_worker();
    world.wait_for_status(&order.id, "closed").await;

    worker.stop().await;
    world.close().await;
}
