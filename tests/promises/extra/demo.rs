//! `overdue demo` tolerates short outages and delays.

use std::time::Duration;

use tests::{Proxy, World, eventually};

#[tokio::test(flavor = "multi_thread")]
async fn the_demo_retries_declaring_the_topology_after_an_outage() {
    let mut world = World::without_topology(&[]).await;
    let network = Proxy::intercept(&mut world.amqp_url).await;

    // The demo reads this table after its first connection to the broker, and before it declares queues.
    let mut lock = world.pool.begin().await.unwrap();
    sqlx::query("lock table processes").execute(&mut *lock).await.unwrap();
    let mut demo = world.start(&["demo", "--orders", "1"]);
    eventually("the demo waits for the table", async || {
        world.lock_waiter_count().await > 0
    })
    .await;

    network.cut();
    lock.rollback().await.unwrap();
    demo.wait_for_log("the process waits for a server").await;
    network.restore();

    assert!(demo.wait_for_exit().await.success());
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_final_audit_waits_for_a_relay_that_is_behind() {
    let world = World::without_topology(&[]).await;
    world.add_stock("tea", 1).await;
    world.create_order("tea", Duration::from_hours(1)).await;

    // The outbox row is old enough to fail the audit, and its lease keeps the demo's relay from publishing it.
    world
        .execute("update outbox set created_at = now() - interval '1 minute'")
        .await;
    world
        .execute("update outbox set claimed_until = now() + interval '1 hour'")
        .await;

    let mut demo = world.start(&["demo", "--orders", "1"]);
    demo.wait_for_log("Waiting for the relay").await;
    world.expire_leases().await;

    assert!(demo.wait_for_exit().await.success());
    world.close().await;
}
