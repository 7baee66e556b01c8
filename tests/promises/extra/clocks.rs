//! A clock is wrong: nothing is settled by it, and what waits goes on by itself when the clocks agree again.

use std::time::Duration;

use database::Purpose;
use store::{OrderLocation, register_order_location};
use tests::{World, run_script};

const RUN: [&str; 5] = ["run", "--sweep-every", "200ms", "--sweep-grace", "0s"];

#[tokio::test(flavor = "multi_thread")]
async fn a_process_with_a_wrong_clock_leaves_the_orders_to_the_others() {
    let library = run_script("unpacked", &["libfaketime", "/usr/lib/*/faketime/libfaketime.so.1"]).await;
    let world = World::new().await;
    world.add_stock("tea", 10).await;
    let due = world.overdue_order("tea").await;
    // The very first start fails with a wrong clock.
    register_order_location(&world.client(1, Purpose::Shop), OrderLocation::Database)
        .await
        .unwrap();
    let mut command = world.command(&RUN);
    command.envs([("LD_PRELOAD", library.trim()), ("FAKETIME", "-7200")]);
    command.envs([("FAKETIME_DONT_FAKE_MONOTONIC", "1"), ("DONT_FAKE_MONOTONIC", "1")]);
    let wrong = world.start_command(command);
    wrong.wait_for_log("orders cannot be settled").await;
    wrong.wait_for_log("this process cannot lead the sweep").await;
    assert_eq!(world.status(&due.id).await, "pending");
    let right = world.start(&RUN);
    world.wait_for_status(&due.id, "closed").await;
    let next = world.create_order("tea", Duration::from_secs(1)).await;
    world.wait_for_status(&next.id, "closed").await;
    world.assert_audit_clean().await;
    right.stop().await;
    wrong.stop().await;
    world.close().await;
}
