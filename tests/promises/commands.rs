//! The command line: output, error messages and exit codes.

use std::process::Output;
use std::time::Duration;

use tests::{World, env, eventually};

const EXIT_FAILED: i32 = 1;
const EXIT_USAGE: i32 = 2;
const EXIT_UNREACHABLE: i32 = 3;
const EXIT_MISMATCH: i32 = 4;

pub(crate) fn stdout_of(output: &Output) -> String {
    String::from_utf8_lossy(&output.stdout).into_owned()
}

pub(crate) fn stderr_of(output: &Output) -> String {
    String::from_utf8_lossy(&output.stderr).into_owned()
}

#[track_caller]
pub(crate) fn assert_success(output: &Output) {
    assert!(output.status.success(), "{output:?}");
}

/// Asserts that the command exited with `code` and printed `text` to stdout or stderr.
#[track_caller]
pub(crate) fn assert_exit(output: &Output, code: i32, text: &str) {
    let printed = stdout_of(output) + &stderr_of(output);

    assert_eq!(output.status.code(), Some(code), "{printed}");
    assert!(printed.contains(text), "{text:?} is not in {printed:?}");
}

/// Asserts that the command exited with `code` and printed `text` to stderr, without panicking.
#[track_caller]
pub(crate) fn assert_fails_with(output: &Output, code: i32, text: &str) {
    assert_eq!(output.status.code(), Some(code), "{}", stderr_of(output));
    assert!(
        stderr_of(output).contains(text),
        "{text:?} is not in {:?}",
        stderr_of(output)
    );
    assert!(!stderr_of(output).contains("panicked"), "{}", stderr_of(output));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_newer_or_older_schema_is_rejected() {
    let world = World::new().await;

    let future_migration = "insert into overdue_migrations (version, description, success, checksum, execution_time)
                            values (9999, 'x', true, '', 0)";
    world.execute(future_migration).await;
    let output = world.run_cli(&["run"]).await;
    assert_fails_with(&output, EXIT_MISMATCH, "ahead: it has version 9999");
    let output = world.run_cli(&["migrate"]).await;
    assert_fails_with(&output, EXIT_MISMATCH, "run a newer overdue");

    world.execute("delete from overdue_migrations").await;
    assert_fails_with(&world.run_cli(&["run"]).await, EXIT_MISMATCH, "run `overdue migrate`");

    world.execute("drop table overdue_migrations").await;
    let output = world.run_cli(&["audit"]).await;
    assert_fails_with(&output, EXIT_MISMATCH, "run `overdue migrate`");

    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_migration_with_a_different_checksum_is_rejected() {
    let world = World::without_broker().await;
    world
        .execute("update overdue_migrations set checksum = '\\x00' where version = 25")
        .await;

    assert_fails_with(&world.run_cli(&["migrate"]).await, EXIT_MISMATCH, "25");
    let output = world.run_cli(&["audit"]).await;
    assert_fails_with(&output, EXIT_MISMATCH, "migration 25 has another content");

    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn invalid_settings_are_rejected_with_an_explanation() {
    let world = World::new().await;

    for (flags, message) in [
        (
            &["--claim-lease", "5s", "--confirm-timeout", "10s"][..],
            "must be longer than --confirm-timeout",
        ),
        (&["--coalesce-window", "11s"], "in memory"),
        (&["--payment-timeouts", "30x"], "is not a lane"),
        (&["--prefetch-messages", "0"], "prefetch-messages"),
        (&["--database-url", "mysql://127.0.0.1:9"], "URL is not valid"),
        (&["--amqp-url", "http://127.0.0.1:9"], "URL is not valid"),
        (&["--amqp-ca-file", "/nowhere"], "/nowhere"),
        (&["--only", "cook"], "cook"),
    ] {
        let output = world.run_cli(&[&["run"], flags].concat()).await;
        assert_fails_with(&output, EXIT_USAGE, message);
    }

    let mut no_url = world.command(&["audit"]);
    let output = no_url.env_remove("OVERDUE_DATABASE_URL").output().await.unwrap();
    assert_fails_with(&output, EXIT_USAGE, "--database-url");

    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn unreachable_servers_are_reported_without_their_passwords() {
    let world = World::new().await;
    let address = "127.0.0.1:1";

    for (command, flag, url) in [
        (&["audit"][..], "--database-url", "postgres://u:hidden@127.0.0.1:1/x"),
        (&["topology", "verify"], "--amqp-url", "amqp://u:hidden@127.0.0.1:1/x"),
    ] {
        let output = world.run_cli(&[command, &[flag, url]].concat()).await;
        assert_fails_with(&output, EXIT_UNREACHABLE, address);
        assert!(!stderr_of(&output).contains("hidden"));

        // Unlike one-off commands, `run` waits for the server.
        let process = world.start(&["run", flag, url]);
        process.wait_for_log("the process waits for a server").await;
        assert!(process.log_text().contains(address), "{}", process.log_text());
        assert!(!process.log_text().contains("hidden"), "{}", process.log_text());
        process.stop().await;
    }

    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn run_exits_if_a_server_rejects_the_login() {
    let world = World::new().await;
    let wrong_amqp_password = env("OVERDUE_AMQP_URL").replace('@', "wrong@");
    let unknown_vhost = format!("{}x", world.amqp_url);
    let wrong_sql_password = world.database_url.replace('@', "wrong@");
    let unknown_database = world.database_url.replace(&world.vhost, "nowhere");

    for (flag, url, message) in [
        ("--amqp-url", wrong_amqp_password, "refused access"),
        ("--amqp-url", unknown_vhost, "vhost"),
        ("--database-url", wrong_sql_password, "password authentication failed"),
        ("--database-url", unknown_database, "does not exist"),
    ] {
        assert_fails_with(&world.run_cli(&["run", flag, &url]).await, EXIT_UNREACHABLE, message);
    }

    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn orders_can_be_created_paid_cancelled_and_shown() {
    let world = World::without_broker().await;
    let run_ok = async |arguments: &[&str]| {
        let output = world.run_cli(arguments).await;
        assert_eq!(output.status.code(), Some(0), "{arguments:?}: {}", stderr_of(&output));
        stdout_of(&output)
    };

    assert_eq!(
        run_ok(&["stock", "add", "tea", "5"]).await,
        "tea: 5 available, 0 reserved\n"
    );

    let create_args = |id: &'static str| {
        [
            "order",
            "create",
            id,
            "--item",
            "tea=2",
            "--amount-minor",
            "1999",
            "--payment-timeout",
            "30m",
        ]
    };
    assert!(run_ok(&create_args("A-1")).await.contains("order A-1 must be paid by"));
    let output = world.run_cli(&create_args("A-1")).await;
    assert_fails_with(&output, EXIT_FAILED, "exists already");
    run_ok(&create_args("A-2")).await;

    let output = world.run_cli(&create_args("A-3")).await;
    assert_fails_with(&output, EXIT_FAILED, "not enough stock of tea: 2 wanted, 1 available");
    let output = world.run_cli(&["order", "create", "A\t4", "--item", "tea=1"]).await;
    assert_fails_with(&output, EXIT_USAGE, "not allowed in an order ID");
    let output = world.run_cli(&["order", "create", "A-4", "--item", "tea"]).await;
    assert_fails_with(&output, EXIT_USAGE, "SKU=QUANTITY");

    run_ok(&["order", "pay", "A-1", "--transaction-id", "wx-7"]).await;
    run_ok(&["order", "cancel", "A-2"]).await;
    let output = world.run_cli(&["order", "pay", "A-2"]).await;
    assert_fails_with(&output, EXIT_FAILED, "order A-2 is cancelled already");

    let output = world.run_cli(&["order", "show", "A-9"]).await;
    assert_fails_with(&output, EXIT_FAILED, "there is no order A-9");
    let shown = run_ok(&["order", "show", "A-1"]).await;
    assert!(shown.contains("status    paid"), "{shown}");
    assert!(shown.contains("wx-7"), "{shown}");
    assert!(shown.contains("  paid (paid, on request)"), "{shown}");

    let json: serde_json::Value = serde_json::from_str(&run_ok(&["order", "show", "A-1", "--json"]).await).unwrap();
    assert_eq!(json["status"], "paid");
    assert_eq!(json["log"].as_array().unwrap().len(), 2);

    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_audit_detects_a_violation_of_each_rule() {
    let world = World::without_broker().await;
    world.add_stock("tea", 50).await;
    for _ in 0..5 {
        world.create_order("tea", Duration::from_hours(1)).await;
    }

    let clean = world.run_cli(&["audit", "--json"]).await;
    assert_eq!(clean.status.code(), Some(0), "{}", stdout_of(&clean));
    let json: serde_json::Value = serde_json::from_str(&stdout_of(&clean)).unwrap();
    assert_eq!(json["clean"], true);
    assert_eq!(json["orders"], 5);

    world.execute(include_str!("commands/break_every_audit_rule.sql")).await;

    let broken = world.run_cli(&["audit", "--json"]).await;
    let json: serde_json::Value = serde_json::from_str(&stdout_of(&broken)).unwrap();
    for check in json["checks"].as_array().unwrap() {
        assert_eq!(check["violations"], 1, "{check}");
    }
    assert_fails_with(&broken, EXIT_FAILED, "22 rules are broken");

    let table = stdout_of(&world.run_cli(&["audit"]).await);
    assert!(table.contains("no order is pending past its deadline"), "{table}");
    assert!(table.contains("o-0"), "{table}");

    world.close().await;
}

/// The fixture has states from real shops in which a payment is lost, or is about to be. Its IDs name the cases.
#[tokio::test(flavor = "multi_thread")]
async fn the_audit_reports_every_kind_of_lost_payment() {
    let world = World::without_broker().await;
    world.execute(include_str!("commands/lost_payments.sql")).await;

    let audit = world.run_cli(&["audit", "--json"]).await;
    assert_eq!(audit.status.code(), Some(1), "{}", stderr_of(&audit));
    let audit: serde_json::Value = serde_json::from_str(&stdout_of(&audit)).unwrap();
    let examples_of = |rule: &str| -> Vec<String> {
        let checks = audit["checks"].as_array().unwrap();
        let check = checks.iter().find(|check| check["name"] == rule).expect(rule);
        serde_json::from_value(check["examples"].clone()).unwrap()
    };

    for (rule, expected) in [
        (
            "payments_followed",
            &["begun-late", "cash-open", "message-lost", "moved-gateway", "replaced"][..],
        ),
        ("not_given_up_early", &["missed-twice"]),
        ("paid_once", &["cash-twice", "shared-second"]),
        ("refunds_arrive", &["unplaced-1", "unplaced-2"]),
        ("refunds_move", &["overdue-partly"]),
        ("overdue_pending", &["short", "stands-still"]),
        ("asked_before_close", &["unasked"]),
        ("payable", &["for-nothing", "short"]),
    ] {
        assert_eq!(examples_of(rule), expected, "{rule}");
    }
    assert_eq!(examples_of("parked_for_a_reason").len(), 2);

    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn logs_carry_neither_secrets_nor_bodies() {
    let world = World::new().await;
    let mut process = world.start(&["run", "--log", "trace,lapin=trace", "--log-format", "json"]);
    process.wait_for_log("consuming").await;

    let amqp = world.amqp_client().await;
    amqp.publish_due(b"{\"v\":1,\"orders\":[{\"id\":\"customer phone\\t555-0100\"}]}")
        .await;
    eventually("the message is parked", async || {
        world.query_i64("select count(*) from parked").await == 1
    })
    .await;
    process.terminate().await;
    process.wait_for_exit().await;

    let log = process.log_text();
    let password = url::Url::parse(&world.amqp_url).unwrap().password().unwrap().to_owned();
    for secret in ["555-0100", password.as_str()] {
        assert!(!log.contains(secret), "{secret} is in the log");
    }

    assert!(log.lines().count() > 3, "{log}");
    for line in log.lines() {
        assert!(serde_json::from_str::<serde_json::Value>(line).is_ok(), "{log}");
    }

    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_right_to_left_override_in_an_id_is_printed_escaped() {
    let world = World::without_broker().await;
    let id = "a\u{202e}b";
    world
        .execute(&format!(
            "insert into orders (id, amount_minor, currency, payment_deadline)
                 values ('{id}', 1, 'CNY', now() + '1 hour');
             select overdue_arm('receipt', '{id}', now() + '1 hour');
             insert into parked (reason, orders, routing_key, body, fingerprint, first_at, last_at)
                 values ('unknown_order', array['{id}'], 'now.payment', 'x', 'x', now(), now());
             insert into refunds
                 (refund_no, order_id, gateway, trade_no, transaction_id, amount_minor, currency, reason, state)
                 values ('overdue-7', '{id}', 'wechat', 't', 't', 1, 'CNY', 'late', 'needs_person')"
        ))
        .await;

    for arguments in [
        &["parked", "list"][..],
        &["refunds", "list"],
        &["timer", "list"],
        &["timer", "show", "receipt", id],
        &["order", "show", id],
    ] {
        let output = world.run_cli(arguments).await;
        assert!(stdout_of(&output).contains(r"a\u{202e}b"), "{arguments:?}: {output:?}");
        assert!(!stdout_of(&output).contains(id), "{arguments:?}: {output:?}");
    }

    world.close().await;
}
