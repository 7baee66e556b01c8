//! `overdue watch start` and `overdue go-live` store the mode, and running processes follow it.

use std::time::Duration;

use gateway_sim::State;
use tests::{DatabaseRoles, Stock, WatchReport, World, fast_gateway_command, simulator};

use super::{
    NOT_SWEEPING, SWEEPING, insert_order, report, start_overdue, start_watching, wait_for_heartbeats,
    wait_for_initial_listing, wait_for_watched_orders,
};

/// Runs a command that must succeed, and returns its output.
async fn run_ok(world: &World, arguments: &[&str]) -> String {
    run_expecting(world, arguments, 0).await
}

/// Runs a command that must exit with code 1, and returns its output.
async fn run_failing(world: &World, arguments: &[&str]) -> String {
    run_expecting(world, arguments, 1).await
}

async fn run_expecting(world: &World, arguments: &[&str], exit_code: i32) -> String {
    let output = world.run_cli(arguments).await;
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();

    assert_eq!(output.status.code(), Some(exit_code), "{text}");
    text
}

async fn is_watching(world: &World) -> bool {
    let active_watches = "select count(*) from watch_mode where ended_at is null";
    world.query_i64(active_watches).await == 1
}

#[tokio::test(flavor = "multi_thread")]
async fn only_go_live_ends_a_stored_watch_and_running_processes_then_close() {
    let world = World::new().await;
    world.add_stock("tea", 10).await;
    assert!(run_ok(&world, &["watch", "start"]).await.contains("Timers still fire"));
    insert_order(&world, "due", "-10 minutes").await;

    // A flag cannot end a stored watch.
    start_overdue(&world, &["--watch=false"]).await.stop().await;

    let sweep = start_overdue(&world, &[&["--only", "sweep,relay"][..], &NOT_SWEEPING].concat()).await;
    let worker = start_overdue(&world, &["--only", "worker", "--listen", "127.0.0.1:0"]).await;
    let metrics_url = format!("{}/metrics", worker.http_base().await);
    wait_for_initial_listing(&world).await;
    wait_for_watched_orders(&world, 1, "decision = 'close'").await;
    assert_eq!(world.stock_levels("tea").await, Stock::available(9).reserved(1));

    wait_for_heartbeats(&world, 2).await;
    let text = run_ok(&world, &["go-live"]).await;
    assert!(
        text.contains("1 order that came due in the last hour would close immediately\n    due\n"),
        "{text}"
    );
    world.wait_for_status(&"due".parse().unwrap(), "closed").await;

    let metrics = tests::http::get(&metrics_url).await.unwrap().text().await.unwrap();
    assert!(metrics.contains("overdue_watching 0"));
    assert!(run_ok(&world, &["go-live"]).await.contains("live already"));

    tokio::join!(sweep.stop(), worker.stop());
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn running_process_follows_the_start_and_the_end_of_a_watch() {
    let world = World::new().await;
    world.add_stock("tea", 10).await;
    let simulator = simulator().await;
    let process = world.start_command(fast_gateway_command(&world, &simulator, "relay,worker,sweep"));
    process.wait_for_log("running").await;

    // The order is due before the process has noticed the dry run.
    run_ok(&world, &["watch", "start"]).await;
    let id = world.order_at_gateway(&simulator, &[]).await.id;
    world.amqp_client().await.publish_due(id.as_str().as_bytes()).await;
    wait_for_watched_orders(&world, 1, "decision = 'close'").await;
    assert_eq!(world.status(&id).await, "pending");
    assert_eq!(simulator.ledger().trade(id.as_str()).unwrap().state, State::NotPaid);

    run_ok(&world, &["go-live", "--force"]).await;
    world.wait_for_status(&id, "closed").await;
    assert_eq!(simulator.ledger().trade(id.as_str()).unwrap().state, State::Closed);

    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn blockers_prevent_go_live_unless_an_operator_forces_it() {
    let world = World::new().await;
    world.add_stock("tea", 10).await;
    let roles = DatabaseRoles::create(&world).await;
    let exit_code_as = async |role: &str, arguments: &[&str]| {
        let mut command = world.command(arguments);
        command.env("OVERDUE_DATABASE_URL", roles.url(role));
        command.output().await.unwrap().status.code()
    };

    assert_eq!(exit_code_as("relay", &["watch", "start"]).await, Some(3));
    assert_eq!(exit_code_as("operator", &["watch", "start"]).await, Some(0));

    let output = run_failing(&world, &["go-live"]).await;
    assert!(output.contains("has not seen an order that it would close"));
    assert!(!output.contains("--since"), "{output}");
    assert!(is_watching(&world).await);

    assert_eq!(exit_code_as("operator", &["go-live", "--force"]).await, Some(0));
    assert!(!is_watching(&world).await);

    roles.drop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn one_paid_order_without_a_payment_needs_a_confirmation_of_its_own() {
    let world = World::new().await;
    run_ok(&world, &["watch", "start"]).await;

    // The order is older than the 200 that the report counts.
    world
        .execute(
            "insert into watched_orders (order_id, payment_deadline, status, ended_at, gateway)
             select n, now() - n * interval '1 second', 'paid', now(), case when n < 300 then 'wechat' end
             from generate_series(1, 300) n;
             insert into watched_trades (order_id, gateway, trade_no, is_seen) values ('300', 'wechat', 'T300', false)",
        )
        .await;

    let text = run_failing(&world, &["go-live", "--force", "--yes"]).await;
    for part in [
        "such as order 300 with trade T300",
        "another merchant account",
        "--accept-missing-payments",
    ] {
        assert!(text.contains(part), "{part}: {text}");
    }
    let text = run_failing(&world, &["go-live", "--accept-missing-payments"]).await;
    assert!(text.contains("has not seen an order that it would close"), "{text}");
    assert!(is_watching(&world).await);

    // `script` gives the command a terminal.
    for (reply, goes_live) in [("n", false), ("y", true)] {
        let program = tests::binary();
        let script = format!(
            "echo {reply} | script -qec '{} go-live --force --yes' /dev/null",
            program.display()
        );
        let output = world.other_command("bash", &["-c", &script]).output().await.unwrap();

        assert_eq!(output.status.success(), goes_live, "{output:?}");
        assert_eq!(is_watching(&world).await, !goes_live);
    }
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_process_with_the_watch_flag_exits_instead_of_going_live() {
    let world = World::new().await;
    world.add_stock("tea", 10).await;
    let order = world.create_order("tea", Duration::from_hours(1)).await;
    let mut process = start_watching(&world, &SWEEPING).await;
    world.set_deadline(&order.id, -600.0).await;
    wait_for_heartbeats(&world, 1).await;

    assert!(run_failing(&world, &["go-live"]).await.contains("has --watch"));
    run_ok(&world, &["go-live", "--force"]).await;

    assert_eq!(process.wait_for_exit().await.code(), Some(2));
    assert_eq!(world.status(&order.id).await, "pending");
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_process_that_settles_no_orders_neither_ends_a_watch_nor_prevents_its_end() {
    let world = World::new().await;
    world.add_stock("tea", 10).await;
    start_watching(&world, &[]).await.stop().await;

    let relay = start_overdue(&world, &["--only", "relay,console", "--listen", "127.0.0.1:0"]).await;
    wait_for_heartbeats(&world, 1).await;
    assert!(is_watching(&world).await);

    let worker = start_overdue(&world, &["--only", "worker"]).await;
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
    let process = start_watching(&world, &SWEEPING).await;
    wait_for_watched_orders(&world, 1, "decision = 'close'").await;
    process.stop().await;

    run_ok(&world, &["watch", "start"]).await;
    run_ok(&world, &["go-live", "--force"]).await;
    let first = report(&world).await;
    assert!(first.has("would_close", &["due"]));

    run_ok(&world, &["watch", "start"]).await;
    assert!(report(&world).await.has("would_close", &[]));
    assert_eq!(
        WatchReport::of(world.command(&["watch", "--number", "1"])).await.0,
        first.0
    );
    assert!(
        run_failing(&world, &["watch", "--number", "3"])
            .await
            .contains("no dry run 3")
    );
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn go_live_suggests_a_period_without_the_orders_that_block() {
    let world = World::new().await;
    run_ok(&world, &["watch", "start"]).await;
    let record = async |status: &str, age: &str| {
        let insert = format!(
            "insert into watched_orders (order_id, status, decision, payment_deadline, decided_at)
             values ('{status}', '{status}', 'close', now() - interval '{age}', now() - interval '{age}')"
        );
        world.execute(&insert).await;
    };

    record("paid", "210 minutes").await;
    let output = run_failing(&world, &["go-live"]).await;
    assert!(output.contains("wait until newer orders"), "{output}");

    record("closed", "1 hour").await;
    let output = run_failing(&world, &["go-live"]).await;
    assert!(output.contains("`overdue go-live --since 3h`"), "{output}");

    let output = run_ok(&world, &["go-live", "--since", "3h", "--force"]).await;
    assert!(!output.contains("paid afterwards"), "{output}");

    world.close().await;
}
