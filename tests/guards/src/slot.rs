//! Runs one test in a separate process, with one guard disabled or with all guards probed.
//!
//! A slot is a folder shared with the switches in Rust and SQL. The file `gone` contains the ID of the disabled guard.
//! If the file `probed` exists, the switches create `<id>.reached` for each guard whose code runs, and `<id>.decided`
//! for each guard that changes the value of its condition.

use std::collections::BTreeSet;
use std::fs::{self, Permissions};
use std::net::TcpStream;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Instant;

use anyhow::{Context as _, Result, ensure};
use parking_lot::Mutex;

use crate::guard::GuardId;
use crate::tree::Test;

/// State of the guards during a test.
#[derive(Clone, Copy)]
pub enum Switches {
    /// All guards work.
    On,
    /// All guards work, and note what they do. Statements may be much slower, because they cannot use all indexes.
    Probed,
    /// One guard is removed.
    Disabled(GuardId),
}

/// Result of a test.
pub struct Run {
    /// False if it failed or did not end in time.
    pub has_passed: bool,
    /// Its duration.
    pub seconds: f64,
}

/// A place for one test at a time.
pub struct Slot {
    folder: PathBuf,
}

impl Slot {
    /// Runs a test. Kills it and its child processes after the time limit.
    pub fn run(&self, test: &Test, switches: Switches, limit_s: f64) -> Result<Run> {
        fs::create_dir_all(&self.folder)?;
        // PostgreSQL may run as another user.
        fs::set_permissions(&self.folder, Permissions::from_mode(0o777))?;
        for file in fs::read_dir(&self.folder)? {
            fs::remove_file(file?.path())?;
        }

        match switches {
            Switches::On => {}
            Switches::Probed => fs::write(self.folder.join("probed"), "")?,
            Switches::Disabled(id) => fs::write(self.folder.join("gone"), id.to_string())?,
        }

        let (_, name) = test.name.split_once('/').context("the name of a test")?;
        let mut command = Command::new("timeout");
        command
            .args(["--signal=KILL", &format!("{limit_s:.0}")])
            .arg(&test.program)
            .args(["--exact", name])
            .current_dir(&test.folder)
            .env("GUARDS_FOLDER", &self.folder)
            .env("RUST_BACKTRACE", "0")
            .env("CARGO_MANIFEST_DIR", &test.folder);
        // A property test would otherwise store the case that fails without a guard, and repeat it in all later runs.
        command
            .env("PROPTEST_DISABLE_FAILURE_PERSISTENCE", "1")
            .env("PROPTEST_MAX_SHRINK_ITERS", "0");

        let start = Instant::now();
        let status = command
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .status()
            .context("cannot start `timeout`, which is part of the GNU core utilities")?;
        // `timeout` reserves these exit codes for failures to run the command.
        ensure!(
            !matches!(status.code(), Some(125..=127)),
            "cannot start {}",
            test.program.display()
        );

        if !status.success() {
            check_servers()?;
        }

        Ok(Run {
            has_passed: status.success(),
            seconds: start.elapsed().as_secs_f64(),
        })
    }

    /// Returns the guards that the last test marked as `reached` or `decided`.
    pub fn marked_guards(&self, fact: &str) -> Result<BTreeSet<GuardId>> {
        let mut guards = BTreeSet::new();
        for file in fs::read_dir(&self.folder)? {
            let name = file?.file_name().to_string_lossy().into_owned();
            guards.extend(
                name.strip_suffix(&format!(".{fact}"))
                    .and_then(|id| id.parse::<GuardId>().ok()),
            );
        }

        Ok(guards)
    }
}

/// Fails if a server is down, because every test would then seem to notice its guard.
fn check_servers() -> Result<()> {
    for url in ["OVERDUE_DATABASE_URL", "OVERDUE_AMQP_URL"]
        .into_iter()
        .filter_map(|name| std::env::var(name).ok())
    {
        let address = url
            .rsplit('@')
            .next()
            .and_then(|rest| rest.split('/').next())
            .unwrap_or_default();
        TcpStream::connect(address).with_context(|| format!("the server at {address} is down; start the run again"))?;
    }
    Ok(())
}

/// Runs `work` for each item, in several slots per core because tests mostly wait.
pub fn run_in_parallel<T: Sync>(
    folder: &Path,
    items: &[T],
    work: impl Fn(&Slot, &T) -> Result<()> + Sync,
) -> Result<()> {
    // More tests at a time would use up the connections of PostgreSQL.
    let count = (6 * std::thread::available_parallelism().map_or(1, usize::from)).min(18);

    let items = Mutex::new(items.iter());
    let next = || items.lock().next();
    let run_slot = |number| {
        let slot = Slot {
            folder: folder.join(format!("g{number}")),
        };
        std::iter::from_fn(next).try_for_each(|item| work(&slot, item))
    };

    std::thread::scope(|scope| {
        let threads: Vec<_> = (0..count).map(|number| scope.spawn(move || run_slot(number))).collect();
        threads
            .into_iter()
            .try_for_each(|thread| thread.join().expect("no slot panics"))
    })
}
