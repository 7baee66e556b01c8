//! An empty folder in which a test runs `overdue dev` or `overdue demo`, as a user would after installing Overdue.

use std::ffi::OsStr;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::time::Duration;

use local_servers::{Profile, Servers};
use tempfile::TempDir;
use tokio::process::Command;

use crate::{ISOLATION, Process, binary, env, eventually_within};

/// Longer than the five minutes that Overdue gives each of its two servers, so that it reports a failed start itself,
/// with the server's log.
const START_TIME_MAX: Duration = Duration::from_mins(11);

/// A temporary folder. Dropping it stops the servers of its data directory.
pub struct DevFolder {
    folder: TempDir,
}

impl DevFolder {
    /// Creates a folder whose name needs quotes in a shell.
    #[must_use]
    pub fn create() -> Self {
        let permissions = std::fs::Permissions::from_mode(0o755);
        let mut builder = tempfile::Builder::new();
        builder.prefix("tea's [商店] $").permissions(permissions);

        Self {
            folder: builder.tempdir().expect("a temporary folder"),
        }
    }

    /// Returns the path of the folder.
    #[must_use]
    pub fn path(&self) -> &Path {
        self.folder.path()
    }

    /// Returns the servers of the default data directory.
    #[must_use]
    pub fn servers(&self) -> Servers {
        Servers::at(&self.path().join(".overdue"), Profile::Development).expect("an absolute path")
    }

    /// Returns an `overdue` command that runs in the folder, without the settings of the test servers.
    #[must_use]
    pub fn overdue(&self, arguments: &[&str]) -> Command {
        let mut command = self.command(binary());
        command.args(arguments);
        command
    }

    /// Starts a command for `overdue dev` on a free port, and waits until it is ready.
    pub async fn start(mut command: Command) -> Process {
        command.args(["--listen", "127.0.0.1:0"]).process_group(0);
        Self::start_until(command, "Press Ctrl-C").await
    }

    /// Starts a command that brings up its own servers, and waits until it has printed `text`.
    pub async fn start_until(command: Command, text: &str) -> Process {
        let mut process = Process::spawn(command, "dev");

        eventually_within(START_TIME_MAX, &format!("the log contains {text:?}"), async || {
            assert!(!process.has_exited(), "overdue has exited");
            process.log_text().contains(text)
        })
        .await;
        process
    }

    /// Runs shell commands in a second terminal that is connected to `overdue dev`, and returns their output.
    pub async fn second_terminal(&self, commands: &str) -> String {
        self.shell(&format!("eval \"$(overdue dev env)\"\n{commands}")).await
    }

    /// Runs shell commands, which must all succeed, and returns their output.
    pub async fn shell(&self, commands: &str) -> String {
        let path = format!("{}:{}", binary().with_file_name("").display(), env("PATH"));
        let output = self
            .command("sh")
            .args(["-ec", commands])
            .env("PATH", path)
            .output()
            .await
            .expect("sh runs");

        assert!(output.status.success(), "{commands}: {output:?}");
        String::from_utf8_lossy(&output.stdout).into_owned()
    }

    fn command(&self, program: impl AsRef<OsStr>) -> Command {
        let mut command = Command::new(program);
        for (name, _) in std::env::vars().filter(|(name, _)| name.starts_with("OVERDUE_") && !name.ends_with("_BIN")) {
            command.env_remove(name);
        }

        command.current_dir(self.path()).envs(ISOLATION).kill_on_drop(true);
        command
    }
}

impl Drop for DevFolder {
    fn drop(&mut self) {
        let _ = self.servers().stop_all();
    }
}
