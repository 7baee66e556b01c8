//! Runs external programs in a clean environment.

use std::io::Write as _;
use std::process::{Command, Stdio};

use anyhow::{Context as _, Result, ensure};

/// Returns a command with an environment like that of a service, so that variables such as `PGHOST` in the caller's
/// shell cannot redirect it.
pub(super) fn command(program: &str) -> Command {
    let mut command = Command::new(program);
    command.env_clear().current_dir("/");
    command
        .env("PATH", "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin")
        .env("LANG", "C.UTF-8");
    command
}

/// Runs a program, and returns its output.
pub(super) fn run(program: &str, arguments: &[&str]) -> Result<String> {
    run_with_input(program, arguments, "")
}

/// Runs a program with a short input. Passwords are passed this way, because every user can read arguments.
pub(super) fn run_with_input(program: &str, arguments: &[&str], input: &str) -> Result<String> {
    let mut command = command(program);
    command
        .args(arguments)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    let mut child = command.spawn().with_context(|| format!("cannot run {program}"))?;

    // A write error is returned last, because the program's own error explains more.
    let write_result = child
        .stdin
        .take()
        .map_or(Ok(()), |mut pipe| pipe.write_all(input.as_bytes()));
    let output = child.wait_with_output()?;

    let errors = String::from_utf8_lossy(&output.stderr);
    ensure!(
        output.status.success(),
        "{program} ended with {}: {}",
        output.status,
        errors.trim()
    );
    write_result?;
    Ok(String::from_utf8_lossy(&output.stdout).trim().to_owned())
}
