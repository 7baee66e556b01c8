//! `overdue demo` on servers that are slow for a moment.

use std::time::Duration;

use tests::{Proxy, World, eventually};

#[tokio::test(flavor = "multi_thread")]
async fn the_demo_repeats_a_declaration_that_an_outage_interrupts() {
    let mut world = World::bare(&[]).await;
    let network = Proxy::before(&mut world.amqp_url).await;

    // The demo reads this table after its first connection to the broker, and before it declares queues.
    let mut lock = world.pool.begin().await.unwrap();
    sqlx::query("lock table processes").execute(&mut *lock).await.unwrap();
    let mut demo = world.start(&["demo", "--orders", "1"]);
    eventually("the demo waits for the table", async || {
        world.waiting_for_locks().await > 0
    })
    .await;

    network.cut();
    lock.rollback().await.unwrap();
    demo.says("the process waits for a server").await;
    network.pass();

    assert!(demo.ended().await.success());
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_final_audit_waits_for_a_relay_that_is_behind() {
    let world = World::bare(&[]).await;
    world.stock("tea", 1).await;
    world.order("tea", Duration::from_hours(1)).await;
    world
        .execute("update outbox set created_at = now() - interval '1 minute'")
        .await;
    world
        .execute("update outbox set claimed_until = now() + interval '1 hour'")
        .await;

    let mut demo = world.start(&["demo", "--orders", "1"]);
    demo.says("Waiting for the relay").await;
    world.end_leases().await;

    assert!(demo.ended().await.success());
    world.close().await;
}
