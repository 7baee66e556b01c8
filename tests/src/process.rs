use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::{ExitStatus, Stdio};
use std::sync::LazyLock;
use std::time::Duration;

use tokio::process::{Child, Command};
use tokio::time::timeout;

use crate::{eventually, repository};

/// The program itself, running as its users run it. Ends with the test.
pub struct Process {
    child: Child,
    log: PathBuf,
}

/// Settings with which a program calls no real gateway, and ignores a deployment on the developer's machine.
pub const ISOLATION: [(&str, &str); 4] = [
    ("OVERDUE_SETTINGS_DIR", "/nonexistent"),
    ("OVERDUE_STRIPE_BASE_URL", "http://127.0.0.1:9"),
    ("OVERDUE_WECHAT_BASE_URL", "http://127.0.0.1:9"),
    ("OVERDUE_ALIPAY_BASE_URL", "http://127.0.0.1:9"),
];

/// The program that was built together with the tests, which are in `target/<profile>/deps`, or with the bench, which is in
/// `target/<profile>`.
#[must_use]
pub fn binary() -> PathBuf {
    static FOUND: LazyLock<PathBuf> = LazyLock::new(|| {
        let ours = std::env::current_exe().expect("the path of the tests");
        let beside = |path: &Path| {
            path.ancestors()
                .skip(1)
                .take(2)
                .map(|directory| directory.join("overdue"))
                .find(|path| path.is_file())
        };
        let found = beside(&ours).or_else(|| beside(&in_target_directory(&ours)?));
        found.unwrap_or_else(|| panic!("overdue is missing beside {}: `make test` builds it", ours.display()))
    });
    FOUND.clone()
}

/// Maps a path in Cargo's build directory to its target directory. With `build.build-dir`, tests are in the first, and
/// programs in the second.
fn in_target_directory(path: &Path) -> Option<PathBuf> {
    let mut cargo = std::process::Command::new(env!("CARGO"));
    let output = cargo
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

    /// Waits until the log says `text`.
    pub async fn wait_for_log(&self, text: &str) {
        eventually(&format!("the log says {text:?}"), async || {
            self.log_text().contains(text)
        })
        .await;
    }

    /// What it has logged so far.
    #[must_use]
    pub fn log_text(&self) -> String {
        std::fs::read_to_string(&self.log).unwrap_or_default()
    }

    /// Its process ID.
    ///
    /// # Panics
    /// If it has ended.
    #[must_use]
    pub fn id(&self) -> u32 {
        self.child.id().expect("it is running")
    }

    /// Whether it has ended by itself.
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

    /// Returns the same URL as soon as the port responds. During a start that takes longer than a second, every response
    /// says that the process is not ready.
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

    /// Ends it as a crash would: SIGKILL.
    pub async fn kill(mut self) {
        self.child.kill().await.expect("the process can be killed");
    }

    /// Sends SIGTERM.
    pub async fn terminate(&self) {
        let id = self.id().to_string();
        assert!(
            Command::new("kill")
                .args(["-TERM", &id])
                .status()
                .await
                .expect("kill")
                .success()
        );
    }

    /// Ends it as a supervisor does.
    ///
    /// # Panics
    /// Unless it exits with 0.
    pub async fn stop(mut self) {
        self.terminate().await;
        let status = self.wait_for_exit().await;
        assert!(status.success(), "{status}: {}", self.log_text());
    }

    /// Waits until it has ended by itself.
    pub async fn wait_for_exit(&mut self) -> ExitStatus {
        let ended = timeout(Duration::from_secs(60), self.child.wait()).await;
        ended
            .unwrap_or_else(|_| panic!("it did not end; its log:\n{}", self.log_text()))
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

/// Runs a script of this repository; what it printed.
///
/// # Panics
/// If it fails, with what it said.
pub async fn run_script(name: &str, arguments: &[&str]) -> String {
    let path = repository("scripts").join(name);
    let output = Command::new(&path)
        .args(arguments)
        .output()
        .await
        .expect("the script runs");
    let said = String::from_utf8_lossy(&output.stderr).into_owned();
    assert!(output.status.success(), "{name} {arguments:?}: {said}");
    String::from_utf8_lossy(&output.stdout).into_owned()
}
