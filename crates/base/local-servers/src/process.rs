//! Starts, recognizes and stops server processes. Servers outlive the process that started them, so they are found
//! through files with their IDs.

use std::ffi::OsStr;
use std::fs::File;
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use sysinfo::{Pid, Process, ProcessRefreshKind, ProcessStatus, ProcessesToUpdate, Signal, System, UpdateKind};

/// Time limit for the start of a server, including its recovery after a crash. On a busy machine, RabbitMQ can take
/// over two minutes.
pub(crate) const START_MAX: Duration = Duration::from_mins(5);

/// Time limit for the shutdown of a server.
const STOP_MAX: Duration = Duration::from_mins(1);

const POLL_EVERY: Duration = Duration::from_millis(50);

/// Variables that servers inherit. Others, such as `PGHOSTADDR` or `RABBITMQ_MNESIA_DIR`, could point them to an
/// installed server or its data.
const INHERITED: [&str; 5] = ["PATH", "TMPDIR", "LANG", "LC_ALL", "LD_LIBRARY_PATH"];

/// Returns a command that inherits no server settings from the environment.
pub(crate) fn command(program: impl AsRef<OsStr>) -> Command {
    let mut command = Command::new(program);
    command.env_clear();
    command.envs(
        INHERITED
            .into_iter()
            .filter_map(|name| Some((name, std::env::var_os(name)?))),
    );
    command
}

/// Runs a command to its end, and returns its standard output.
pub(crate) fn output(command: &mut Command) -> Result<String> {
    let program = command.get_program().display().to_string();
    let output = command.output().with_context(|| format!("cannot run {program}"))?;

    ensure!(
        output.status.success(),
        "{program} failed: {}",
        String::from_utf8_lossy(&output.stderr).trim_end()
    );

    Ok(String::from_utf8_lossy(&output.stdout).trim_end().to_owned())
}

/// Starts a command in a separate process group, so that Ctrl-C in the terminal does not reach it.
pub(crate) fn spawn(command: &mut Command, log: File) -> Result<Child> {
    command
        .process_group(0)
        .stdin(Stdio::null())
        .stdout(log.try_clone()?)
        .stderr(log);

    command
        .spawn()
        .with_context(|| format!("cannot run {}", command.get_program().display()))
}

/// Waits until a new server is ready. Returns false if it exits first, or is killed because it takes too long.
pub(crate) fn wait_until_ready(mut server: Child, is_ready: impl Fn() -> bool) -> bool {
    let mut has_exited = false;
    let is_in_time = wait_until(START_MAX, || {
        has_exited = !matches!(server.try_wait(), Ok(None));
        has_exited || is_ready()
    });
    if !is_in_time {
        kill_with_children(server.id());
    }

    // Collects the exit status, so that a stopped server does not remain as a zombie.
    std::thread::spawn(move || server.wait());
    is_in_time && !has_exited
}

/// Waits until a condition holds. Returns false if it does not within `limit`.
pub(crate) fn wait_until(limit: Duration, mut condition: impl FnMut() -> bool) -> bool {
    let started = Instant::now();
    while !condition() {
        if started.elapsed() > limit {
            return false;
        }
        std::thread::sleep(POLL_EVERY);
    }

    true
}

/// Returns the ID in the first line of `pid_file`, if that process runs with `directory` as an argument. The ID alone
/// proves nothing, because the system reuses the IDs of crashed servers.
pub(crate) fn find(pid_file: &Path, directory: &Path) -> Option<u32> {
    let content = std::fs::read_to_string(pid_file).ok()?;
    let id = content.lines().next()?.parse().ok()?;

    let directory = directory.canonicalize().ok()?;
    let is_directory = |path: &Path| path.is_absolute() && path.canonicalize().is_ok_and(|path| path == directory);
    let has_argument = inspect(id, |process| process.cmd().iter().map(Path::new).any(is_directory))?;

    has_argument.then_some(id)
}

/// Returns true if a process with this ID exists and has not exited.
pub fn is_running(id: u32) -> bool {
    inspect(id, |process| process.status() != ProcessStatus::Zombie).unwrap_or(false)
}

/// Sends a signal and waits for the process to exit. Returns false if it is still running after a minute.
pub(crate) fn stop(id: u32, signal: Signal) -> bool {
    inspect(id, |process| process.kill_with(signal));
    wait_until(STOP_MAX, || !is_running(id))
}

/// Kills a process and its children with SIGKILL.
pub(crate) fn kill_with_children(id: u32) {
    let id = Pid::from_u32(id);
    let system = snapshot(ProcessesToUpdate::All);

    // The parent is first, because it would restart its children.
    let children = system
        .processes()
        .values()
        .filter(|process| process.parent() == Some(id));
    let processes: Vec<_> = system.process(id).into_iter().chain(children).collect();

    kill(&processes);
}

/// Kills the daemon with this name that was started with `home` as its home directory.
pub(crate) fn kill_daemon(name: &str, home: &Path) {
    let mut system = snapshot(ProcessesToUpdate::All);
    let ids: Vec<Pid> = system
        .processes_by_exact_name(name.as_ref())
        .map(Process::pid)
        .collect();

    let environment = ProcessRefreshKind::nothing()
        .without_tasks()
        .with_environ(UpdateKind::Always);
    system.refresh_processes_specifics(ProcessesToUpdate::Some(&ids), true, environment);

    let variable = format!("HOME={}", home.display()).into();
    let daemons: Vec<_> = ids
        .into_iter()
        .filter_map(|id| system.process(id))
        .filter(|daemon| daemon.environ().contains(&variable))
        .collect();

    kill(&daemons);
}

fn kill(processes: &[&Process]) {
    for process in processes {
        process.kill();
    }

    wait_until(STOP_MAX, || {
        !processes.iter().any(|process| is_running(process.pid().as_u32()))
    });
}

/// Returns the ID of the user that this process runs as.
pub fn user_id() -> Option<u32> {
    inspect(std::process::id(), |process| {
        process.effective_user_id().map(|user| **user)
    })?
}

fn inspect<T>(id: u32, read: impl FnOnce(&Process) -> T) -> Option<T> {
    let id = Pid::from_u32(id);
    snapshot(ProcessesToUpdate::Some(&[id])).process(id).map(read)
}

fn snapshot(processes: ProcessesToUpdate<'_>) -> System {
    let fields = ProcessRefreshKind::nothing()
        .without_tasks()
        .with_cmd(UpdateKind::Always)
        .with_user(UpdateKind::Always);

    let mut system = System::new().expect("Linux and macOS can list their processes");
    system.refresh_processes_specifics(processes, true, fields);
    system
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_process_id_counts_only_while_the_process_runs_in_this_directory() {
        let ours = tempfile::tempdir().unwrap();
        let other = tempfile::tempdir().unwrap();
        let mut server = Command::new("sh")
            .args(["-c", "read line"])
            .arg(ours.path())
            .stdin(Stdio::piped())
            .spawn()
            .unwrap();
        let pid_file = ours.path().join("pid");
        std::fs::write(&pid_file, format!("{}\nmore lines\n", server.id())).unwrap();

        assert!(wait_until(START_MAX, || find(&pid_file, ours.path()) == Some(server.id())));
        assert_eq!(find(&pid_file, other.path()), None);

        assert!(stop(server.id(), Signal::Kill));
        assert_eq!(find(&pid_file, ours.path()), None);
        server.wait().unwrap();
    }
}
