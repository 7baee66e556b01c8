//! `overdue setup` with servers that are too old, and with commands and queries that fail.

use super::machine::Machine;

pub(super) async fn old_versions_are_rejected(machine: &Machine) {
    for (program, edit, expected) in [
        (
            "runuser",
            r#"s/("version" : ")[^"]*/\114.9/"#,
            "PostgreSQL 14.9 is too old",
        ),
        (
            "rabbitmqctl",
            r#"s/("rabbitmq_version":")[^"]*/\13.13.1/"#,
            "RabbitMQ 3.13.1: ",
        ),
        ("systemctl", "s/^[0-9].*/250/", "systemd 250 is too old"),
    ] {
        let script = format!(r#"{program} "$@" | sed -E '{edit}'"#);
        machine.assert_rejected(&setup_with(program, &script), expected).await;
    }
}

pub(super) async fn failed_commands_are_reported(machine: &Machine) {
    for (program, argument) in [("systemctl", "ActiveState"), ("getent", "overdue-credentials")] {
        let script = format!(r#"case "$*" in *{argument}*) echo out of order >&2; exit 1; esac; {program} "$@""#);
        machine
            .assert_rejected(&setup_with(program, &script), "out of order")
            .await;
    }
}

pub(super) async fn failed_queries_are_reported(machine: &Machine) {
    // Running roles could restart without their tables, which would look like a change by setup.
    machine.run("systemctl stop 'overdue@*'").await;

    for (table, setup) in [
        ("order_book", "overdue setup"),
        ("gateways", "overdue setup"),
        ("watch_mode", "overdue setup --dry-run"),
    ] {
        machine
            .run(&psql(&format!("alter table {table} rename to hidden")))
            .await;
        machine
            .assert_rejected(setup, &format!("\"{table}\" does not exist"))
            .await;
        machine
            .run(&psql(&format!("alter table hidden rename to {table}")))
            .await;
    }
}

pub(super) async fn settings_are_checked_after_a_lost_password(machine: &Machine) {
    machine.run(&psql("alter role overdue_owner password null")).await;
    machine.run("echo OVERDUE_WATCH=true >>/etc/overdue/overdue.env").await;

    machine.assert_prints("! overdue setup", "would stop Overdue").await;
}

/// Returns commands that run setup with a script in place of a program. The script can call the real one.
fn setup_with(program: &str, script: &str) -> String {
    let file = format!("/usr/local/sbin/{program}");
    let content = format!("#!/bin/sh\nPATH=/usr/sbin:/usr/bin\n{script}");

    format!("trap 'rm {file}' EXIT; install /dev/stdin {file} <<'END'\n{content}\nEND\noverdue setup")
}

fn psql(statement: &str) -> String {
    format!("runuser -u postgres -- psql overdue -c '{statement}'")
}
