//! Runs commands within a time limit.

use std::process::Output;
use std::time::Duration;

use tokio::process::Command;
use tokio::time::timeout;

/// Time limit of a command or request. Installing a shop takes minutes on a busy machine.
pub(crate) const TIME_LIMIT: Duration = Duration::from_mins(10);

/// Runs a command that must succeed, and returns its standard output.
pub(crate) async fn run_ok(command: Command) -> String {
    let output = output_of(command).await;
    let text = String::from_utf8(output.stdout).unwrap();

    assert!(
        output.status.success(),
        "{}\n{text}\n{}",
        output.status,
        String::from_utf8_lossy(&output.stderr)
    );
    text
}

pub(crate) async fn output_of(mut command: Command) -> Output {
    timeout(TIME_LIMIT, command.kill_on_drop(true).output())
        .await
        .expect("the command exits within the time limit")
        .unwrap()
}
