//! An installation from the archive, with the commands of the manual.

use tests::manual::{code_blocks, section};

use super::faults;
use super::machine::Machine;
use crate::package::find_artifact;

/// Installs and upgrades from the archive, and tries the faults on the same machine. Returns a summary.
pub(crate) async fn from_archive() -> String {
    let install = code_blocks(
        &section("docs/guides/other-installations.md", "Other Linux systems"),
        "sh",
    )
    .concat();
    let machine = Machine::boot().await;
    machine.copy(&find_artifact(".tar.gz"), "overdue-new-linux-any.tar.gz");
    machine.run("apt install postgresql rabbitmq-server").await;

    machine.run(&install).await;
    faults::old_versions_are_rejected(&machine).await;
    machine.assert_prints("overdue setup", " live.").await;

    machine.run(&install).await;
    machine.assert_prints("overdue setup", "enable and restart").await;
    machine
        .run("grep ^OVERDUE_RECONCILE /etc/overdue/overdue.env; systemctl is-active overdue-notify.timer")
        .await;

    faults::failed_commands_are_reported(&machine).await;
    faults::failed_queries_are_reported(&machine).await;
    faults::settings_are_checked_after_a_lost_password(&machine).await;
    "installed and upgraded; old versions, failed commands and failed queries change nothing".to_owned()
}
