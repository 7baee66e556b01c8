//! The shop in Java: proved by `overdue shop verify`, found out where it breaks a rule, and in business while its parts are killed.

use std::time::{Duration, Instant};

use serde_json::{Value, json};
use tests::{MySqlKind, MySqlServer, Process, SHOP_KEY, World, eventually, free_port, until_none_is_left};
use tokio::process::Command;

use crate::number;
use crate::tools::{class_path, shop_classes};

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
            "jdbc:mariadb://127.0.0.1:{}/shop?user=root&createDatabaseIfNotExist=true&rewriteBatchedStatements=true&connectTimeout=2000&socketTimeout=10000",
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
        process.says("the shop listens").await;
        self.process = Some(process);
    }

    async fn kill(&mut self) {
        self.process.take().expect("it runs").kill().await;
    }

    fn environment(&self) -> [(&'static str, String); 3] {
        [
            ("OVERDUE_SHOP_URL", format!("http://127.0.0.1:{}/overdue", self.port)),
            ("OVERDUE_SHOP_KEY_ID", SHOP_KEY.0.to_owned()),
            ("OVERDUE_SHOP_SECRET", SHOP_KEY.1.to_owned()),
        ]
    }

    /// The names of the checks that have not passed.
    async fn verify(&self, world: &World) -> Vec<String> {
        let mut command = world.command(&["shop", "verify", "--json"]);
        let output = command
            .envs(self.environment())
            .output()
            .await
            .expect("the program runs");
        let checks: Vec<Value> = serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{output:?}"));
        let bad: Vec<&Value> = checks.iter().filter(|check| check["verdict"] != "passed").collect();
        assert_eq!(output.status.code(), Some(i32::from(!bad.is_empty())), "{output:?}");
        assert!(checks.len() > 30, "{} checks", checks.len());
        bad.iter()
            .map(|check| check["name"].as_str().unwrap().to_owned())
            .collect()
    }

    async fn call(&self, path: &str, body: Value) -> Value {
        let url = format!("http://127.0.0.1:{}/shop/{path}", self.port);
        let answer = reqwest::Client::new()
            .post(url)
            .json(&body)
            .send()
            .await
            .expect("the shop answers");
        let status = answer.status();
        assert!(status.is_success(), "{path}: {status}");
        answer.json().await.expect("JSON")
    }

    /// Customers order, and do not pay.
    async fn orders(&self, ids: &[String], payable_for_ms: u64, lane: Option<&str>) {
        let mut wanted = json!({ "ids": ids, "payable_for_ms": payable_for_ms });
        if let Some(lane) = lane {
            wanted["lane"] = json!(lane);
        }
        self.call("orders", wanted).await;
    }

    /// Until more orders are closed than before: its calls are under way.
    async fn is_closing(&self, before: u64) {
        eventually("orders are being closed", async || {
            self.books().await["closed"].as_u64().unwrap() > before
        })
        .await;
    }

    async fn books(&self) -> Value {
        self.call("books", json!({})).await
    }
}

fn ids(prefix: &str, count: u64) -> Vec<String> {
    (0..count).map(|number| format!("{prefix}/{number}")).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_shop_is_proved_and_each_fault_is_found() {
    let world = World::bare(&[]).await;
    let mut shop = Shop::open(&world, &[("SHOP_PROBES", "1")]).await;
    assert_eq!(shop.verify(&world).await, Vec::<String>::new());
    // One that takes few items at a time.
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

/// Orders of the shop are due all the time, while its service is killed, its database is killed, and both are slow or answer too late.
#[tokio::test(flavor = "multi_thread")]
async fn nothing_is_lost_whatever_of_the_shop_is_killed() {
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
    overdue.says("consuming").await;
    let outage = Duration::from_secs(number("OVERDUE_EXAMPLES_OUTAGE_S", 4));
    let each = number("OVERDUE_EXAMPLES_ORDERS", 4_000) / 5;
    let faults = ["nothing", "killed service", "killed database", "slow", "late"];
    for fault in faults {
        let (all, closed_before) = (ids(fault, each), shop.books().await["closed"].as_u64().unwrap());
        shop.orders(&all[..all.len() / 2], 2_000, Some("2s")).await;
        // Half of the rest was never published: the sweep finds it.
        let (published, lost) = all[all.len() / 2..].split_at(all.len() / 4);
        shop.orders(published, 3_000, Some("2s")).await;
        shop.orders(lost, 1_000, None).await;
        match fault {
            "killed service" => {
                shop.is_closing(closed_before).await;
                shop.kill().await;
                tokio::time::sleep(outage).await;
                shop.run(&world).await;
            }
            "killed database" => {
                shop.is_closing(closed_before).await;
                shop.mariadb.kill().await;
                tokio::time::sleep(outage).await;
                shop.mariadb.run(&world).await;
            }
            "slow" => drop(shop.call("delay", json!({ "ms": 300 })).await),
            "late" => {
                // Later than Overdue waits: what it asked for is done, and it does not hear of that.
                shop.call("delay", json!({ "ms": 1_500 })).await;
                tokio::time::sleep(outage).await;
                shop.call("delay", json!({ "ms": 0 })).await;
            }
            _ => {}
        }
    }
    shop.call("delay", json!({ "ms": 0 })).await;
    let pending = "orders are pending at the shop";
    until_none_is_left(pending, async || shop.books().await["pending"].as_u64().unwrap()).await;
    eventually("the shop has heard of each close", async || {
        let books = shop.books().await;
        books["announced"] == books["closed"]
    })
    .await;
    let books = shop.books().await;
    println!("\nthe shop's books after {faults:?}: {books}");
    assert_eq!(books["closed"].as_u64().unwrap(), each * 5, "{books}");
    for off in ["announced_wrongly", "stock_off", "keys_off"] {
        assert_eq!(books[off], 0, "{off}: {books}");
    }
    drop(overdue);
    world.execute("delete from outbox").await;
    world.audit().await;
    assert_eq!(world.number("select count(*) from parked").await, 0);
    world.close().await;
}

/// Somebody at the shop has an order open, and locked, for as long as it takes.
#[tokio::test(flavor = "multi_thread")]
async fn an_order_that_another_transaction_holds_keeps_no_other_open() {
    let world = World::with_timeouts(&["2s"]).await;
    let shop = Shop::open(&world, &[]).await;
    let all = ids("held", 40);
    shop.orders(&all, 0, None).await;
    let holder = shop
        .mariadb
        .hold("shop", "select id from orders where id = 'held/7' for update")
        .await;
    let body = json!({ "v": 1, "orders": all }).to_string();
    let foreign = world.foreign().await;
    foreign
        .publish(
            "overdue.due",
            "30m.payment",
            body.as_bytes(),
            lapin::BasicProperties::default(),
        )
        .await;
    let mut command = world.command(&["run", "--only", "worker"]);
    command.envs(shop.environment());
    let overdue = world.start_command(command);
    let pending = async || shop.books().await["pending"].as_u64().unwrap();
    eventually("all others are closed", async || pending().await == 1).await;
    drop(holder);
    eventually("and so is the one that was held", async || pending().await == 0).await;
    drop(overdue);
    world.close().await;
}

/// What a service with calls of 20 ms allows. Reported, and asserted by nobody.
#[tokio::test(flavor = "multi_thread")]
async fn orders_close_beside_each_other_where_calls_take_20_ms() {
    let world = World::with_timeouts(&["2s"]).await;
    let shop = Shop::open(&world, &[("SHOP_DELAY_MS", "20")]).await;
    let count = number("OVERDUE_EXAMPLES_ORDERS", 2_000);
    let all = ids("rate", count);
    for part in all.chunks(500) {
        shop.orders(part, 0, None).await;
    }
    let foreign = world.foreign().await;
    for part in all.chunks(250) {
        let body = json!({ "v": 1, "orders": part }).to_string();
        foreign
            .publish(
                "overdue.due",
                "30m.payment",
                body.as_bytes(),
                lapin::BasicProperties::default(),
            )
            .await;
    }
    let mut command = world.command(&["run", "--only", "worker"]);
    command.envs(shop.environment());
    let begun = Instant::now();
    let overdue = world.start_command(command);
    // Counted here: the shop's own audit would take as much of its database's time.
    let closed = "select count(*) from orders where status = 'closed'";
    let left = async || count - u64::try_from(world.number(closed).await).unwrap();
    until_none_is_left("orders are not on record as closed", left).await;
    let took = begun.elapsed();
    let rate = count as f64 / took.as_secs_f64();
    println!(
        "\n{count} orders of the shop in Java, calls of 20 ms, 8 at a time at most: {:.1} s with the start, {rate:.0} orders a second",
        took.as_secs_f64()
    );
    drop(overdue);
    world.close().await;
}
