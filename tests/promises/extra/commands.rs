//! Output and exit codes of the commands `topology`, `publish` and `demo`.

use std::process::Stdio;

use tests::{World, eventually, use_own_resolver};
use tokio::io::AsyncWriteExt;

use crate::commands::{assert_fails_with, stderr_of, stdout_of};

#[tokio::test(flavor = "multi_thread")]
async fn run_and_verify_fail_until_the_topology_is_declared() {
    let world = World::without_topology(&[]).await;

    assert_fails_with(&world.run_cli(&["run"]).await, 4, "overdue topology declare");
    assert_fails_with(
        &world.run_cli(&["topology", "verify"]).await,
        1,
        "problems in virtual host",
    );

    assert_eq!(world.run_cli(&["topology", "declare"]).await.status.code(), Some(0));
    assert_eq!(world.run_cli(&["topology", "verify"]).await.status.code(), Some(0));

    // No lane is declared for this timeout.
    assert_fails_with(
        &world.run_cli(&["run", "--payment-timeouts", "45m"]).await,
        4,
        "overdue.v1.delay.45m",
    );

    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn publish_reports_invalid_lines_and_publishes_the_others() {
    let world = World::with_timeouts(&["2s"]).await;
    world.add_stock("tea", 5).await;
    let first = world.overdue_order("tea").await;
    let second = world.overdue_order("tea").await;

    let mut command = world.command(&["publish", "--after", "0s"]);
    let mut child = command
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let input = format!("{}\n\nnot\tan id\n{}\n", first.id, second.id);
    child.stdin.take().unwrap().write_all(input.as_bytes()).await.unwrap();
    let output = child.wait_with_output().await.unwrap();

    assert_fails_with(&output, 1, "line 3: character '\\t'");
    assert!(stderr_of(&output).contains("2 orders published"));

    let worker = world.start_worker();
    for order in [&first, &second] {
        world.wait_for_status(&order.id, "closed").await;
    }
    eventually("one message carried both", async || worker.counters().messages == 1).await;

    worker.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn publish_bare_sends_one_message_per_order() {
    let world = World::with_timeouts(&["2s"]).await;
    world.add_stock("tea", 5).await;
    let worker = world.start_worker();
    let orders = [world.overdue_order("tea").await, world.overdue_order("tea").await];

    let output = world
        .run_cli(&[
            "publish",
            "--bare",
            "--after",
            "500ms",
            orders[0].id.as_str(),
            orders[1].id.as_str(),
        ])
        .await;
    assert_eq!(output.status.code(), Some(0), "{}", stderr_of(&output));

    for order in &orders {
        world.wait_for_status(&order.id, "closed").await;
    }
    eventually("two messages are received", async || worker.counters().messages == 2).await;

    worker.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_small_demo_passes_its_audit() {
    let _permit = tests::heavy_load_permit().await;
    let world = World::without_topology(&[]).await;

    let output = world.run_cli(&["demo", "--orders", "60", "--skus", "7"]).await;
    assert_eq!(
        output.status.code(),
        Some(0),
        "{}{}",
        stdout_of(&output),
        stderr_of(&output)
    );

    let text = stdout_of(&output);
    for expected in [
        "http://127.0.0.1:",
        "\n60 orders\n",
        "Money: exact",
        "Stock: exact",
        "Audit: all",
        "Lost notifications: 4 of 4 recovered",
        "Reconciliation: agrees; the gateways' statements list 10 payments and 4 refunds",
    ] {
        assert!(text.contains(expected), "{expected:?} is not in {text}");
    }
    assert!(!text.contains("too late"), "a customer came too late: {text}");

    let kinds = "select count(distinct (left(trade_no, 3), state)) from payments where gateway = 'stripe'";
    assert_eq!(
        world.query_i64(kinds).await,
        4,
        "PaymentIntents and sessions are both paid and closed"
    );

    // The next demo's gateways have none of these payments and refunds.
    let output = world.run_cli(&["demo", "--orders", "1"]).await;
    assert!(stdout_of(&output).contains("Reconciliation: agrees"), "{output:?}");

    // The database has this demo's orders, so it cannot serve the demo of another shop.
    let output = world.run_cli(&["demo", "--shop", "mall"]).await;
    assert_fails_with(&output, 2, "a virtual host of its own");

    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_demo_rejects_databases_on_other_machines() {
    let world = World::without_topology(&[]).await;
    let cases: [&[&str]; 2] = [
        &["demo", "--database-url", "postgres://u@database.test:9/x"],
        &[
            "demo",
            "--shop",
            "mall",
            "--shop-database-url",
            "mysql://u@database.test/x",
        ],
    ];

    for arguments in cases {
        let mut command = world.command(arguments);
        let output = use_own_resolver(&mut command).output().await.unwrap();
        assert_fails_with(&output, 2, "is not on this machine");
    }

    world.close().await;
}
