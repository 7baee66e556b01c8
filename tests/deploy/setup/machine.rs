//! A Debian system that `scripts/machine` boots for one test.

use std::path::{Path, PathBuf};
use std::process::{Child, Stdio};
use std::time::Duration;

use tempfile::TempDir;
use tests::manual::{assert_documented_output, code_blocks, section};
use tests::{eventually, eventually_within, repository};
use tokio::process::Command;

use crate::package::find_artifact;
use crate::tools::{output, run_checked};

pub(super) struct Machine {
    folder: TempDir,
    container: Child,
}

/// Returns the shell commands under a heading of docs/operations/server.md.
pub(super) fn documented_commands(heading: &str) -> String {
    let commands = code_blocks(&section("docs/operations/server.md", heading), "sh").concat();
    assert!(!commands.is_empty(), "{heading}");
    commands
}

/// Returns the shell commands of a numbered step of the installation guide.
pub(super) fn guide_commands(step: u8) -> String {
    code_blocks(&guide_step(step), "sh").concat()
}

fn guide_step(step: u8) -> String {
    section("docs/guides/install.md", &format!("{step}. "))
}

impl Machine {
    /// Boots a system without servers, with the package in root's home.
    pub(super) async fn boot() -> Self {
        let clean = run_checked(Command::new(repository("scripts/machine")).arg("prepare")).await;
        let folder = tempfile::tempdir_in(repository(".local/machine")).expect("a folder");
        run_checked(
            Command::new("cp")
                .args(["--archive", clean.trim()])
                .arg(root_in(&folder)),
        )
        .await;

        let machine = Self {
            container: start(&folder),
            folder,
        };
        machine.wait_for_boot().await;
        machine.copy(&find_artifact(".deb"), "overdue_new.deb");
        machine
    }

    /// Kills all processes, and boots the system again.
    pub(super) async fn reboot(&mut self) {
        self.kill();
        self.container = start(&self.folder);
        self.wait_for_boot().await;
    }

    /// Creates a database with an owner of the same name, and stores its URL as `database-url`.
    pub(super) async fn create_database(&self, name: &str) {
        let script = format!(
            r#"runuser -u postgres -- psql -c "create user {name} password 'secret'"
               runuser -u postgres -- createdb --owner={name} --template=template0 --encoding=UTF8 {name}
               echo postgres://{name}:secret@127.0.0.1/{name} >database-url"#
        );
        self.run(&script).await;
    }

    /// Copies a file into root's home.
    pub(super) fn copy(&self, file: &Path, name: &str) {
        std::fs::copy(file, root_in(&self.folder).join("root").join(name)).expect("the copy");
    }

    /// Runs shell commands as root, which must all succeed. Returns their output and errors.
    pub(super) async fn run(&self, script: &str) -> String {
        run_checked(&mut self.shell(script)).await.trim().to_owned()
    }

    /// Runs commands from a step of the installation guide, and compares the output with the guide's.
    pub(super) async fn follow_step(&self, step: u8, commands: &str) -> String {
        let output = self.run(commands).await;
        assert_documented_output(&guide_step(step), &output);
        output
    }

    /// Runs commands that must fail with this text, and change nothing.
    pub(super) async fn assert_rejected(&self, script: &str, expected: &str) {
        let before = self.state().await;

        let result = output(&mut self.shell(script)).await;
        let text = String::from_utf8_lossy(&result.stdout);
        assert!(
            !result.status.success() && text.contains(expected),
            "{script}: expected {expected:?} in:\n{text}"
        );

        assert_eq!(self.state().await, before, "{script}");
    }

    /// Runs commands that must succeed, and print this text.
    pub(super) async fn assert_prints(&self, script: &str, expected: &str) {
        let text = self.run(script).await;
        assert!(text.contains(expected), "{script}: expected {expected:?} in:\n{text}");
    }

    /// Repeats commands until they succeed.
    pub(super) async fn wait_until(&self, script: &str) {
        let has_succeeded = async || output(&mut self.shell(script)).await.status.success();
        eventually_within(Duration::from_mins(4), script, has_succeeded).await;
    }

    /// Returns the files, server objects and processes that setup could change.
    pub(super) async fn state(&self) -> String {
        self.run(
            "find /etc/overdue /etc/rabbitmq /etc/postgresql /etc/systemd /etc/group -printf '%p %m %C@\n' | sort
             cd /
             runuser -u postgres -- psql -c 'table pg_authid' -c 'select datname, datacl from pg_database'
             rabbitmqctl --silent export_definitions - | jq -c '.users, .vhosts, .permissions | sort'
             systemctl show --property=MainPID 'overdue@*' 'postgresql@*' rabbitmq-server | sort",
        )
        .await
    }

    fn shell(&self, script: &str) -> Command {
        let mut command = Command::new("nsenter");
        command.args([
            "--target",
            &self.systemd_pid().expect("systemd runs"),
            "--mount",
            "--uts",
            "--ipc",
            "--net",
            "--pid",
        ]);
        command.args(["env", "-i", "PATH=/usr/sbin:/usr/bin", "HOME=/root", "LANG=C.UTF-8"]);
        command.args(["DEBIAN_FRONTEND=noninteractive", "timeout", "15m", "bash", "-ec"]);
        command.arg(format!("cd; exec 2>&1\n{script}")).stdin(Stdio::null());
        command
    }

    /// Returns the ID that the system's first process has on the host.
    fn systemd_pid(&self) -> Option<String> {
        let mut search = std::process::Command::new("pgrep");
        let found = search
            .args(["--exact", "systemd", "--parent", &self.container.id().to_string()])
            .output()
            .ok()?;
        found
            .status
            .success()
            .then(|| String::from_utf8_lossy(&found.stdout).trim().to_owned())
    }

    async fn wait_for_boot(&self) {
        eventually("systemd starts", async || self.systemd_pid().is_some()).await;
        self.wait_until("systemctl is-active multi-user.target").await;
    }

    fn kill(&mut self) {
        // The kernel ends all other processes of the system with the first one.
        let init_pid = self.systemd_pid().unwrap_or_else(|| self.container.id().to_string());
        let _ = std::process::Command::new("kill").args(["-KILL", &init_pid]).status();
        let _ = self.container.wait();
    }
}

impl Drop for Machine {
    fn drop(&mut self) {
        if std::thread::panicking() && self.systemd_pid().is_some() {
            let _ = self
                .shell("journalctl --unit 'overdue*' --lines=20; overdue watch | tail")
                .into_std()
                .status();
        }
        self.kill();
    }
}

fn start(folder: &TempDir) -> Child {
    let mut boot = std::process::Command::new(repository("scripts/machine"));
    boot.arg("boot")
        .arg(root_in(folder))
        .stdin(Stdio::null())
        .stdout(Stdio::null());
    boot.spawn().expect("the script")
}

fn root_in(folder: &TempDir) -> PathBuf {
    folder.path().join("overdue-test")
}
