//! Runs external programs in a clean environment.

use std::io::Write as _;
use std::process::{Command, ExitStatus, Stdio};

use anyhow::{Result, anyhow, ensure};

/// Error of a program that has ended without success.
#[derive(Debug, thiserror::Error)]
#[error("{program} ended with {status}: {errors}")]
struct ExitError {
    program: String,
    status: ExitStatus,
    errors: String,
}

/// Returns a command with an environment like that of a service, so that variables such as `PGHOST` in the caller's
/// shell cannot redirect it.
pub(crate) fn command(program: &str) -> Command {
    let mut command = Command::new(program);
    command.env_clear().current_dir("/");
    command
        .env("PATH", "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin")
        .env("LANG", "C.UTF-8");
    command
}

/// Runs a program, and returns its output.
pub(crate) fn run(program: &str, arguments: &[&str]) -> Result<String> {
    run_with_input(program, arguments, "")
}

/// Runs a program that searches for something. Returns `None` if it ends with the exit code `not_found`.
pub(crate) fn look_up(program: &str, arguments: &[&str], not_found: i32) -> Result<Option<String>> {
    let is_not_found = |exit: &ExitError| exit.status.code() == Some(not_found);

    match run(program, arguments) {
        Err(error) if error.downcast_ref().is_some_and(is_not_found) => Ok(None),
        result => result.map(Some),
    }
}

/// Runs a program with a short input. Passwords are passed this way, because every user can read arguments.
pub(crate) fn run_with_input(program: &str, arguments: &[&str], input: &str) -> Result<String> {
    let mut command = command(program);
    command
        .args(arguments)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    let mut child = command
        .spawn()
        .map_err(|error| anyhow!("cannot run {program}: {error}"))?;

    // A write error is returned last, because the program's own error explains more.
    let write_result = child
        .stdin
        .take()
        .map_or(Ok(()), |mut pipe| pipe.write_all(input.as_bytes()));
    let output = child.wait_with_output()?;

    ensure!(
        output.status.success(),
        ExitError {
            program: program.to_owned(),
            status: output.status,
            errors: String::from_utf8_lossy(&output.stderr).trim().to_owned()
        }
    );
    write_result?;
    Ok(String::from_utf8_lossy(&output.stdout).trim().to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_one_exit_code_means_not_found() {
        let shell = |script| look_up("sh", &["-c", script], 2);

        assert_eq!(shell("echo entry").unwrap().unwrap(), "entry");
        assert_eq!(shell("exit 2").unwrap(), None);
        assert!(
            shell("echo broken >&2; exit 1")
                .unwrap_err()
                .to_string()
                .ends_with("broken")
        );
        assert!(
            look_up("/nowhere/getent", &[], 2)
                .unwrap_err()
                .to_string()
                .contains("os error")
        );
    }
}
