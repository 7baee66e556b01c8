//! A running test shop. Its program has three commands:
//!
//! - `install` creates the tables and the catalogue
//! - `serve` accepts `POST /test/place/KIND`, `/test/pay/ID` and `/test/cancel/ID`, and webhooks at `/overdue`
//! - `migrate` changes the table of orders with the application's migration tool

use tests::{ENDPOINT_KEY, Process, World, eventually, eventually_within, free_port};
use tokio::net::TcpStream;
use tokio::process::Command;

use crate::application::Application;
use crate::command::{TIME_LIMIT, run_ok};
use crate::database::Database;

/// Shop with its own process and database.
pub(crate) struct Shop {
    pub(crate) application: &'static Application,
    pub(crate) database: Database,
    port: u16,
    process: Process,
}

/// Whether the shop runs with the order-locking code from `examples/shops`.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum OrderLock {
    Installed,
    Missing,
}

impl Shop {
    /// Starts a shop that has products but no orders.
    pub(crate) async fn open(world: &World, application: &'static Application) -> Self {
        Self::open_with(world, application, OrderLock::Installed).await
    }

    pub(crate) async fn open_with(world: &World, application: &'static Application, lock: OrderLock) -> Self {
        let install = async || {
            let database = Database::empty(world).await;
            run_ok(command(application, "install", &database, free_port())).await;
            database
        };
        let template = application.template.get_or_init(install).await;

        Self::start(application, template.copy().await, lock).await
    }

    /// Replaces the shop with two that have equal databases.
    pub(crate) async fn duplicate(self) -> (Self, Self) {
        self.process.kill().await;
        let copy = self.database.copy().await;

        let start = |database| Self::start(self.application, database, OrderLock::Installed);
        tokio::join!(start(self.database), start(copy))
    }

    async fn start(application: &'static Application, database: Database, lock: OrderLock) -> Self {
        let port = free_port();
        let mut command = command(application, "serve", &database, port);
        command.env("SHOP_LOCKS_ORDERS", (lock == OrderLock::Installed).to_string());
        let mut process = Process::spawn(command, application.name);

        let listens = async || {
            assert!(!process.has_exited(), "the shop has exited");
            TcpStream::connect(("127.0.0.1", port)).await.is_ok()
        };
        eventually_within(TIME_LIMIT, "the shop listens", listens).await;

        Self {
            application,
            database,
            port,
            process,
        }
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
        let response = self.post(&format!("test/{action}/{argument}")).send().await.unwrap();
        let status = response.status();
        let text = response.text().await.unwrap();

        assert!(status.is_success(), "{action} {argument}: {status} {text}");
        text
    }

    pub(crate) fn post(&self, path: &str) -> reqwest::RequestBuilder {
        reqwest::Client::builder()
            .no_proxy()
            .timeout(TIME_LIMIT)
            .build()
            .unwrap()
            .post(self.url(path))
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

    /// Returns true while the shop presents the product of `last-piece` as sold out.
    pub(crate) async fn is_sold_out(&self) -> bool {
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

fn command(application: &Application, name: &str, database: &Database, port: u16) -> Command {
    let mut command = (application.program)();
    command.arg(name);
    command.env("SHOP_DATABASE_URL", database.url.as_str());
    command.env("SHOP_PORT", port.to_string());
    command.env("ORDER_WEBHOOK_KEY", ENDPOINT_KEY);
    command
}
