//! The Java example shop: conformance to `overdue shop verify`, recovery from outages, and throughput.

use std::num::NonZeroU64;
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use tests::{MySqlKind, MySqlServer, Process, SHOP_KEY, World, eventually, free_port, wait_for_zero};
use tokio::process::Command;

use crate::tools::{class_path, shop_classes};

/// The shop's service and its database.
pub(crate) struct Shop {
    mariadb: MySqlServer,
    port: u16,
    settings: Vec<(&'static str, String)>,
    process: Option<Process>,
}

impl Shop {
    async fn open(world: &World, settings: &[(&'static str, &str)]) -> Self {
        let mariadb = MySqlServer::start(world, MySqlKind::MariaDb, &[]).await;
        let settings = settings
            .iter()
            .map(|(name, value)| (*name, (*value).to_owned()))
            .collect();

        let mut shop = Self {
            mariadb,
            port: free_port(),
            settings,
            process: None,
        };
        shop.run(world).await;
        shop
    }

    /// Starts the service.
    async fn run(&mut self, world: &World) {
        let mut command = Command::new("java");
        let database = format!(
            "jdbc:mariadb://127.0.0.1:{}/shop?user=root&createDatabaseIfNotExist=true\
             &rewriteBatchedStatements=true&connectTimeout=2000&socketTimeout=10000",
            self.mariadb.port
        );
        command
            .args(["-Xmx256m", "-cp", &class_path(shop_classes().await), "Shop"])
            .env_remove("OVERDUE_AMQP_URL")
            .env("SHOP_DATABASE_URL", database)
            .env("SHOP_PORT", self.port.to_string())
            .env("SHOP_KEY_ID", SHOP_KEY.0)
            .env("SHOP_SECRET", SHOP_KEY.1)
            .envs(self.settings.iter().map(|(name, value)| (*name, value.as_str())));

        let process = world.start_command(command);
        process.wait_for_log("the shop listens").await;
        self.process = Some(process);
    }

    async fn kill(&mut self) {
        self.process.take().expect("the process runs").kill().await;
    }

    fn environment(&self) -> [(&'static str, String); 3] {
        [
            ("OVERDUE_SHOP_URL", format!("http://127.0.0.1:{}/overdue", self.port)),
            ("OVERDUE_SHOP_KEY_ID", SHOP_KEY.0.to_owned()),
            ("OVERDUE_SHOP_SECRET", SHOP_KEY.1.to_owned()),
        ]
    }

    /// Runs `overdue shop verify`, and returns the names of the checks that did not pass.
    async fn verify(&self, world: &World) -> Vec<String> {
        let mut command = world.command(&["shop", "verify", "--json"]);
        let output = command
            .envs(self.environment())
            .output()
            .await
            .expect("the program runs");

        let checks: Vec<Value> = serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{output:?}"));
        let failed: Vec<&Value> = checks.iter().filter(|check| check["verdict"] != "passed").collect();
        let expected_code = if failed.is_empty() { 0 } else { 1 };
        assert_eq!(output.status.code(), Some(expected_code), "{output:?}");
        assert!(checks.len() > 30, "{} checks", checks.len());

        failed
            .iter()
            .map(|check| check["name"].as_str().unwrap().to_owned())
            .collect()
    }

    async fn call(&self, path: &str, body: Value) -> Value {
        let url = format!("http://127.0.0.1:{}/shop/{path}", self.port);
        let response = tests::http::client()
            .post(url)
            .json(&body)
            .send()
            .await
            .expect("a response");

        let status = response.status();
        assert!(status.is_success(), "{path}: {status}");
        response.json().await.expect("JSON")
    }

    /// Creates unpaid orders. The shop publishes their timeouts only if a lane is given.
    async fn create_orders(&self, ids: &[String], payable_for_ms: u64, lane: Option<&str>) {
        let mut request = json!({ "ids": ids, "payable_for_ms": payable_for_ms });
        if let Some(lane) = lane {
            request["lane"] = json!(lane);
        }
        self.call("orders", request).await;
    }

    /// Waits until more than `before` orders are closed, which shows that Overdue is calling the shop.
    async fn wait_for_more_closes(&self, before: u64) {
        eventually("orders are being closed", async || {
            self.audit_report().await["closed"].as_u64().unwrap() > before
        })
        .await;
    }

    async fn audit_report(&self) -> Value {
        self.call("books", json!({})).await
    }
}

fn ids(prefix: &str, count: u64) -> Vec<String> {
    (0..count).map(|number| format!("{prefix}/{number}")).collect()
}

/// Publishes one timeout message for these orders directly to the due queue.
async fn publish_due(amqp: &tests::AmqpClient, order_ids: &[String]) {
    let body = json!({ "v": 1, "orders": order_ids }).to_string();
    amqp.publish(
        "overdue.due",
        "30m.payment",
        body.as_bytes(),
        lapin::BasicProperties::default(),
    )
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn shop_verify_passes_the_example_and_detects_each_injected_bug() {
    let world = World::without_topology(&[]).await;
    let mut shop = Shop::open(&world, &[("SHOP_PROBES", "1")]).await;
    assert_eq!(shop.verify(&world).await, Vec::<String>::new());

    // A shop with a small batch limit also passes.
    shop.kill().await;
    shop.settings.push(("SHOP_ITEMS_MAX", "100".to_owned()));
    shop.run(&world).await;
    assert_eq!(shop.verify(&world).await, Vec::<String>::new());

    let mut table = String::from("\nfault planted in the shop      found by\n");
    for (fault, check) in [
        ("no-signature", "unsigned"),
        ("stale", "stale"),
        ("replays", "replayed"),
        ("unsigned-answers", "answer_signed"),
        ("same-nonce", "answer_nonce"),
        ("silent", "unknown_order"),
        ("ignores-deadline", "old_deadline"),
        ("ignores-revision", "old_revision"),
        ("restores-twice", "close_again"),
        ("closes-paid", "pay_then_close"),
        ("pays-closed", "close_then_pay"),
        ("forgets-late", "late_stays_late"),
        ("takes-two-payments", "pay_twice"),
        ("keeps-revision", "revision"),
        ("keeps-every-key", "old_deadline"),
        ("payment-unseen", "payment_begun"),
        ("no-lock", "closes_at_once"),
        ("not-atomic", "close"),
        ("same-page", "overdue"),
    ] {
        shop.kill().await;
        shop.settings = vec![("SHOP_PROBES", "1".to_owned()), ("SHOP_FAULT", fault.to_owned())];
        shop.run(&world).await;

        let found = shop.verify(&world).await;
        assert!(found.iter().any(|name| name == check), "{fault}: {found:?}");
        table += &format!("{fault:30} {}\n", found.join(" "));
    }

    println!("{table}");
    world.close().await;
}

/// Orders keep falling due while the shop's service or database is killed, or its responses are slow or time out.
#[tokio::test(flavor = "multi_thread")]
async fn no_order_is_lost_during_shop_outages() {
    let world = World::with_timeouts(&["2s"]).await;
    let mut shop = Shop::open(&world, &[("OVERDUE_AMQP_URL", &world.amqp_url)]).await;
    let mut command = world.command(&[
        "run",
        "--only",
        "relay,worker,sweep",
        "--sweep-every",
        "1s",
        "--sweep-grace",
        "5s",
    ]);
    command.envs(shop.environment()).env("OVERDUE_SHOP_CALL_TIMEOUT", "1s");
    let overdue = world.start_command(command);
    overdue.wait_for_log("consuming").await;

    let outage = Duration::from_secs(tests::option("OVERDUE_EXAMPLES_OUTAGE_S").unwrap_or(4));
    let orders_per_fault = tests::option("OVERDUE_EXAMPLES_ORDERS").map_or(4_000, NonZeroU64::get) / 5;
    let faults = ["nothing", "killed service", "killed database", "slow", "late"];
    for fault in faults {
        let order_ids = ids(fault, orders_per_fault);
        let closed_before = shop.audit_report().await["closed"].as_u64().unwrap();
        let (first_half, second_half) = order_ids.split_at(order_ids.len() / 2);
        shop.create_orders(first_half, 2_000, Some("2s")).await;
        // A quarter of the orders get no message, so the sweep must find them.
        let (published, lost) = second_half.split_at(order_ids.len() / 4);
        shop.create_orders(published, 3_000, Some("2s")).await;
        shop.create_orders(lost, 1_000, None).await;

        match fault {
            "killed service" => {
                shop.wait_for_more_closes(closed_before).await;
                shop.kill().await;
                tokio::time::sleep(outage).await;
                shop.run(&world).await;
            }
            "killed database" => {
                shop.wait_for_more_closes(closed_before).await;
                shop.mariadb.kill().await;
                tokio::time::sleep(outage).await;
                shop.mariadb.run(&world).await;
            }
            "slow" => {
                shop.call("delay", json!({ "ms": 300 })).await;
            }
            "late" => {
                // Longer than the call timeout: the shop executes each call, but Overdue gets no response.
                shop.call("delay", json!({ "ms": 1_500 })).await;
                tokio::time::sleep(outage).await;
                shop.call("delay", json!({ "ms": 0 })).await;
            }
            _ => {}
        }
    }

    shop.call("delay", json!({ "ms": 0 })).await;
    let pending = "orders are pending at the shop";
    wait_for_zero(pending, async || shop.audit_report().await["pending"].as_u64().unwrap()).await;
    eventually("the shop has received each close event", async || {
        let audit_report = shop.audit_report().await;
        audit_report["announced"] == audit_report["closed"]
    })
    .await;

    let audit_report = shop.audit_report().await;
    println!("\nthe shop's books after {faults:?}: {audit_report}");
    assert_eq!(
        audit_report["closed"].as_u64().unwrap(),
        orders_per_fault * 5,
        "{audit_report}"
    );
    for counter in ["announced_wrongly", "stock_off", "keys_off"] {
        assert_eq!(audit_report[counter], 0, "{counter}: {audit_report}");
    }

    drop(overdue);
    world.execute("delete from outbox").await;
    world.assert_audit_clean().await;
    assert_eq!(world.query_i64("select count(*) from parked").await, 0);
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn locked_order_does_not_block_other_orders() {
    let world = World::with_timeouts(&["2s"]).await;
    let shop = Shop::open(&world, &[]).await;
    let order_ids = ids("held", 40);
    shop.create_orders(&order_ids, 0, None).await;
    let lock = shop
        .mariadb
        .lock_rows("shop", "select id from orders where id = 'held/7' for update")
        .await;

    let amqp = world.amqp_client().await;
    publish_due(&amqp, &order_ids).await;
    let mut command = world.command(&["run", "--only", "worker"]);
    command.envs(shop.environment());
    let overdue = world.start_command(command);

    let pending = async || shop.audit_report().await["pending"].as_u64().unwrap();
    eventually("all others are closed", async || pending().await == 1).await;

    drop(lock);
    eventually("the unlocked order is closed", async || pending().await == 0).await;

    drop(overdue);
    world.close().await;
}

/// Prints the throughput. Asserts only that all orders close.
#[tokio::test(flavor = "multi_thread")]
async fn backlog_closes_when_shop_calls_take_20_ms() {
    let world = World::with_timeouts(&["2s"]).await;
    let shop = Shop::open(&world, &[("SHOP_DELAY_MS", "20")]).await;
    let count = tests::option("OVERDUE_EXAMPLES_ORDERS").map_or(2_000, NonZeroU64::get);
    let order_ids = ids("rate", count);
    for part in order_ids.chunks(500) {
        shop.create_orders(part, 0, None).await;
    }

    let amqp = world.amqp_client().await;
    for part in order_ids.chunks(250) {
        publish_due(&amqp, part).await;
    }

    let mut command = world.command(&["run", "--only", "worker"]);
    command.envs(shop.environment());
    let start = Instant::now();
    let overdue = world.start_command(command);

    // Count in Overdue's database, because polling the shop's audit would slow the shop down.
    let closed = "select count(*) from orders where status = 'closed'";
    let left = async || count - u64::try_from(world.query_i64(closed).await).unwrap();
    wait_for_zero("orders are not on record as closed", left).await;

    let elapsed = start.elapsed();
    let rate = count as f64 / elapsed.as_secs_f64();
    println!(
        "\n{count} orders of the Java shop, 20 ms per call, at most 8 concurrent calls: \
         {:.1} s including startup, {rate:.0} orders per second",
        elapsed.as_secs_f64()
    );

    drop(overdue);
    world.close().await;
}
