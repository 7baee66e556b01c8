//! Runs the external tools that check the deployment files.

use std::path::Path;
use std::process::Output;
use std::time::Duration;

use serde_json::Value;
use tests::{env, repository};
use tokio::process::Command;

/// Longest wait for the output of a command. A child process can keep it open after the command has ended.
const OUTPUT_WAIT_MAX: Duration = Duration::from_mins(30);

/// Returns a command that runs in the repository's root. Prefers a tool from `scripts/deploy-tools` to one in `PATH`.
pub(crate) fn tool(name: &str) -> Command {
    let python = env("OVERDUE_TEST_DEPLOY_PYTHON");
    let installed = Path::new(&python).join("bin").join(name);
    let mut command = if installed.is_file() {
        Command::new(installed)
    } else {
        Command::new(name)
    };

    command
        .current_dir(repository(""))
        .env("PYTHONPATH", python)
        .env("NODE_PATH", env("OVERDUE_TEST_DEPLOY_NODE"));
    command
}

/// Returns a command that runs the binary under test.
pub(crate) fn overdue() -> Command {
    tool(tests::binary().to_str().expect("a path"))
}

/// Runs a command to completion, whatever its exit status.
pub(crate) async fn output(command: &mut Command) -> Output {
    let program = command.as_std().get_program().to_owned();

    tokio::time::timeout(OUTPUT_WAIT_MAX, command.kill_on_drop(true).output())
        .await
        .unwrap_or_else(|_| panic!("{:?} did not finish", command.as_std()))
        .unwrap_or_else(|error| panic!("{}: {error}", program.display()))
}

/// Runs a command, asserts that it succeeds, and returns its standard output.
pub(crate) async fn run_checked(command: &mut Command) -> String {
    let output = output(command).await;
    let [stdout, stderr] = [output.stdout, output.stderr].map(|text| String::from_utf8_lossy(&text).into_owned());

    assert!(
        output.status.success(),
        "{:?}: {}\n{stdout}{stderr}",
        command.as_std(),
        output.status
    );

    stdout
}

/// Parses a YAML file of this repository.
pub(crate) async fn yaml(path: &str) -> Value {
    let script = repository("tests/deploy/yaml_to_json.py");
    let json = run_checked(tool("python3").arg(script).arg(repository(path))).await;
    serde_json::from_str(&json).expect("JSON")
}
