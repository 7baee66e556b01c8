//! The hooks in `examples/shops/php` and `examples/shops/spring`, with a database user for Overdue that can only read.

use gateway_sim::{Simulator, State};
use serde_json::{Value, json};
use sqlx::{AssertSqlSafe, Row as _};
use tempfile::NamedTempFile;
use tests::{
    ENDPOINT_KEY, HOOK_KEY, MySqlKind, MySqlServer, Process, World, eventually, free_port, read, repository, simulator,
};
use time::OffsetDateTime;
use tokio::process::Command;
use webhook::{Key, Signer};

use crate::support::process::{wait_for_rows, wait_for_search};
use crate::support::spring;

const SHOP_FILE: &str = "examples/shops/php/shop.toml";

#[tokio::test(flavor = "multi_thread")]
async fn the_php_hook_passes_the_checks_closes_an_order_and_records_a_missed_payment() {
    assert_settles_orders(Language::Php).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_spring_hook_passes_the_checks_closes_an_order_and_records_a_missed_payment() {
    assert_settles_orders(Language::Spring).await;
}

async fn assert_settles_orders(language: Language) {
    let world = World::new().await;
    let shop = SampleShop::open(&world, language).await;
    let file = shop.file.path().to_str().unwrap();
    for order in 1..=3 {
        shop.place_order(order).await;
    }

    shop.assert_succeeds(&world, &["shop", "check", file]).await;
    assert_eq!(shop.state().await, "new,new,new; stock 94");

    let test_hook = ["shop", "test-hook", file, "1", "2", "3", "--grace", "100ms"];
    shop.assert_succeeds(&world, &test_hook).await;
    assert_eq!(shop.state().await, "cancelled,cancelled,paid; stock 98");

    shop.execute("delete from orders").await;
    world.skip_head_start().await;
    let process = world.start_command(shop.command(&world, &["run", "--shop-file", file]));
    wait_for_search(&world).await;
    shop.place_order(4).await;
    shop.stripe.ledger().open("pi_5", 3200, "USD");
    assert!(shop.stripe.ledger().pay("pi_5"));
    shop.insert_order(5).await;

    wait_for_rows(&world, 1, "orders where id = '4' and status = 'closed'").await;
    wait_for_rows(&world, 1, "orders where id = '5' and status = 'paid'").await;
    assert_eq!(shop.state().await, "cancelled,paid; stock 96");
    assert_eq!(
        shop.value("select transaction_id from orders where id = 5").await,
        "pi_5"
    );
    assert_eq!(shop.stripe.ledger().trade("pi_4").unwrap().state, State::Closed);

    process.stop().await;
    world.close().await;
}

/// The recipe `docs/guides/sharded-tables.md`, whose own commands use PostgreSQL.
#[tokio::test(flavor = "multi_thread")]
async fn orders_behind_a_union_view_close_unless_their_ids_collide() {
    let world = World::new().await;
    let shop = SampleShop::open(&world, Language::Php).await;
    shop.execute(
        "create table other_orders like orders;
         insert into other_orders (id, status, total) values (2, 'paid', 16);
         create view all_orders as select * from orders union all select * from other_orders",
    )
    .await;

    let file = shop.file.path().to_str().unwrap();
    let text = std::fs::read_to_string(file).unwrap();
    std::fs::write(file, text.replace(r#"table = "orders""#, r#"table = "all_orders""#)).unwrap();
    let process = world.start_command(shop.command(&world, &["run", "--shop-file", file]));
    wait_for_search(&world).await;
    shop.place_order(1).await;
    shop.place_order(2).await;

    wait_for_rows(&world, 1, "orders where id = '1' and status = 'closed'").await;
    wait_for_rows(&world, 1, "parked where detail like '%two rows with this ID'").await;
    assert_eq!(shop.state().await, "cancelled,new; stock 98");
    assert_ne!(shop.stripe.ledger().trade("pi_2").unwrap().state, State::Closed);

    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_close_that_fails_or_races_with_a_payment_changes_nothing() {
    for language in [Language::Php, Language::Spring] {
        assert_close_is_atomic(language).await;
    }
}

async fn assert_close_is_atomic(language: Language) {
    let world = World::without_broker().await;
    let shop = SampleShop::open(&world, language).await;
    let close = json!({ "action": "close", "order_id": "1", "trades": [{ "trade_no": "pi_1" }] });
    assert_eq!(shop.hook.post(&close, HOOK_KEY, 0).await, 200, "an unknown order");

    shop.place_order(1).await;
    let outdated = json!({ "action": "close", "order_id": "1", "trades": [{ "trade_no": "pi_0" }] });
    let response = shop.hook.send(&outdated, HOOK_KEY, 0).await;
    assert_eq!(response.text().await.unwrap(), r#"{"outcome":"later"}"#);

    shop.execute("alter table skus add constraint frozen check (stock = 98)")
        .await;
    assert_eq!(shop.hook.post(&close, HOOK_KEY, 0).await, 500);
    assert_eq!(shop.state().await, "new; stock 98");

    shop.execute("alter table skus drop constraint frozen").await;
    let mut callback = shop
        .database
        .lock_rows("shop", "select id from orders for update")
        .await;
    let pay = async {
        let waiters = "show global status like 'Innodb_row_lock_current_waits'";
        eventually("the hook waits", async || shop.value(waiters).await != "0").await;

        let update = sqlx::raw_sql("update orders set status = 'paid'; commit");
        update.execute(&mut callback).await.unwrap();
    };
    let (status, ()) = tokio::join!(shop.hook.post(&close, HOOK_KEY, 0), pay);

    assert_eq!(status, 200);
    assert_eq!(shop.state().await, "paid; stock 98");

    world.close().await;
}

#[tokio::test]
async fn a_request_needs_the_key_and_a_current_timestamp() {
    let _ = network::tls::provider().install_default();
    let ping = json!({ "action": "ping" });

    for language in [Language::Php, Language::Spring] {
        let hook = HookServer::start(language, HOOK_KEY, 0).await;
        assert_eq!(hook.post(&ping, HOOK_KEY, 0).await, 200);
        assert_eq!(hook.post(&ping, ENDPOINT_KEY, 0).await, 401);
        assert_eq!(hook.post(&ping, HOOK_KEY, 600).await, 401);
        assert_eq!(hook.post(&ping, HOOK_KEY, -600).await, 401);
    }

    let without_key = HookServer::start(Language::Php, "", 0).await;
    assert_eq!(without_key.post(&ping, HOOK_KEY, 0).await, 500);

    let mut without_key = spring::command(free_port(), 0).await;
    without_key.env("OVERDUE_SHOP_HOOK_KEY", "");
    Process::spawn(without_key, "hook")
        .wait_for_log("set OVERDUE_SHOP_HOOK_KEY")
        .await;
}

/// Spring Framework runs the publisher, and `tests/shops/spring/RabbitTemplate.java` stands in for Spring AMQP.
#[tokio::test(flavor = "multi_thread")]
async fn the_spring_publisher_sends_only_committed_orders() {
    let world = World::new().await;
    let shop = SampleShop::open(&world, Language::Spring).await;

    let mut command = spring::command(free_port(), shop.database.port).await;
    command
        .args(["41", "42"])
        .env("OVERDUE_SHOP_HOOK_KEY", HOOK_KEY)
        .env("OVERDUE_AMQP_URL", &world.amqp_url);
    Process::spawn(command, "checkout").wait_for_log(spring::READY).await;

    let published = world.amqp_client().await.take("overdue.v2.foreign.30m", 1).await;
    assert_eq!(published[0].body, b"42");
    world.close().await;
}

/// The sample shop, with 100 units of one product.
struct SampleShop {
    database: MySqlServer,
    hook: HookServer,
    stripe: Simulator,
    file: NamedTempFile,
}

impl SampleShop {
    async fn open(world: &World, language: Language) -> Self {
        let database = MySqlServer::start(world, MySqlKind::selected(), &[]).await;
        let tables = read("examples/shops/php/tables.sql");
        let setup = sqlx::raw_sql(AssertSqlSafe(format!(
            "create database shop; use shop; {tables}
             insert into skus values (1, 100);
             create user overdue identified by 'PASSWORD';
             grant select on shop.* to overdue"
        )));
        setup.execute(&mut database.connect("mysql").await).await.unwrap();

        let port = database.port;
        let hook = HookServer::start(language, HOOK_KEY, port).await;

        let file = NamedTempFile::new().unwrap();
        let text = read(SHOP_FILE)
            .replace("http://127.0.0.1:8000/hook.php", &hook.url)
            .replace("127.0.0.1/shop", &format!("127.0.0.1:{port}/shop"))
            .replace("minutes = 30", "minutes = 0.05");
        std::fs::write(&file, text).unwrap();

        Self {
            database,
            hook,
            stripe: simulator().await,
            file,
        }
    }

    /// Orders two units, and starts their payment.
    async fn place_order(&self, id: u32) {
        self.stripe.ledger().open(&format!("pi_{id}"), 3200, "USD");
        self.insert_order(id).await;
    }

    async fn insert_order(&self, id: u32) {
        let statements = format!(
            "update skus set stock = stock - 2;
             insert into order_lines values ({id}, 1, 2);
             insert into orders (id, total, stripe_id) values ({id}, 32, 'pi_{id}')"
        );
        self.execute(&statements).await;
    }

    async fn assert_succeeds(&self, world: &World, arguments: &[&str]) {
        let output = self.command(world, arguments).output().await.unwrap();
        assert!(output.status.success(), "{output:?}");
    }

    /// Returns an `overdue` command with two keys, as during a rotation. The shop has only the second.
    fn command(&self, world: &World, arguments: &[&str]) -> Command {
        let mut command = world.command(arguments);
        command
            .env("OVERDUE_SHOP_HOOK_KEY", format!("{ENDPOINT_KEY} {HOOK_KEY}"))
            .env("OVERDUE_SHOP_CALL_TIMEOUT", "20s")
            .envs(self.stripe.stripe_settings());
        command
    }

    /// Returns the statuses of all orders, and the stock.
    async fn state(&self) -> String {
        let statuses = self.value("select group_concat(status order by id) from orders").await;
        let stock = self.value("select stock from skus").await;
        format!("{statuses}; stock {stock}")
    }

    /// Returns the last column of the only row.
    async fn value(&self, query: &'static str) -> String {
        let mut connection = self.database.connect("shop").await;
        let row = sqlx::raw_sql(query).fetch_one(&mut connection).await.unwrap();
        row.get_unchecked(row.len() - 1)
    }

    async fn execute(&self, statements: &str) {
        let mut connection = self.database.connect("shop").await;
        let statements = sqlx::raw_sql(AssertSqlSafe(statements.to_owned()));
        statements.execute(&mut connection).await.unwrap();
    }
}

#[derive(Clone, Copy)]
enum Language {
    Php,
    Spring,
}

/// Web server that runs a hook.
struct HookServer {
    process: Process,
    url: String,
}

impl HookServer {
    /// Starts a hook for the shop in the MariaDB at this port.
    async fn start(language: Language, key: &str, database_port: u16) -> Self {
        let port = free_port();
        let (mut command, path, ready) = match language {
            Language::Php => (php(port, database_port), "hook.php", "started"),
            Language::Spring => (spring::command(port, database_port).await, "overdue", spring::READY),
        };
        command.env("OVERDUE_SHOP_HOOK_KEY", key).process_group(0);

        let process = Process::spawn(command, "hook");
        process.wait_for_log(ready).await;
        let url = format!("http://127.0.0.1:{port}/{path}");
        Self { process, url }
    }

    /// Sends a request with a signature of this age, and returns the status.
    async fn post(&self, body: &Value, key: &str, age_s: i64) -> u16 {
        self.send(body, key, age_s).await.status().as_u16()
    }

    async fn send(&self, body: &Value, key: &str, age_s: i64) -> reqwest::Response {
        let body = body.to_string();
        let timestamp = OffsetDateTime::now_utc().unix_timestamp() - age_s;
        let signer = Signer::new(vec![Key::parse(&key.into()).unwrap()]);

        let request = tests::http::client()
            .post(&self.url)
            .header("webhook-id", "msg_1")
            .header("webhook-timestamp", timestamp)
            .header(
                "webhook-signature",
                signer.signature("msg_1", timestamp, body.as_bytes()),
            )
            .body(body);
        request.send().await.unwrap()
    }
}

impl Drop for HookServer {
    /// Kills the whole process group, because PHP's workers would outlive their parent.
    fn drop(&mut self) {
        let group = format!("-{}", self.process.id());
        let _ = std::process::Command::new("kill")
            .args(["-s", "KILL", "--", &group])
            .status();
    }
}

/// Returns the command for PHP's built-in server, with several workers.
fn php(port: u16, database_port: u16) -> Command {
    let dsn = format!("mysql:host=127.0.0.1;port={database_port};dbname=shop;user=root");

    let mut command = Command::new("php");
    command
        .args(["-d", "display_errors=1", "-S", &format!("127.0.0.1:{port}")])
        .current_dir(repository("examples/shops/php"))
        .env("PHP_CLI_SERVER_WORKERS", "4")
        .env("SHOP_DSN", dsn);
    command
}
