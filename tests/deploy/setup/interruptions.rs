//! A setup that is killed again and again, each time a little later.

use super::machine::{Machine, documented_commands};
use super::mall;

/// Kills setup and its child processes when it prints a step for the first time. Ends when a run has no new step.
const KILL_AT_EACH_STEP: &str = include_str!("kill-at-each-step.sh");

/// Checks that an interrupted setup can be completed, and survives a reboot and a restore. Returns a summary.
pub(crate) async fn interrupted() -> String {
    let mut machine = Machine::boot().await;
    mall::install(&machine, "examples/shops/mall.toml").await;
    machine.run(mall::WITHOUT_GATEWAY).await;
    machine
        .run("apt install ./overdue_new.deb postgresql rabbitmq-server")
        .await;

    machine.run(KILL_AT_EACH_STEP).await;
    let steps = machine.run("cat seen").await;
    for step in [
        "create the database overdue",
        "RabbitMQ user",
        "migrate",
        "watch start",
        "enable and restart",
    ] {
        assert!(steps.contains(step), "not killed at {step}:\n{steps}");
    }

    let output = machine.run("overdue setup").await;
    assert!(
        output.contains("Nothing needed to change") && output.contains(" dry run."),
        "{output}"
    );
    machine
        .run("curl -fsL -u admin:$(cat /etc/overdue/logins/console-password) 127.0.0.1:8470/console")
        .await;

    machine.run("overdue go-live --force").await;
    mall::create_order(&machine, 1).await;
    machine.reboot().await;
    mall::wait_for_orders_to_close(&machine).await;

    backup_is_restored_on_new_servers(&machine).await;
    machine
        .assert_prints(&documented_commands("Start again"), " dry run.")
        .await;
    format!(
        "killed at {} steps, and completed as a dry run; reboot; restore",
        steps.lines().count()
    )
}

async fn backup_is_restored_on_new_servers(machine: &Machine) {
    machine.run(&documented_commands("Back up")).await;

    let lose_all = "systemctl stop 'overdue@*'
        rm -r /etc/overdue /var/lib/overdue
        version=$(ls /etc/postgresql)
        pg_dropcluster --stop $version main; pg_createcluster --start $version main
        rabbitmqctl stop_app; rabbitmqctl reset; rabbitmqctl start_app";
    machine.run(lose_all).await;

    machine.assert_prints(&documented_commands("Restore"), " live.").await;
    machine.assert_prints("overdue order show 1", "closed").await;
}
