//! Connects Overdue to a test shop as its owner would.

use std::time::Duration;

use gateway_sim::Simulator;
use regex::Regex;
use serde_json::Value;
use tempfile::NamedTempFile;
use tests::{EndpointFile, Process, World, endpoint, eventually, shop_file_text, wait_for_zero};
use tokio::process::Command;
use url::Url;

use crate::command::{output_of, run_ok};
use crate::shop::{HOOK_KEY, Shop};

/// Payment timeout, which is the only change to the example shop files besides their URLs.
pub(crate) const PAYMENT_TIMEOUT: Duration = Duration::from_millis(1500);

/// Queue that receives `order.closed` and `order.paid`.
const EVENTS: &str = "settled-orders";

/// Configuration of Overdue for one shop.
pub(crate) struct Overdue<'a> {
    world: &'a World,
    file: NamedTempFile,
    endpoints: Option<EndpointFile>,
    variables: Vec<(&'static str, String)>,
    shop_url: Url,
}

impl<'a> Overdue<'a> {
    /// Configures the shop file with SQL, and the webhook.
    pub(crate) async fn configure(world: &'a World, shop: &Shop) -> Self {
        let overdue = Self {
            world,
            file: write_shop_file(&shop_file_text(shop.application.name)),
            endpoints: Some(EndpointFile::create(
                world,
                &[endpoint("shop", &shop.url("overdue"), "")],
            )),
            variables: Vec::new(),
            shop_url: shop.database.create_user().await,
        };

        overdue.grant_privileges(shop).await;
        overdue
    }

    /// Configures the shop file with hooks, the gateway, and a database user that can only read.
    pub(crate) async fn with_hooks(world: &'a World, shop: &Shop, gateway: &Simulator, hook_url: &str) -> Self {
        let example = shop_file_text(&format!("{}/hook", shop.application.name));
        let hook = Regex::new("(?m)^hook = .*").unwrap();
        // The sample shops have no plugin that writes outside the hook's transaction.
        let atomic_hook = format!("hook = {hook_url:?}\natomic = true");

        let mut overdue = Self {
            world,
            file: write_shop_file(&hook.replace_all(&example, atomic_hook)),
            endpoints: None,
            variables: gateway.stripe_settings(),
            shop_url: shop.database.create_user().await,
        };
        overdue.set("OVERDUE_STRIPE_CALLS_PER_SECOND_MAX", "0");
        overdue.set("OVERDUE_SHOP_HOOK_KEY", HOOK_KEY);
        // A busy machine must not cause timeouts.
        overdue.set("OVERDUE_SHOP_CALL_TIMEOUT", "1m");

        for grant in overdue.grant_privileges(shop).await {
            assert!(grant.starts_with("grant select on "), "{grant}");
        }

        let broker = world.amqp_client().await;
        broker.subscribe(EVENTS, "order.closed").await;
        broker.subscribe(EVENTS, "order.paid").await;
        overdue
    }

    /// Runs and returns the `grant` statements that `shop check` prints.
    async fn grant_privileges(&self, shop: &Shop) -> Vec<String> {
        let check = output_of(self.shop_command("check")).await;
        let report = String::from_utf8_lossy(&check.stdout);
        let grants: Vec<_> = report
            .lines()
            .map(str::trim)
            .filter(|line| line.starts_with("grant "))
            .map(str::to_owned)
            .collect();
        assert!(!check.status.success(), "{check:?}");
        assert!(!grants.is_empty(), "{check:?}");
        shop.database.execute(&grants.join("\n")).await;

        grants
    }

    /// Sets a variable for all later commands.
    pub(crate) fn set(&mut self, name: &'static str, value: &str) {
        self.variables.push((name, value.to_owned()));
    }

    /// Returns `overdue shop NAME FILE`.
    pub(crate) fn shop_command(&self, name: &str) -> Command {
        self.command(&["shop", name, self.file.path().to_str().unwrap()])
    }

    /// Asserts that `shop check` passes and finds this number of waiting orders.
    pub(crate) async fn check(&self, waiting_orders: usize) {
        let report = run_ok(self.shop_command("check")).await;
        assert!(
            report.contains(&format!("(orders tried: {waiting_orders})")),
            "{report}"
        );
    }

    /// Starts `overdue run`, and lets it also close the orders that are already overdue.
    pub(crate) async fn run(&self) -> Process {
        if self.endpoints.is_some() {
            run_ok(self.command(&["topology", "declare"])).await;
        }

        let process = self.world.start_command(self.command(&["run"]));
        process.wait_for_log("running").await;

        // The command fails until the process has read all orders.
        let close_old = async || output_of(self.command(&["order", "close-old"])).await.status.success();
        eventually("orders from before the start may close", close_old).await;

        process
    }

    /// Waits until no order is pending, and asserts that exactly these orders have one event each.
    pub(crate) async fn assert_events(&self, closed: &[String], paid: &[String]) {
        let unfinished = "select count(*) + (select count(*) from outbox) from orders where status = 'pending'";
        let count_unfinished = async || self.world.query_i64(unfinished).await.unsigned_abs();
        wait_for_zero("all orders are settled and announced", count_unfinished).await;

        let closed = closed.iter().map(|id| format!("order.closed {id}"));
        let paid = paid.iter().map(|id| format!("order.paid {id}"));
        let mut expected: Vec<_> = closed.chain(paid).collect();

        let broker = self.world.amqp_client().await;
        let mut events = Vec::new();
        for message in broker.take_at_least(EVENTS, expected.len()).await {
            let event: Value = serde_json::from_slice(&message.body).unwrap();
            events.push(format!(
                "{} {}",
                message.routing_key,
                event["subject"].as_str().unwrap()
            ));
        }

        events.sort();
        expected.sort();
        assert_eq!(events, expected);
    }

    pub(crate) fn command(&self, arguments: &[&str]) -> Command {
        let mut command = self.world.command(arguments);
        command.env("OVERDUE_SHOP_FILE", self.file.path());
        command.env("OVERDUE_SHOP_DATABASE_URL", self.shop_url.as_str());
        command.envs(self.endpoints.iter().map(|file| ("OVERDUE_WEBHOOKS", file.path())));
        command.envs(self.variables.clone());
        command
    }
}

/// Writes an example shop file, with `PAYMENT_TIMEOUT` as its timeout.
fn write_shop_file(example: &str) -> NamedTempFile {
    let minutes = format!("minutes = {}", PAYMENT_TIMEOUT.as_secs_f64() / 60.0);
    let contents = Regex::new("(?m)^minutes = .*").unwrap().replace(example, minutes);

    let file = NamedTempFile::new().unwrap();
    std::fs::write(&file, contents.as_bytes()).unwrap();
    file
}
