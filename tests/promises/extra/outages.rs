//! A server is away for a while: nothing is lost, nothing is parked, and work goes on by itself.

use std::time::Duration;

use tests::{Proxy, World, eventually};

#[tokio::test(flavor = "multi_thread")]
async fn relay_and_worker_come_back_after_the_network_to_the_broker_broke() {
    let mut world = World::with_timeouts(&["2s"]).await;
    world.add_stock("tea", 5).await;
    let proxy = Proxy::intercept(&mut world.amqp_url).await;
    let (relay, worker) = (world.start_relay(), world.start_worker());
    for _ in 0..2 {
        let order = world.create_order("tea", Duration::from_secs(2)).await;
        world.wait_for_status(&order.id, "closed").await;
        proxy.cut();
        let held = worker.counters().server_waits;
        let meanwhile = world.create_order("tea", Duration::from_secs(2)).await;
        eventually("both have noticed", async || {
            worker.counters().server_waits > held && relay.failures() > 0
        })
        .await;
        proxy.restore();
        world.wait_for_status(&meanwhile.id, "closed").await;
    }
    world.assert_audit_clean().await;
    relay.stop().await;
    worker.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_database_connection_that_has_gone_silent_is_given_up() {
    let mut world = World::with_timeouts(&["2s"]).await;
    world.add_stock("tea", 5).await;
    world.response_timeout = Duration::from_millis(500);
    let proxy = Proxy::intercept(&mut world.database_url).await;
    let (relay, worker) = (world.start_relay(), world.start_worker());
    for round in 1..=2 {
        let order = world.create_order("tea", Duration::from_secs(2)).await;
        world.wait_for_status(&order.id, "closed").await;
        eventually("it was sent once", async || relay.published_orders() == round).await;
        // Nobody is told; only new connections work.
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
async fn trouble_that_is_no_fault_of_the_order_is_tried_again() {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    let worker = world.start_worker();
    let foreign = world.amqp_client().await;
    // A deadlock, a serialisation failure, a cancelled statement, a missing permission: each twice, then not.
    for code in ["40P01", "40001", "57014", "42501"] {
        world
            .execute(&format!(
                "create sequence if not exists tries;
                 select setval('tries', 1);
                 create or replace function trouble() returns trigger language plpgsql as $$
                 begin
                     if nextval('tries') < 4 then raise exception 'trouble' using errcode = '{code}'; end if;
                     return new;
                 end $$;
                 drop trigger if exists trouble on order_log;
                 create trigger trouble before insert on order_log for each row when (new.to_status = 'closed') execute function trouble()"
            ))
            .await;
        let order = world.overdue_order("tea").await;
        foreign.publish_due(order.id.as_str().as_bytes()).await;
        world.wait_for_status(&order.id, "closed").await;
        assert_eq!(
            world.query_i64("select last_value from tries").await,
            4,
            "{code}: in place, or by a lane"
        );
    }
    assert_eq!(worker.counters().parked, 0);
    world.assert_audit_clean().await;
    worker.stop().await;
    world.close().await;
}
