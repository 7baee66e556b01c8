//! Connects Overdue to a test shop as its owner would.

use std::time::Duration;

use regex::Regex;
use tempfile::NamedTempFile;
use tests::{EndpointFile, Process, World, endpoint, eventually, shop_file_text};
use tokio::process::Command;
use url::Url;

use crate::command::{output_of, run_ok};
use crate::shop::Shop;

/// Payment timeout, which is the only change to the example shop file.
pub(crate) const PAYMENT_TIMEOUT: Duration = Duration::from_millis(1500);

/// Configuration of Overdue for one shop.
pub(crate) struct Overdue<'a> {
    world: &'a World,
    file: NamedTempFile,
    endpoints: EndpointFile,
    shop_url: Url,
}

impl<'a> Overdue<'a> {
    /// Writes the files, and creates a database user that has only the privileges that `shop check` prints.
    pub(crate) async fn configure(world: &'a World, shop: &Shop) -> Self {
        let overdue = Self {
            world,
            file: write_shop_file(shop.application.name),
            endpoints: EndpointFile::create(world, &[endpoint("shop", &shop.url("overdue"), "")]),
            shop_url: shop.database.create_user().await,
        };

        let check = output_of(overdue.shop_command("check")).await;
        let report = String::from_utf8_lossy(&check.stdout);
        let grants: Vec<_> = report
            .lines()
            .map(str::trim)
            .filter(|line| line.starts_with("grant "))
            .collect();
        assert!(!check.status.success(), "{check:?}");
        assert!(!grants.is_empty(), "{check:?}");
        shop.database.execute(&grants.join("\n")).await;

        overdue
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
        run_ok(self.command(&["topology", "declare"])).await;

        let process = self.world.start_command(self.command(&["run"]));
        process.wait_for_log("running").await;

        // The command fails until the process has read all orders.
        let close_old = async || output_of(self.command(&["order", "close-old"])).await.status.success();
        eventually("orders from before the start may close", close_old).await;

        process
    }

    fn command(&self, arguments: &[&str]) -> Command {
        let mut command = self.world.command(arguments);
        command.env("OVERDUE_SHOP_FILE", self.file.path());
        command.env("OVERDUE_SHOP_DATABASE_URL", self.shop_url.as_str());
        command.env("OVERDUE_WEBHOOKS", self.endpoints.path());
        command
    }
}

/// Copies an application's example shop file, with `PAYMENT_TIMEOUT` as its timeout.
fn write_shop_file(application: &str) -> NamedTempFile {
    let example = shop_file_text(application);
    let minutes = format!("minutes = {}", PAYMENT_TIMEOUT.as_secs_f64() / 60.0);
    let contents = Regex::new("(?m)^minutes = .*").unwrap().replace(&example, minutes);

    let file = NamedTempFile::new().unwrap();
    std::fs::write(&file, contents.as_bytes()).unwrap();
    file
}
