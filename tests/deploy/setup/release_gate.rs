//! The installation that the release workflow tries before it publishes.

use tests::repository;

use super::machine::Machine;

/// Runs the workflow's script on a clean system. Returns a summary.
pub(crate) async fn release_gate() -> String {
    let machine = Machine::boot().await;
    machine.copy(&repository("tests/deploy/setup/try-package.sh"), "try-package.sh");

    machine
        .assert_prints("./try-package.sh overdue_new.deb", "no problems found")
        .await;

    "the release workflow's script: installed, set up, an order closed".to_owned()
}
