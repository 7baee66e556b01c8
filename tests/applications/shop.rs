//! A running test shop. Its program has three commands:
//!
//! - `install` creates the tables and the catalogue
//! - `serve` has the webhook `/overdue`, the hook `/overdue-hook`, and `POST /test/ACTION` with its argument as body:
//!   `place` (kind of order), `pay` and `cancel` (ID), `load-hook` (key), and `finish-jobs`
//! - `migrate` changes the table of orders with the application's migration tool

use gateway_sim::Simulator;
use sqlx::PgConnection;
use tests::{ENDPOINT_KEY, Process, World, eventually, eventually_within, free_port};
use tokio::net::TcpStream;
use tokio::process::Command;

use crate::application::Application;
use crate::command::{TIME_LIMIT, run_ok};
use crate::database::Database;
use crate::snapshot::Snapshot;

/// Key of the hook, which differs from that of the webhook.
pub(crate) const HOOK_KEY: &str = "whsec_a2V5IG9mIHRoZSB0ZXN0IHNob3BzJyBob29r";

/// Shop with its own process and database.
pub(crate) struct Shop {
    pub(crate) application: &'static Application,
    pub(crate) database: Database,
    /// Client without a pool, because the shop could close an idle connection just as it is reused.
    client: reqwest::Client,
    port: u16,
    process: Process,
}

/// Use of the files in `examples/shops` by a shop.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Setup {
    /// Customers pay by bank transfer, as the file with SQL expects.
    Sql,
    /// The same, but the shop lacks the code that locks orders.
    SqlWithoutLock,
    /// Customers pay at Stripe, as the file with hooks expects.
    Hooks,
}

impl Shop {
    /// Starts a shop that has products but no orders.
    pub(crate) async fn open(world: &World, application: &'static Application) -> Self {
        Self::open_with(world, application, Setup::Sql).await
    }

    pub(crate) async fn open_with(world: &World, application: &'static Application, setup: Setup) -> Self {
        let install = async || {
            let database = Database::empty(world).await;
            run_ok(command(application, "install", &database, free_port())).await;
            database
        };
        let template = application.template.get_or_init(install).await;
        let database = template.copy().await;

        let payment_method = if setup == Setup::Hooks {
            "stripe"
        } else {
            "bank-transfer"
        };
        let port = free_port();
        let mut command = command(application, "serve", &database, port);
        command.env("SHOP_LOCKS_ORDERS", (setup != Setup::SqlWithoutLock).to_string());
        command.env("SHOP_PAYMENT_METHOD", payment_method);
        let mut process = Process::spawn(command, application.name);

        let listens = async || {
            assert!(!process.has_exited(), "the shop has exited");
            TcpStream::connect(("127.0.0.1", port)).await.is_ok()
        };
        eventually_within(TIME_LIMIT, "the shop listens", listens).await;

        let client = tests::http::builder().no_proxy().pool_max_idle_per_host(0);
        Self {
            application,
            database,
            client: client.timeout(TIME_LIMIT).build().unwrap(),
            port,
            process,
        }
    }

    /// Runs `changes`, and then restores the database. That is much faster than starting a second shop.
    pub(crate) async fn undo_after<T>(&self, changes: impl Future<Output = T>) -> T {
        self.finish_jobs().await;
        let copy = self.database.copy().await;

        let result = changes.await;

        self.finish_jobs().await;
        self.database.replace_with(copy).await;
        result
    }

    pub(crate) async fn snapshot(&self) -> Snapshot {
        self.finish_jobs().await;
        Snapshot::take(&self.database).await
    }

    pub(crate) async fn finish_jobs(&self) {
        self.call("finish-jobs", "").await;
    }

    /// Places an order, and returns its ID.
    pub(crate) async fn place(&self, kind: &str) -> String {
        self.call("place", kind).await
    }

    pub(crate) async fn place_each(&self, kinds: &[&str]) -> Vec<String> {
        let mut ids = Vec::new();
        for kind in kinds {
            ids.push(self.place(kind).await);
        }
        ids
    }

    /// Places an order, opens its trade at the gateway, and returns its ID.
    pub(crate) async fn place_at(&self, gateway: &Simulator, kind: &str) -> String {
        let Application {
            orders_table,
            amount_minor,
            currency,
            ..
        } = self.application;
        let id = self.place(kind).await;

        let query = format!("select ({amount_minor})::bigint::text from {orders_table} where id = {id}");
        let amount = self.database.query_strings(&query).await[0].parse().unwrap();
        gateway.ledger().open(&trade_no(&id), amount, currency);
        id
    }

    /// Places an order that is paid at the gateway, but whose notification does not reach the shop.
    pub(crate) async fn place_with_missed_payment(&self, gateway: &Simulator) -> String {
        let id = self.place_at(gateway, "plain").await;
        assert!(gateway.ledger().pay(&trade_no(&id)));
        id
    }

    /// Locks an order until the returned session is dropped.
    pub(crate) async fn lock(&self, id: &str) -> PgConnection {
        let table = self.application.orders_table;
        let lock = format!("begin; select from {table} where id = {id} for update");
        self.database.execute(&lock).await
    }

    /// Records a payment. Returns false if the shop rejects it.
    pub(crate) async fn pay(&self, id: &str) -> bool {
        match self.call("pay", id).await.as_str() {
            "paid" => true,
            "rejected" => false,
            other => panic!("payment of order {id}: {other}"),
        }
    }

    pub(crate) async fn cancel_each(&self, ids: &[String]) {
        for id in ids {
            assert_eq!(self.call("cancel", id).await, "Cancelled");
        }
    }

    async fn call(&self, action: &str, argument: &str) -> String {
        let request = self.post(&format!("test/{action}")).body(argument.to_owned());
        let response = request.send().await.unwrap();
        let status = response.status();
        let text = response.text().await.unwrap();

        assert!(status.is_success(), "{action} {argument}: {status} {text}");
        text
    }

    pub(crate) fn post(&self, path: &str) -> reqwest::RequestBuilder {
        self.client.post(self.url(path))
    }

    pub(crate) fn url(&self, path: &str) -> String {
        format!("http://127.0.0.1:{}/{path}", self.port)
    }

    pub(crate) async fn migrate(&self) {
        run_ok(command(self.application, "migrate", &self.database, self.port)).await;
    }

    pub(crate) async fn is_cancelled(&self, id: &str) -> bool {
        let cancelled_ids = self.database.query_strings(self.application.cancelled_orders).await;
        cancelled_ids.iter().any(|cancelled| cancelled == id)
    }

    pub(crate) async fn wait_until_cancelled(&self, id: &str) {
        eventually(&format!("order {id} is cancelled"), async || {
            self.is_cancelled(id).await
        })
        .await;
    }

    /// Waits until the shop presents the product of `last-piece` as sold out.
    pub(crate) async fn wait_until_sold_out(&self) {
        eventually("the last piece is sold out", async || self.is_sold_out().await).await;
    }

    pub(crate) async fn wait_until_back_on_sale(&self) {
        eventually("the last piece is back on sale", async || !self.is_sold_out().await).await;
    }

    async fn is_sold_out(&self) -> bool {
        !self.database.query_strings(self.application.sold_out).await.is_empty()
    }

    /// Checks the stock of a shop that has only `plain` orders.
    pub(crate) async fn assert_stock_matches_orders(&self) {
        let wrong = self.database.query_strings(self.application.wrong_stock).await;
        assert!(wrong.is_empty(), "{wrong:#?}");
    }

    pub(crate) async fn close(self) {
        self.process.kill().await;
        self.database.delete().await;
    }
}

/// Returns the ID of the PaymentIntent that a test shop stores for an order.
pub(crate) fn trade_no(order_id: &str) -> String {
    format!("pi_{order_id}")
}

fn command(application: &Application, name: &str, database: &Database, port: u16) -> Command {
    let mut command = (application.program)();
    command.arg(name);
    command.env("SHOP_DATABASE_URL", database.url.as_str());
    command.env("SHOP_PORT", port.to_string());
    command.env("ORDER_WEBHOOK_KEY", ENDPOINT_KEY);
    command.env("OVERDUE_SHOP_HOOK_KEY", HOOK_KEY);
    command
}
