//! A process with a wrong clock settles no orders, and does not block processes whose clock is right.

use std::time::Duration;

use database::Purpose;
use store::orders::order_location::{OrderLocation, register_order_location};
use tests::{World, run_script};

const RUN: [&str; 5] = ["run", "--sweep-every", "200ms", "--sweep-grace", "0s"];

#[tokio::test(flavor = "multi_thread")]
async fn a_process_with_a_wrong_clock_leaves_the_orders_to_the_others() {
    let libfaketime = run_script("unpacked", &["libfaketime", "/usr/lib/*/faketime/libfaketime.so.1"]).await;
    let world = World::new().await;
    world.add_stock("tea", 10).await;
    let due = world.overdue_order("tea").await;

    // Simulate an earlier start, because the first start of a deployment fails if the clock is wrong.
    register_order_location(&world.client(1, Purpose::Shop), OrderLocation::Database)
        .await
        .unwrap();

    // This process's clock is two hours behind.
    let mut command = world.command(&RUN);
    command.envs([("LD_PRELOAD", libfaketime.trim()), ("FAKETIME", "-7200")]);
    command.envs([("FAKETIME_DONT_FAKE_MONOTONIC", "1"), ("DONT_FAKE_MONOTONIC", "1")]);
    let skewed_process = world.start_command(command);

    skewed_process.wait_for_log("orders cannot be settled").await;
    skewed_process.wait_for_log("this process cannot lead the sweep").await;
    assert_eq!(world.status(&due.id).await, "pending");

    let healthy_process = world.start(&RUN);
    world.wait_for_status(&due.id, "closed").await;

    let next = world.create_order("tea", Duration::from_secs(1)).await;
    world.wait_for_status(&next.id, "closed").await;
    world.assert_audit_clean().await;

    healthy_process.stop().await;
    skewed_process.stop().await;
    world.close().await;
}
