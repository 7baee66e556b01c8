//! After a temporary outage of a server, work resumes automatically and nothing is lost or parked.

use std::time::Duration;

use tests::{Proxy, World, eventually};

#[tokio::test(flavor = "multi_thread")]
async fn relay_and_worker_reconnect_after_a_broker_outage() {
    let mut world = World::with_timeouts(&["2s"]).await;
    world.add_stock("tea", 5).await;
    let proxy = Proxy::intercept(&mut world.amqp_url).await;
    let relay = world.start_relay();
    let worker = world.start_worker();

    for _ in 0..2 {
        let order = world.create_order("tea", Duration::from_secs(2)).await;
        world.wait_for_status(&order.id, "closed").await;

        proxy.cut();
        let waits_before = worker.counters().server_waits;
        let during_outage = world.create_order("tea", Duration::from_secs(2)).await;
        eventually("relay and worker notice the outage", async || {
            worker.counters().server_waits > waits_before && relay.failures() > 0
        })
        .await;

        proxy.restore();
        world.wait_for_status(&during_outage.id, "closed").await;
    }

    world.assert_audit_clean().await;
    relay.stop().await;
    worker.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unresponsive_database_connection_is_replaced() {
    let mut world = World::with_timeouts(&["2s"]).await;
    world.add_stock("tea", 5).await;
    world.response_timeout = Duration::from_millis(500);
    let proxy = Proxy::intercept(&mut world.database_url).await;
    let relay = world.start_relay();
    let worker = world.start_worker();

    for round in 1..=2 {
        let order = world.create_order("tea", Duration::from_secs(2)).await;
        world.wait_for_status(&order.id, "closed").await;
        eventually("the order is published once", async || {
            relay.published_orders() == round
        })
        .await;

        // Existing connections hang without an error. New connections work.
        proxy.freeze();
    }

    let order = world.create_order("tea", Duration::from_secs(2)).await;
    world.wait_for_status(&order.id, "closed").await;
    world.assert_audit_clean().await;

    relay.stop().await;
    worker.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn transient_database_errors_are_retried() {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    let worker = world.start_worker();
    let amqp = world.amqp_client().await;

    // A deadlock, a serialization failure, a cancelled statement and a missing privilege.
    for code in ["40P01", "40001", "57014", "42501"] {
        fail_next_two_closes(&world, code).await;
        let order = world.overdue_order("tea").await;
        amqp.publish_due(order.id.as_str().as_bytes()).await;
        world.wait_for_status(&order.id, "closed").await;

        let attempts = world.query_i64("select last_value from attempts").await;
        assert_eq!(attempts, 3, "{code}: two failures and one success");
    }

    assert_eq!(worker.counters().parked, 0);
    world.assert_audit_clean().await;

    worker.stop().await;
    world.close().await;
}

/// Makes the next two closes fail with this SQLSTATE. A sequence counts the attempts, because it survives rollbacks.
async fn fail_next_two_closes(world: &World, code: &str) {
    let statements = format!(
        "create sequence if not exists attempts;
         select setval('attempts', 1, false);

         create or replace function fail_twice() returns trigger language plpgsql as $$
         begin
             if nextval('attempts') <= 2 then raise exception 'injected error' using errcode = '{code}'; end if;
             return new;
         end $$;

         drop trigger if exists fail_twice on order_log;
         create trigger fail_twice before insert on order_log
             for each row when (new.to_status = 'closed') execute function fail_twice()"
    );
    world.execute(&statements).await;
}
