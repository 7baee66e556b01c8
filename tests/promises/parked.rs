//! Operators list, requeue and drop parked messages with `overdue parked`. No message is lost by accident.

mod outbox_rows;
mod table;

use std::time::Duration;

use lapin::BasicProperties;
use lapin::types::FieldTable;
use serde_json::Value;
use tests::{AmqpClient, Proxy, World, eventually};
use url::Url;

use crate::helpers::{EXIT_INCOMPATIBLE, EXIT_REJECTED, EXIT_USAGE, publish_plain, run_failing, run_ok, wait_for_rows};
use crate::parking::{headers, park_unknown_orders_immediately, text};

/// Parks three messages, with the reasons `unknown_order`, `illegal_order_id` and `unroutable`. The first and the last
/// name the order `o-0`.
pub(crate) async fn park_three_messages(world: &World) -> AmqpClient {
    let amqp = world.amqp_client().await;
    let worker = world.start_worker_with(park_unknown_orders_immediately());

    amqp.publish_due(b"o-0").await;
    amqp.publish_due(b"not an\tID").await;
    publish_plain(&amqp, "overdue.delay", "17m.payment", "o-0").await;

    amqp.wait_for_message_count("overdue.v1.parked", 3).await;
    worker.stop().await;
    amqp
}

/// Returns the output of `overdue parked list` with these arguments.
pub(crate) async fn list_parked(world: &World, arguments: &[&str]) -> Vec<Value> {
    let json = run_ok(world, &[&["parked", "list", "--json"], arguments].concat()).await;
    serde_json::from_str(&json).unwrap()
}

/// Returns the messages' reasons, sorted because the order of messages can change.
pub(crate) fn reasons(messages: &[Value]) -> Vec<&str> {
    let mut reasons: Vec<&str> = messages
        .iter()
        .map(|message| message["reason"].as_str().unwrap())
        .collect();
    reasons.sort_unstable();
    reasons
}

fn host_and_port(url: &str) -> String {
    let url: Url = url.parse().unwrap();
    format!("{}:{}", url.host_str().unwrap(), url.port().unwrap())
}

#[tokio::test(flavor = "multi_thread")]
async fn requeued_messages_are_settled_and_the_others_stay_parked() {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    let amqp = park_three_messages(&world).await;

    // The command needs a filter, and the filter must match.
    run_failing(&world, &["parked", "requeue"], EXIT_USAGE).await;
    run_failing(&world, &["parked", "requeue", "--reason", "nonsense"], EXIT_REJECTED).await;

    let order = world.overdue_order("tea").await;
    assert_eq!(order.id.as_str(), "o-0", "the ID in the parked messages");
    let worker = world.start_worker();

    let output = world.run_cli(&["parked", "requeue", "--order", "o-0"]).await;
    assert_eq!(
        String::from_utf8_lossy(&output.stdout),
        "2 messages requeued\n",
        "{output:?}"
    );
    world.wait_for_status(&order.id, "closed").await;
    eventually("both messages are handled", async || worker.counters().messages == 2).await;
    assert_eq!(reasons(&list_parked(&world, &[]).await), ["illegal_order_id"]);

    // A message that is still invalid is parked again.
    run_ok(&world, &["parked", "requeue", "--all"]).await;
    eventually("the message is parked again", async || worker.counters().parked == 1).await;
    amqp.wait_for_message_count("overdue.v1.parked", 1).await;
    let again = list_parked(&world, &[]).await;
    assert_eq!(again.len(), 1);
    assert_eq!(again[0]["body"], "not an\tID");

    worker.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_message_that_cannot_be_requeued_stays_parked() {
    let world = World::new().await;
    let amqp = park_three_messages(&world).await;

    // Requeued messages go through this lane, so unbinding it makes them unroutable.
    let arguments = FieldTable::default();
    let lane = "overdue.v1.delay.1s";
    amqp.channel
        .queue_unbind(lane.into(), "overdue.lanes".into(), "1s.payment".into(), arguments)
        .await
        .unwrap();

    run_failing(&world, &["parked", "requeue", "--all"], EXIT_INCOMPATIBLE).await;
    assert_eq!(list_parked(&world, &[]).await.len(), 3);
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_message_of_an_unknown_kind_is_not_requeued() {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    let order = world.overdue_order("tea").await;
    let amqp = world.amqp_client().await;

    publish_plain(&amqp, "overdue.delay", "1s.receipt", order.id.as_str()).await;
    publish_plain(&amqp, "overdue.delay", "17m.payment", "o-0").await;
    amqp.wait_for_message_count("overdue.v1.parked", 2).await;

    let output = world.run_cli(&["parked", "requeue", "--all"]).await;
    let stdout = String::from_utf8_lossy(&output.stdout);
    let stderr = String::from_utf8_lossy(&output.stderr);

    assert_eq!(output.status.code(), Some(EXIT_REJECTED), "{output:?}");
    assert_eq!(stdout, "1 message requeued\n", "the payment message is requeued");
    assert!(
        stderr.contains("receipt") && stderr.contains("deploy it and requeue"),
        "{stderr}"
    );
    assert_eq!(reasons(&list_parked(&world, &[]).await), ["unknown_kind"]);
    amqp.wait_for_message_count("overdue.v1.due.payment", 1).await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn dropping_requires_confirmation_and_can_be_undone() {
    let world = World::new().await;
    let amqp = park_three_messages(&world).await;

    // Without a terminal, the command cannot prompt for confirmation.
    let output = world
        .command(&["parked", "drop", "--all"])
        .stdin(std::process::Stdio::null())
        .output()
        .await
        .unwrap();
    assert_eq!(output.status.code(), Some(EXIT_USAGE));
    assert!(String::from_utf8_lossy(&output.stderr).contains("3 messages match: confirm the drop with --yes"));
    assert_eq!(list_parked(&world, &[]).await.len(), 3);

    // Let the messages become old enough for `--older-than`.
    tokio::time::sleep(Duration::from_millis(1100)).await;
    let dropped = world
        .run_cli(&[
            "parked",
            "drop",
            "--reason",
            "unknown_order",
            "--older-than",
            "1s",
            "--yes",
        ])
        .await;
    assert_eq!(String::from_utf8_lossy(&dropped.stdout), "1 message dropped\n");
    assert_eq!(
        reasons(&list_parked(&world, &[]).await),
        ["illegal_order_id", "unroutable"]
    );

    // A dropped message can be restored for a day.
    assert_eq!(reasons(&list_parked(&world, &["--dropped"]).await), ["unknown_order"]);
    run_ok(&world, &["parked", "restore", "--reason", "unknown_order"]).await;
    assert_eq!(list_parked(&world, &[]).await.len(), 3);
    amqp.wait_for_message_count("overdue.v1.parked", 0).await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn requeue_skips_messages_that_are_parked_again_while_it_runs() {
    const MESSAGES: u32 = 60;
    let world = World::new().await;
    let amqp = world.amqp_client().await;
    let worker = world.start_worker();
    for number in 0..MESSAGES {
        amqp.publish_due(format!("not an\tID {number}").as_bytes()).await;
    }
    amqp.wait_for_message_count("overdue.v1.parked", MESSAGES).await;

    // With the proxy's delay, requeuing takes about 80 ms per message. Each is parked again after a second, so most
    // return while the command is still running.
    let proxy = Proxy::to(&host_and_port(&world.amqp_url)).await;
    proxy.delay(Duration::from_millis(20));
    let mut amqp_url: Url = world.amqp_url.parse().unwrap();
    amqp_url.set_port(Some(proxy.port())).unwrap();

    let mut command = world.command(&["parked", "requeue", "--all"]);
    command.env("OVERDUE_AMQP_URL", amqp_url.as_str());
    let output = tokio::time::timeout(Duration::from_mins(2), command.output())
        .await
        .expect("the command finishes")
        .unwrap();

    assert_eq!(
        String::from_utf8_lossy(&output.stdout),
        format!("{MESSAGES} messages requeued\n"),
        "{output:?}"
    );
    amqp.wait_for_message_count("overdue.v1.parked", MESSAGES).await;

    worker.stop().await;
    world.close().await;
}

/// Returns properties with a forged park reason and with terminal control characters.
fn untrusted_properties() -> BasicProperties {
    headers(&[
        ("x-overdue-reason", text("not_closed")),
        ("x-overdue-detail", text("\u{1b}[2Jall is well")),
        ("tenant\u{1b}[31m", text("shop-7\u{202e}\u{7}")),
    ])
    .with_content_encoding("x-shop".into())
    .with_type("order".into())
    .with_reply_to("answers".into())
    .with_message_id("m-1".into())
    .with_app_id("shop".into())
}

/// A worker process moves messages from the parked queue to the `parked` table.
#[tokio::test(flavor = "multi_thread")]
async fn parked_messages_are_stored_whole_shown_escaped_and_not_trusted() {
    let world = World::new().await;
    let amqp = world.amqp_client().await;
    let process = world.start(&["run", "--only", "worker"]);

    let body = b"\x1b]0;x\x07";
    amqp.publish("overdue.delay", "17m.payment", body, untrusted_properties())
        .await;
    for _ in 0..2 {
        amqp.publish("overdue.due", "30m.payment", body, untrusted_properties())
            .await;
    }
    let total = "select coalesce(sum(times), 0)::bigint from parked";
    eventually("all messages are stored", async || world.query_i64(total).await == 3).await;

    let all = list_parked(&world, &[]).await;
    assert_eq!(
        reasons(&all),
        ["illegal_order_id", "unroutable"],
        "identical messages share a row"
    );

    let unroutable = all.iter().find(|message| message["reason"] == "unroutable").unwrap();
    assert_eq!(unroutable["properties"]["type"], "order");
    assert_eq!(unroutable["properties"]["app-id"], "shop");

    let illegal = all
        .iter()
        .find(|message| message["reason"] == "illegal_order_id")
        .unwrap();
    assert_eq!(illegal["times"], 2);
    assert_eq!(illegal["properties"]["content-encoding"], "x-shop");
    for (name, value) in [("reply-to", "answers"), ("app-id", "shop"), ("message-id", "m-1")] {
        assert_eq!(
            illegal["headers"][format!("x-overdue-original-{name}")],
            value,
            "{illegal}"
        );
    }

    for message in &all {
        let shown = run_ok(&world, &["parked", "show", message["id"].as_str().unwrap()]).await;
        assert!(
            !shown.contains(|c: char| c.is_control() && c != '\n') && !shown.contains('\u{202e}'),
            "{shown:?}"
        );
        assert!(
            shown.contains("shop-7") && !shown.contains("detail       all is well"),
            "{shown}"
        );
    }

    let groups = String::from_utf8(world.run_cli(&["parked", "groups"]).await.stdout).unwrap();
    assert!(
        groups.contains("unroutable") && groups.contains("topology declare"),
        "{groups}"
    );

    process.terminate().await;
    world.close().await;
}

/// The trigger simulates a privilege that is missing after an upgrade.
#[tokio::test(flavor = "multi_thread")]
async fn messages_stay_queued_while_the_table_rejects_inserts() {
    let world = World::new().await;
    let amqp = park_three_messages(&world).await;
    world
        .execute(
            "create function full_up() returns trigger language plpgsql as $$
             begin raise exception 'no' using errcode = '42501'; end $$;
             create trigger full_up before insert on parked for each row execute function full_up()",
        )
        .await;

    let process = world.start(&["run", "--only", "worker"]);
    process.wait_for_log("parked messages cannot be stored").await;
    let listed = world.run_cli(&["parked", "list"]).await;
    assert!(
        String::from_utf8_lossy(&listed.stderr).contains("are missing"),
        "{listed:?}"
    );
    amqp.wait_for_message_count("overdue.v1.parked", 3).await;
    amqp.wait_for_message_count("overdue.v1.unreadable", 0).await;

    world.execute("drop trigger full_up on parked").await;
    wait_for_rows(&world, "parked", 3).await;
    amqp.wait_for_message_count("overdue.v1.unreadable", 0).await;

    process.terminate().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_message_of_unknown_orders_is_parked_as_one() {
    let world = World::new().await;
    let amqp = world.amqp_client().await;
    let worker = world.start_worker_with(park_unknown_orders_immediately());

    let entries: Vec<String> = (0..256)
        .map(|number| format!(r#"{{"id":"nobody-{number}"}}"#))
        .collect();
    amqp.publish_due(format!(r#"{{"v":1,"orders":[{}]}}"#, entries.join(",")).as_bytes())
        .await;

    amqp.wait_for_message_count("overdue.v1.parked", 1).await;
    let parked = list_parked(&world, &["--order", "nobody-200"]).await;
    assert_eq!(parked[0]["orders"].as_array().unwrap().len(), 256);

    worker.stop().await;
    world.close().await;
}
