//! The program is killed (SIGKILL) or stopped at the worst moments. The moments are forced: a gate in the
//! database, or a network that holds up what is sent.

use std::time::Duration;

use tests::{Proxy, Stock, World, eventually};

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
    let foreign = world.amqp_client().await;
    foreign.wait_for_message_count("overdue.v1.due.payment", 1).await;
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
    eventually("the row is sent once more", async || {
        world.query_i64("select count(*) from outbox").await == 0
    })
    .await;
    foreign.wait_for_message_count("overdue.v1.due.payment", 2).await;
    let worker = world.start_worker();
    eventually("both messages are handled", async || worker.counters().messages == 2).await;
    world.wait_for_status(&order.id, "closed").await;
    assert_eq!(world.stock_levels("tea").await, Stock::available(5));
    assert_eq!(
        world
            .query_i64("select count(*) from order_log where to_status = 'closed'")
            .await,
        1
    );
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
    let doomed = world.start(&["run", "--only", "worker"]);
    world
        .amqp_client()
        .await
        .publish_due(order.id.as_str().as_bytes())
        .await;
    eventually("the close is on its way", async || world.lock_waiter_count().await == 1).await;
    doomed.kill().await;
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
    let doomed = world.start_command(command);
    let foreign = world.amqp_client().await;
    foreign.publish_due(order.id.as_str().as_bytes()).await;
    eventually("the close is on its way", async || world.lock_waiter_count().await == 1).await;
    // From now on no ack can arrive.
    proxy.block_requests();
    gate.open().await;
    world.wait_for_status(&order.id, "closed").await;
    doomed.kill().await;
    proxy.cut();

    let worker = world.start_worker();
    eventually("the message has come again", async || worker.counters().messages == 1).await;
    assert_eq!((worker.counters().closed, worker.counters().unchanged), (0, 1));
    assert_eq!(world.stock_levels("tea").await, Stock::available(5), "released once");
    assert_eq!(
        world
            .query_i64("select count(*) from order_log where to_status = 'closed'")
            .await,
        1
    );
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
    let foreign = world.amqp_client().await;
    // The early message must go back to this lane, which is not to be reached.
    let lane = "overdue.v1.delay.1h";
    let nothing = lapin::types::FieldTable::default;
    foreign
        .channel
        .queue_unbind(lane.into(), "overdue.lanes".into(), "1h.payment".into(), nothing())
        .await
        .unwrap();
    let worker = world.start_worker();
    foreign.publish_due(order.id.as_str().as_bytes()).await;
    eventually("the follow-up has come back", async || {
        worker.counters().server_waits >= 1
    })
    .await;
    assert_eq!(worker.counters().messages, 0, "not acked");
    broker::declare(&broker::Topology::new(&world.lanes), &world.broker())
        .await
        .unwrap();
    eventually("it is acked", async || worker.counters().messages == 1).await;
    foreign.wait_for_message_count(lane, 1).await;
    worker.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_second_signal_ends_at_once_and_loses_nothing() {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    let order = world.overdue_order("tea").await;
    let gate = world.block_at("insert on order_log").await;
    let mut stopped = world.start(&["run", "--only", "worker"]);
    world
        .amqp_client()
        .await
        .publish_due(order.id.as_str().as_bytes())
        .await;
    eventually("a batch is in hand", async || world.lock_waiter_count().await == 1).await;
    stopped.terminate().await;
    stopped.wait_for_log("stopping: the roles finish").await;
    // Signals that come together count as one, so the second is sent until it is heard.
    while !stopped.log_text().contains("second signal: exiting at once") {
        stopped.terminate().await;
        tokio::time::sleep(std::time::Duration::from_millis(50)).await;
    }
    assert_eq!(stopped.wait_for_exit().await.code(), Some(143));
    gate.open().await;
    let worker = world.start_worker();
    world.wait_for_status(&order.id, "closed").await;
    world.assert_audit_clean().await;
    worker.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn what_cannot_be_finished_in_time_is_given_up_with_its_own_exit_code() {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    let order = world.overdue_order("tea").await;
    let gate = world.block_at("insert on order_log").await;
    let mut stopped = world.start(&["run", "--only", "worker", "--shutdown-timeout", "200ms"]);
    world
        .amqp_client()
        .await
        .publish_due(order.id.as_str().as_bytes())
        .await;
    eventually("a batch is in hand", async || world.lock_waiter_count().await == 1).await;
    stopped.terminate().await;
    assert_eq!(stopped.wait_for_exit().await.code(), Some(5), "{}", stopped.log_text());
    assert!(stopped.log_text().contains("unfinished messages are delivered again"));
    gate.open().await;
    let worker = world.start_worker();
    world.wait_for_status(&order.id, "closed").await;
    worker.stop().await;
    world.close().await;
}
