use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::{ExitStatus, Stdio};
use std::sync::LazyLock;
use std::time::Duration;

use tokio::process::{Child, Command};
use tokio::time::timeout;

use crate::{eventually, repository};

/// A child process, usually `overdue`, whose output goes to a log file. It is killed on drop, and its log is printed if
/// the test fails.
pub struct Process {
    child: Child,
    log: PathBuf,
}

/// Settings with which a program calls no real gateway, and ignores a deployment on the developer's machine.
pub const ISOLATION: [(&str, &str); 5] = [
    ("LC_ALL", "C.UTF-8"),
    ("OVERDUE_SETTINGS_DIR", "/nonexistent"),
    ("OVERDUE_STRIPE_BASE_URL", "http://127.0.0.1:9"),
    ("OVERDUE_WECHAT_BASE_URL", "http://127.0.0.1:9"),
    ("OVERDUE_ALIPAY_BASE_URL", "http://127.0.0.1:9"),
];

/// Returns the path of the `overdue` binary that was built together with the running tests or benchmark.
#[must_use]
pub fn binary() -> PathBuf {
    static BINARY: LazyLock<PathBuf> = LazyLock::new(|| {
        let current = std::env::current_exe().expect("the path of the tests");

        find_binary_near(&current)
            .or_else(|| find_binary_near(&in_target_directory(&current)?))
            .unwrap_or_else(|| panic!("overdue not found near {}: `make test` builds it", current.display()))
    });

    BINARY.clone()
}

/// Searches five levels, because the benchmark is in `target/<profile>`, and tests are below it, in
/// `build/<package>/<hash>/out`.
fn find_binary_near(executable: &Path) -> Option<PathBuf> {
    executable
        .ancestors()
        .skip(1)
        .take(5)
        .map(|directory| directory.join("overdue"))
        .find(|path| path.is_file())
}

/// Maps a path in Cargo's build directory to its target directory. If `build.build-dir` is set, tests are in the former
/// and binaries in the latter.
fn in_target_directory(path: &Path) -> Option<PathBuf> {
    let output = std::process::Command::new(env!("CARGO"))
        .args(["metadata", "--format-version=1", "--no-deps"])
        .current_dir(repository(""))
        .output()
        .ok()?;
    let metadata: serde_json::Value = serde_json::from_slice(&output.stdout).ok()?;

    let relative = path.strip_prefix(metadata["build_directory"].as_str()?).ok()?;
    Some(Path::new(metadata["target_directory"].as_str()?).join(relative))
}

impl Process {
    /// Starts `command` with its log in a file.
    ///
    /// # Panics
    /// If it does not start.
    #[must_use]
    pub fn spawn(mut command: Command, name: &str) -> Self {
        let log = std::env::temp_dir().join(format!("overdue-test-{}-{name}.log", uuid::Uuid::now_v7().simple()));
        let file = File::create(&log).expect("a log file");

        let child = command
            .stdin(Stdio::null())
            .stdout(file.try_clone().expect("a log file"))
            .stderr(file)
            .kill_on_drop(true)
            .spawn()
            .expect("the program starts");

        Self { child, log }
    }

    /// Waits until the log contains `text`.
    pub async fn wait_for_log(&self, text: &str) {
        eventually(&format!("the log contains {text:?}"), async || {
            self.log_text().contains(text)
        })
        .await;
    }

    /// Returns the standard output and standard error so far.
    #[must_use]
    pub fn log_text(&self) -> String {
        std::fs::read_to_string(&self.log).unwrap_or_default()
    }

    /// Returns the process ID.
    ///
    /// # Panics
    /// If the process has exited.
    #[must_use]
    pub fn id(&self) -> u32 {
        self.child.id().expect("the process is running")
    }

    /// Returns true if the process has exited.
    pub fn has_exited(&mut self) -> bool {
        !matches!(self.child.try_wait(), Ok(None))
    }

    /// Returns the URL at which the process serves HTTP, `http://127.0.0.1:port`, once its roles run.
    ///
    /// # Panics
    /// If they do not run within a minute.
    pub async fn http_base(&self) -> String {
        self.wait_for_log("running").await;
        self.http_base_before_roles().await
    }

    /// Like [`Self::http_base`], but returns as soon as the port responds. If startup takes longer than a second, every
    /// response reports "not ready" until the roles run.
    ///
    /// # Panics
    /// If the port does not respond within a minute.
    pub async fn http_base_before_roles(&self) -> String {
        self.wait_for_log("address=").await;

        let log = self.log_text();
        let address = log
            .split("address=")
            .nth(1)
            .and_then(|rest| rest.split_whitespace().next());
        format!("http://{}", address.expect("an address"))
    }

    /// Sends SIGKILL to simulate a crash.
    pub async fn kill(mut self) {
        self.child.kill().await.expect("the process can be killed");
    }

    /// Sends SIGTERM.
    pub async fn terminate(&self) {
        self.signal("TERM").await;
    }

    /// Sends a signal, such as `STOP`.
    pub async fn signal(&self, name: &str) {
        let id = self.id().to_string();
        let status = Command::new("kill")
            .args(["-s", name, &id])
            .status()
            .await
            .expect("kill");

        assert!(status.success());
    }

    /// Sends SIGTERM and waits for a graceful exit.
    ///
    /// # Panics
    /// Unless it exits with 0.
    pub async fn stop(mut self) {
        self.terminate().await;
        let status = self.wait_for_exit().await;

        assert!(status.success(), "{status}: {}", self.log_text());
    }

    /// Waits up to a minute for the process to exit.
    pub async fn wait_for_exit(&mut self) -> ExitStatus {
        timeout(Duration::from_secs(60), self.child.wait())
            .await
            .unwrap_or_else(|_| panic!("the process did not exit; its log:\n{}", self.log_text()))
            .expect("a status")
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("--- log of the program\n{}", self.log_text());
        }
        let _ = std::fs::remove_file(&self.log);
    }
}

/// Runs a script in `scripts/` and returns its standard output.
///
/// # Panics
/// If the script fails.
pub async fn run_script(name: &str, arguments: &[&str]) -> String {
    let path = repository("scripts").join(name);
    let output = Command::new(&path)
        .args(arguments)
        .output()
        .await
        .expect("the script runs");

    let stderr = String::from_utf8_lossy(&output.stderr).into_owned();
    assert!(output.status.success(), "{name} {arguments:?}: {stderr}");
    String::from_utf8_lossy(&output.stdout).into_owned()
}
