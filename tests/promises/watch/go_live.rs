//! `overdue watch start` and `overdue go-live` store the mode, and running processes follow it.

use std::time::Duration;

use gateway_sim::State;
use tests::{Process, Stock, WatchReport, World, eventually, fast_gateway_command, simulator};

use super::{NOT_SWEEPING, SWEEPING, has_listed, has_recorded, insert_order, report, watching};
use crate::rights::DatabaseRoles;

/// Runs a command that must exit with `code`, and returns its output.
async fn run(world: &World, arguments: &[&str], code: i32) -> String {
    let output = world.run_cli(arguments).await;
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert_eq!(output.status.code(), Some(code), "{text}");
    text
}

async fn start(world: &World, settings: &[&str]) -> Process {
    let process = world.start(&[&["run"], settings].concat());
    process.wait_for_log("running").await;
    process
}

async fn is_watching(world: &World) -> bool {
    world
        .query_i64("select count(*) from watch_mode where ended_at is null")
        .await
        == 1
}

async fn wait_for_heartbeats(world: &World, count: i64) {
    eventually("heartbeats", async || {
        world.query_i64("select count(*) from processes").await == count
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_go_live_ends_a_stored_watch_and_running_processes_then_close() {
    let world = World::new().await;
    world.add_stock("tea", 10).await;
    assert!(run(&world, &["watch", "start"], 0).await.contains("Timers still fire"));
    insert_order(&world, "due", "-10 minutes").await;
    start(&world, &["--watch=false"]).await.stop().await;

    let sweep = start(&world, &[&["--only", "sweep,relay"][..], &NOT_SWEEPING].concat()).await;
    let worker = start(&world, &["--only", "worker", "--listen", "127.0.0.1:0"]).await;
    let metrics = format!("{}/metrics", worker.http_base().await);
    has_listed(&world).await;
    has_recorded(&world, 1, "decision = 'close'").await;
    assert_eq!(world.stock_levels("tea").await, Stock::available(9).reserved(1));

    wait_for_heartbeats(&world, 2).await;
    let text = run(&world, &["go-live"], 0).await;
    assert!(
        text.contains("1 order that came due in the last hour would close at once\n    due\n"),
        "{text}"
    );
    world.wait_for_status(&"due".parse().unwrap(), "closed").await;
    assert!(
        reqwest::get(&metrics)
            .await
            .unwrap()
            .text()
            .await
            .unwrap()
            .contains("overdue_watching 0")
    );
    assert!(run(&world, &["go-live"], 0).await.contains("live already"));

    tokio::join!(sweep.stop(), worker.stop());
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_running_process_follows_into_a_watch_and_out_of_it() {
    let world = World::new().await;
    world.add_stock("tea", 10).await;
    let simulator = simulator().await;
    let process = world.start_command(fast_gateway_command(&world, &simulator, "relay,worker,sweep"));
    process.wait_for_log("running").await;

    // The order is due before the process has noticed the watch.
    run(&world, &["watch", "start"], 0).await;
    let id = world.order_at_gateway(&simulator, &[]).await.id;
    world.amqp_client().await.publish_due(id.as_str().as_bytes()).await;
    has_recorded(&world, 1, "decision = 'close'").await;
    assert_eq!(world.status(&id).await, "pending");
    assert_eq!(simulator.ledger().trade(id.as_str()).unwrap().state, State::NotPaid);

    run(&world, &["go-live", "--force"], 0).await;
    world.wait_for_status(&id, "closed").await;
    assert_eq!(simulator.ledger().trade(id.as_str()).unwrap().state, State::Closed);
    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn blockers_keep_the_watch_unless_an_operator_forces_its_end() {
    let world = World::new().await;
    world.add_stock("tea", 10).await;
    let roles = DatabaseRoles::create(&world).await;
    let as_role = async |role: &str, arguments: &[&str]| {
        world
            .command(arguments)
            .env("OVERDUE_DATABASE_URL", roles.url(role))
            .output()
            .await
            .unwrap()
            .status
            .code()
    };
    assert_eq!(as_role("relay", &["watch", "start"]).await, Some(3));
    assert_eq!(as_role("operator", &["watch", "start"]).await, Some(0));

    assert!(
        run(&world, &["go-live"], 1)
            .await
            .contains("has not seen an order that it would close")
    );
    assert!(is_watching(&world).await);

    assert_eq!(as_role("operator", &["go-live", "--force"]).await, Some(0));
    assert!(!is_watching(&world).await);
    roles.drop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_process_with_the_watch_flag_exits_instead_of_going_live() {
    let world = World::new().await;
    world.add_stock("tea", 10).await;
    let order = world.create_order("tea", Duration::from_hours(1)).await;
    let mut process = watching(&world, &SWEEPING).await;
    world.set_deadline(&order.id, -600.0).await;
    wait_for_heartbeats(&world, 1).await;

    assert!(run(&world, &["go-live"], 1).await.contains("has --watch"));
    run(&world, &["go-live", "--force"], 0).await;

    assert_eq!(process.wait_for_exit().await.code(), Some(2));
    assert_eq!(world.status(&order.id).await, "pending");
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_process_that_settles_no_orders_neither_ends_a_watch_nor_prevents_its_end() {
    let world = World::new().await;
    world.add_stock("tea", 10).await;
    watching(&world, &[]).await.stop().await;

    let relay = start(&world, &["--only", "relay,console", "--listen", "127.0.0.1:0"]).await;
    wait_for_heartbeats(&world, 1).await;
    assert!(is_watching(&world).await);

    let worker = start(&world, &["--only", "worker"]).await;
    assert!(!is_watching(&world).await);
    relay.wait_for_log("running in the new mode").await;

    tokio::join!(relay.stop(), worker.stop());
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_report_of_an_earlier_watch_stays_available() {
    let world = World::new().await;
    world.add_stock("tea", 10).await;
    insert_order(&world, "due", "-10 minutes").await;
    let process = watching(&world, &SWEEPING).await;
    has_recorded(&world, 1, "decision = 'close'").await;
    process.stop().await;

    run(&world, &["watch", "start"], 0).await;
    run(&world, &["go-live", "--force"], 0).await;
    let first = report(&world).await;
    assert!(first.has("would_close", &["due"]));

    run(&world, &["watch", "start"], 0).await;
    assert!(report(&world).await.has("would_close", &[]));
    assert_eq!(
        WatchReport::of(world.command(&["watch", "--number", "1"])).await.0,
        first.0
    );
    assert!(run(&world, &["watch", "--number", "3"], 1).await.contains("no watch 3"));
    world.close().await;
}
