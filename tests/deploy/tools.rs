//! Programs of others that check what we ship.

use std::path::Path;
use std::process::Output;

use serde_json::Value;
use tests::{env, repository};
use tokio::process::Command;

/// A program that `scripts/deploy-tools` has installed, or one of this machine, in this repository.
pub(crate) fn tool(name: &str) -> Command {
    let python = env("OVERDUE_TEST_DEPLOY_PYTHON");
    let own = Path::new(&python).join("bin").join(name);
    let mut command = if own.is_file() {
        Command::new(own)
    } else {
        Command::new(name)
    };
    command
        .current_dir(repository(""))
        .env("PYTHONPATH", python)
        .env("NODE_PATH", env("OVERDUE_TEST_DEPLOY_NODE"));
    command
}

/// Runs it.
pub(crate) async fn output(command: &mut Command) -> Output {
    let program = command.as_std().get_program().to_owned();
    command
        .output()
        .await
        .unwrap_or_else(|error| panic!("{}: {error}", program.display()))
}

/// Runs it, and fails unless it succeeds. Returns what it printed.
pub(crate) async fn succeeds(command: &mut Command) -> String {
    let output = output(command).await;
    let [out, err] = [output.stdout, output.stderr].map(|text| String::from_utf8_lossy(&text).into_owned());
    assert!(
        output.status.success(),
        "{:?}: {}\n{out}{err}",
        command.as_std(),
        output.status
    );
    out
}

/// A YAML file of this repository.
pub(crate) async fn yaml(path: &str) -> Value {
    let script = "import json, sys, yaml; json.dump(yaml.safe_load(open(sys.argv[1])), sys.stdout)";
    let json = succeeds(tool("python3").args(["-c", script]).arg(repository(path))).await;
    serde_json::from_str(&json).expect("JSON")
}
