//! Runs `overdue` and other programs as child processes that use a world's database and virtual host.

use std::ffi::OsStr;
use std::process::Output;
use std::time::Duration;

use serde_json::Value;
use tokio::process::Command;

use super::World;
use crate::process::{ISOLATION, Process, binary};
use crate::repository;

impl World {
    /// Returns an `overdue` command that is configured for this world.
    #[must_use]
    pub fn command(&self, arguments: &[&str]) -> Command {
        self.command_of(self.program.clone().unwrap_or_else(binary), arguments)
    }

    /// Like [`Self::command`], for another version of `overdue`.
    #[must_use]
    pub fn command_of(&self, program: impl AsRef<OsStr>, arguments: &[&str]) -> Command {
        let mut command = self.other_command(program, arguments);

        // Loading the system's CA certificates would take longer than most commands. No test server uses this CA.
        command
            .env("SSL_CERT_FILE", repository("crates/base/network/samples/authority.pem"))
            .env_remove("SSL_CERT_DIR");
        command
    }

    /// Returns a command for any program, with this world's `OVERDUE_*` variables instead of the inherited ones.
    #[must_use]
    pub fn other_command(&self, program: impl AsRef<OsStr>, arguments: &[&str]) -> Command {
        let mut command = Command::new(program);
        for (name, _) in std::env::vars().filter(|(name, _)| name.starts_with("OVERDUE_")) {
            command.env_remove(name);
        }

        command
            .args(arguments)
            .env("OVERDUE_DATABASE_URL", &self.database_url)
            .env("OVERDUE_AMQP_URL", &self.amqp_url)
            .env("OVERDUE_PAYMENT_TIMEOUTS", &self.timeouts)
            .env("OVERDUE_SHARDS", self.lanes.shards().count().to_string())
            .envs(ISOLATION)
            .kill_on_drop(true);
        command
    }

    /// Runs `overdue` to completion and returns its output.
    ///
    /// # Panics
    /// If it does not exit within two minutes.
    pub async fn run_cli(&self, arguments: &[&str]) -> Output {
        tokio::time::timeout(Duration::from_mins(2), self.command(arguments).output())
            .await
            .unwrap_or_else(|_| panic!("`overdue {}` did not exit", arguments.join(" ")))
            .expect("the program runs")
    }

    /// Returns all refunds that `overdue refunds list` shows as succeeded.
    pub async fn succeeded_refunds(&self) -> Vec<Value> {
        let list = ["refunds", "list", "--state=succeeded", "--json", "--limit=1000000"];
        let output = self.run_cli(&list).await;

        assert!(output.status.success(), "{output:?}");
        serde_json::from_slice(&output.stdout).expect("a JSON array")
    }

    /// Starts `overdue` in the background.
    #[must_use]
    pub fn start(&self, arguments: &[&str]) -> Process {
        Process::spawn(self.command(arguments), "overdue")
    }

    /// Starts a prepared command in the background.
    #[must_use]
    pub fn start_command(&self, command: Command) -> Process {
        Process::spawn(command, "overdue")
    }
}
