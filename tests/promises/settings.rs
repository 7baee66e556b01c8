//! Real-world configuration and input: stray whitespace, rotated passwords, proxies, other encodings, a blocked log.

use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use flate2::Compression;
use flate2::write::ZlibEncoder;
use lapin::BasicProperties;
use lapin::types::{AMQPValue, FieldTable};
use reqwest::Method;
use serde_json::{Value, json};
use tests::{World, env, eventually, management};
use tokio::io::AsyncWriteExt as _;
use tokio::process::Command;
use url::Url;

/// `O_NONBLOCK` on Linux.
const O_NONBLOCK: i32 = 0o4000;

#[tokio::test(flavor = "multi_thread")]
async fn whitespace_and_quotes_around_a_setting_are_ignored() {
    let world = World::new().await;
    let mut command = world.command(&["run", "--only", "sweep"]);
    command
        .env("OVERDUE_DATABASE_URL", format!(" \"{}\"\n", world.database_url))
        .env("OVERDUE_SWEEP_EVERY", "\"100ms\"\r\n")
        .env("OVERDUE_SWEEP_GRACE", " 0s\n")
        .env("OVERDUE_LOG", "info\n");

    let process = world.start_command(command);
    process.wait_for_log("sweeping").await;

    world.add_stock("tea", 5).await;
    let overdue = world.overdue_order("tea").await;
    world.wait_for_status(&overdue.id, "closed").await;

    process.stop().await;
    world.close().await;
}

/// Creates the RabbitMQ user, or changes its password.
async fn put_broker_user(name: &str, password: &str) {
    let user = json!({ "password": password, "tags": "monitoring" });
    management(Method::PUT, &["users", name], Some(user)).await;
}

/// Writes the three server URLs with these credentials, and an API token that is derived from the password.
fn write_secret_files(world: &World, directory: &Path, user: &str, password: &str) {
    for (file, url) in [
        ("db", &world.database_url),
        ("mq", &world.amqp_url),
        ("api", &env("OVERDUE_MANAGEMENT_URL")),
    ] {
        let mut url: Url = url.parse().unwrap();
        url.set_username(user).unwrap();
        url.set_password(Some(password)).unwrap();
        std::fs::write(directory.join(file), format!("{url}\n")).unwrap();
    }

    std::fs::write(directory.join("token"), format!("a-token-of-{password}-and-more\n")).unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn rotated_secrets_are_reloaded_from_their_files() {
    let world = World::new().await;
    let name = format!("{}_app", world.vhost);
    world
        .execute(&format!("create role {name} superuser login password 'one'"))
        .await;
    put_broker_user(&name, "one").await;
    let all = json!({ "configure": ".*", "write": ".*", "read": ".*" });
    management(Method::PUT, &["permissions", &world.vhost, &name], Some(all)).await;

    let directory = std::env::temp_dir().join(&name);
    std::fs::create_dir_all(&directory).unwrap();
    write_secret_files(&world, &directory, &name, "one");

    let mut command = world.command(&["run", "--only", "relay,worker,api", "--listen", "127.0.0.1:0"]);
    command
        .env_remove("OVERDUE_DATABASE_URL")
        .env_remove("OVERDUE_AMQP_URL");
    for (variable, file) in [
        ("OVERDUE_DATABASE_URL_FILE", "db"),
        ("OVERDUE_AMQP_URL_FILE", "mq"),
        ("OVERDUE_MANAGEMENT_URL_FILE", "api"),
        ("OVERDUE_API_TOKEN_FILE", "token"),
    ] {
        command.env(variable, directory.join(file));
    }
    let process = world.start_command(command);
    let base = process.http_base().await;

    // The order does not exist, so an accepted token results in 404.
    let status_with = async |token: &str| {
        let request = tests::http::client()
            .get(format!("{base}/orders/nobody"))
            .bearer_auth(token);
        request.send().await.unwrap().status().as_u16()
    };
    assert_eq!(status_with("a-token-of-one-and-more").await, 404);

    // Rotate the secrets, and force the process to reconnect.
    write_secret_files(&world, &directory, &name, "two");
    world.execute(&format!("alter role {name} password 'two'")).await;
    put_broker_user(&name, "two").await;
    world
        .execute(&format!(
            "select pg_terminate_backend(pid) from pg_stat_activity where usename = '{name}'"
        ))
        .await;
    world.terminate_database_sessions().await;

    world.add_stock("tea", 5).await;
    let order = world.create_order("tea", Duration::from_millis(500)).await;
    world.wait_for_status(&order.id, "closed").await;
    eventually("only the new token is accepted", async || {
        status_with("a-token-of-two-and-more").await == 404 && status_with("a-token-of-one-and-more").await == 401
    })
    .await;

    process.stop().await;
    std::fs::remove_dir_all(&directory).unwrap();
    management(Method::DELETE, &["users", &name], None).await;
    world
        .execute(&format!("reassign owned by {name} to current_user; drop role {name}"))
        .await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_blocked_log_does_not_stop_work_or_shutdown() {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    let path = std::env::temp_dir().join(format!("{}.log", world.vhost));
    assert!(Command::new("mkfifo").arg(&path).status().await.unwrap().success());

    // Keep the pipe open without reading from it, and fill its buffer.
    let reader = std::fs::OpenOptions::new().read(true).write(true).open(&path).unwrap();
    let mut writer = std::fs::OpenOptions::new()
        .write(true)
        .custom_flags(O_NONBLOCK)
        .open(&path)
        .unwrap();
    while writer.write(&[b' '; 4096]).is_ok() {}

    let mut command = world.command(&["run", "--only", "relay,worker", "--log-lines-max", "10"]);
    command
        .env("OVERDUE_LOG", "trace")
        .stderr(std::fs::OpenOptions::new().write(true).open(&path).unwrap())
        .stdout(Stdio::null());
    let mut process = command.spawn().unwrap();

    for _ in 0..3 {
        let order = world.create_order("tea", Duration::from_millis(100)).await;
        world.wait_for_status(&order.id, "closed").await;
    }

    let dropped = "select count(*) from processes where (counters->>'log_lines_dropped')::bigint > 0";
    eventually("dropped lines are counted", async || {
        world.query_i64(dropped).await == 1
    })
    .await;
    let doctor = world.run_cli(&["doctor"]).await;
    assert!(
        String::from_utf8_lossy(&doctor.stdout).contains("lines of its log"),
        "{doctor:?}"
    );

    let id = process.id().unwrap().to_string();
    let kill = Command::new("kill").args(["-TERM", &id]).status().await.unwrap();
    assert!(kill.success());
    let exit = tokio::time::timeout(Duration::from_mins(1), process.wait()).await;
    assert!(exit.expect("the process exits").unwrap().success());

    drop(reader);
    std::fs::remove_file(&path).unwrap();
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn requests_to_localhost_bypass_the_http_proxy() {
    let world = World::new().await;
    let mut verify = world.command(&["topology", "verify"]);

    // Nothing listens on the proxy's port.
    verify
        .env("OVERDUE_MANAGEMENT_URL", env("OVERDUE_MANAGEMENT_URL"))
        .env("HTTP_PROXY", "http://127.0.0.1:9")
        .env("http_proxy", "http://127.0.0.1:9");

    let output = verify.output().await.unwrap();
    assert!(
        String::from_utf8_lossy(&output.stdout).contains("is correct"),
        "{output:?}"
    );
    world.close().await;
}

/// Runs `overdue publish` with this standard input, and returns its standard error.
async fn publish_ids(world: &World, arguments: &[&str], input: &[u8]) -> String {
    let mut command = world.command(&[&["publish", "--after", "0s", "--bare"], arguments].concat());
    let mut process = command
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    process.stdin.take().unwrap().write_all(input).await.unwrap();

    let output = process.wait_with_output().await.unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8_lossy(&output.stderr).into_owned()
}

#[tokio::test(flavor = "multi_thread")]
async fn id_lists_may_be_utf_16_or_csv() {
    let world = World::new().await;
    let amqp = world.amqp_client().await;

    let utf_16 = "\u{feff}A-1\r\nA-2\r\n"
        .encode_utf16()
        .flat_map(u16::to_le_bytes)
        .collect::<Vec<u8>>();
    assert!(!publish_ids(&world, &[], &utf_16).await.contains("warning"));

    let csv_with_bom = b"\xef\xbb\xbftotal;order id\r\n5;\"A-3\"\r\n";
    publish_ids(&world, &["--column", "Order ID"], csv_with_bom).await;

    let mut published: Vec<Vec<u8>> = amqp
        .take("overdue.v1.due.payment", 3)
        .await
        .into_iter()
        .map(|message| message.body)
        .collect();
    published.sort();
    assert_eq!(published, [b"A-1", b"A-2", b"A-3"]);

    // A first line that looks like a header causes a warning.
    let stderr = publish_ids(&world, &[], b"order_id\nA-4\n").await;
    assert!(stderr.contains("--column NAME"), "{stderr}");
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_parked_message_can_be_requeued_once_its_id_field_is_configured() {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    let order = world.overdue_order("tea").await;
    let worker = world.start(&["run", "--only", "worker"]);

    // As Celery sends it, with `task_compression = 'gzip'`.
    let mut body = ZlibEncoder::new(Vec::new(), Compression::default());
    write!(body, "[[\"{}\"], {{}}, {{\"callbacks\": null}}]", order.id).unwrap();
    let body = body.finish().unwrap();
    let mut headers = FieldTable::default();
    headers.insert("compression".into(), AMQPValue::LongString("application/x-gzip".into()));
    let properties = BasicProperties::default()
        .with_content_encoding("utf-8".into())
        .with_headers(headers);

    let amqp = world.amqp_client().await;
    amqp.publish("overdue.lanes", "now.payment", &body, properties).await;

    let parked = "select count(*) from parked where state = 'held'";
    eventually("the message is parked", async || world.query_i64(parked).await == 1).await;
    let parked_body: Vec<u8> = sqlx::query_scalar("select body from parked")
        .fetch_one(&world.pool)
        .await
        .unwrap();
    assert_eq!(parked_body, body);

    worker.stop().await;
    let mut command = world.command(&["run", "--only", "worker"]);
    command.env("OVERDUE_ORDER_ID_FIELD", "/0/0");
    let worker = world.start_command(command);

    assert!(world.run_cli(&["parked", "requeue", "--all"]).await.status.success());
    world.wait_for_status(&order.id, "closed").await;

    worker.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn fatal_errors_are_logged_as_json_if_the_log_format_is_json() {
    let world = World::without_topology(&[]).await;

    for (arguments, (variable, value), exit_code) in [
        (&["run", "--pipelines", "many"][..], ("OVERDUE_LOG", "info"), 2),
        (&["run", "--wrong"], ("OVERDUE_LOG", "off"), 2),
        (&["run"], ("OVERDUE_SWEEP_EVERY", "soon"), 2),
        (&["run"], ("OVERDUE_AMQP_URL", "http://127.0.0.1"), 2),
        (&["run", "--only", "api"], ("OVERDUE_SHARDS", "1"), 2),
        // The virtual host has no queues.
        (&["run"], ("OVERDUE_LOG", "info"), 4),
        (&["topology", "declare", "--shards", "0"], ("OVERDUE_LOG", "info"), 2),
    ] {
        let mut command = world.command(arguments);
        let output = command
            .env("OVERDUE_LOG_FORMAT", "json")
            .env(variable, value)
            .output()
            .await
            .unwrap();

        let log = String::from_utf8(output.stderr).unwrap();
        assert_eq!(
            output.status.code(),
            Some(exit_code),
            "{arguments:?} {variable}={value}: {log}"
        );

        let lines: Vec<Value> = log
            .lines()
            .map(|line| serde_json::from_str(line).expect(line))
            .collect();
        let last = lines.last().unwrap();
        assert_eq!(last["level"], "ERROR", "{log}");
        assert!(last["timestamp"].is_string(), "{log}");
        assert!(!last["fields"]["message"].as_str().unwrap().is_empty(), "{log}");
    }

    let help = world
        .command(&["run", "--help"])
        .env("OVERDUE_LOG_FORMAT", "json")
        .output()
        .await
        .unwrap();
    assert!(help.status.success());
    assert!(help.stderr.is_empty());
    assert!(!help.stdout.is_empty());
    world.close().await;
}
