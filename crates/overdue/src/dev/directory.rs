//! The data directory of `overdue dev`. A lock on one file shows that a process uses it, and a second file describes
//! that process. The system releases the lock after a crash, so a description without the lock is stale.

use std::fs::{self, File, TryLockError};
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};
use settings::failure::Failure;
use tokio::time::sleep;

const LOCK_FILE: &str = "dev.lock";
const INSTANCE_FILE: &str = "dev.json";

/// How long to retry the lock. `overdue dev env` takes it for a moment to test it, and a script may call
/// that command before `overdue dev` has taken it.
const LOCK_GRACE: Duration = Duration::from_secs(1);

const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// A data directory that this process has locked.
pub(super) struct DataDirectory {
    pub(super) path: PathBuf,
    _lock: File,
}

/// The process that uses a directory.
#[derive(Serialize, Deserialize)]
struct Instance {
    process: u32,
    /// `None` while it starts or stops.
    ready: Option<Ready>,
}

/// Information about a process that is ready.
#[derive(Serialize, Deserialize)]
pub(super) struct Ready {
    /// Mode, addresses and next commands, for the user.
    pub(super) summary: String,
    /// Settings, for a shell.
    pub(super) exports: String,
}

impl DataDirectory {
    /// Creates the directory if necessary, and locks it. If another process has the lock, the error describes it.
    pub(super) async fn lock(path: &Path) -> Result<Self, Failure> {
        let to_failure = |error| directory_error(path, &error);
        let lock = create(path).map_err(to_failure)?;
        let path = path.canonicalize().map_err(to_failure)?;

        let started = Instant::now();
        loop {
            match lock.try_lock() {
                Ok(()) => break,
                Err(TryLockError::WouldBlock) if started.elapsed() < LOCK_GRACE => sleep(POLL_INTERVAL).await,
                Err(TryLockError::WouldBlock) => return Err(already_running(&path)),
                Err(TryLockError::Error(error)) => return Err(to_failure(error)),
            }
        }

        let directory = Self { path, _lock: lock };
        directory.write_instance(None)?;
        Ok(directory)
    }

    /// Writes the instance file, from which commands in other terminals read the state of this process.
    pub(super) fn write_instance(&self, ready: Option<Ready>) -> anyhow::Result<()> {
        let instance = Instance {
            process: std::process::id(),
            ready,
        };
        local_servers::write_private(&self.path.join(INSTANCE_FILE), serde_json::to_vec(&instance)?)
    }
}

/// Waits until the process that uses this directory is ready. Fails if there is none.
pub(super) async fn wait_until_ready(path: &Path) -> Result<Ready, Failure> {
    let is_locked = || File::open(path.join(LOCK_FILE)).is_ok_and(|file| file.try_lock_shared().is_err());
    let started = Instant::now();

    loop {
        if is_locked() {
            let instance = read_instance(path).map_err(|error| directory_error(path, &error))?;
            if let Some(Instance {
                process,
                ready: Some(ready),
            }) = instance
                && local_servers::is_running(process)
            {
                return Ok(ready);
            }
        } else if started.elapsed() > LOCK_GRACE {
            return Err(Failure::outage(format!(
                "`overdue dev` is not running in {}: start it, or name its directory with --data-dir",
                std::path::absolute(path).as_deref().unwrap_or(path).display()
            )));
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Creates the directory, and returns its lock file.
fn create(path: &Path) -> io::Result<File> {
    fs::create_dir_all(path)?;
    if fs::read_dir(path)?.next().is_some() && !path.join(LOCK_FILE).exists() {
        return Err(io::Error::other("it contains other files"));
    }

    // Under `sudo`, the files would change their owner, and the user could not start again.
    let lock = File::options().create(true).append(true).open(path.join(LOCK_FILE))?;
    if Some(lock.metadata()?.uid()) != local_servers::user_id() {
        return Err(io::Error::other("it belongs to another user"));
    }

    // The directory is often inside a repository, and contains passwords.
    fs::write(path.join(".gitignore"), "*\n")?;
    Ok(lock)
}

fn read_instance(path: &Path) -> io::Result<Option<Instance>> {
    match fs::read(path.join(INSTANCE_FILE)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        bytes => Ok(Some(serde_json::from_slice(&bytes?)?)),
    }
}

fn already_running(path: &Path) -> Failure {
    let details = match read_instance(path) {
        Ok(Some(Instance {
            process,
            ready: Some(ready),
        })) => format!(" as process {process}\n\n{}\n", ready.summary),
        Ok(Some(Instance { process, ready: None })) => format!(" as process {process}, which is starting or stopping"),
        _ => String::new(),
    };

    Failure::settings(format!(
        "`overdue dev` is already running in {}{details}",
        path.display()
    ))
    .with_advice("Stop it first, or choose another directory with --data-dir.")
}

fn directory_error(path: &Path, error: &io::Error) -> Failure {
    let path = path.display();
    Failure::settings(format!(
        "cannot use {path} as data directory: {error}; choose another with --data-dir"
    ))
}
