//! `overdue setup` on PostgreSQL and RabbitMQ servers that other applications also use.

use super::machine::{Machine, documented_commands};
use super::mall;

/// Prints the servers' configuration files and process IDs, to detect a change or a restart.
const PRINT_SERVER_STATE: &str = "find /etc/rabbitmq /etc/postgresql -printf '%p %C@\n' | sort
    systemctl show --property=MainPID 'postgresql@*' rabbitmq-server";

/// Checks that setup leaves the objects and configuration of other applications alone. Returns a summary.
pub(crate) async fn shared_servers() -> String {
    let machine = Machine::boot().await;
    machine.run("apt install ./overdue_new.deb").await;
    machine.assert_prints("! overdue setup", "apt install postgresql").await;
    machine
        .run("apt install postgresql rabbitmq-server; rabbitmqctl add_vhost mall")
        .await;
    let state_before = machine.run(PRINT_SERVER_STATE).await;

    // Setup must not take over a database, virtual host or user that happens to have one of its names.
    for (create, delete) in [
        (
            "runuser -u postgres createdb overdue",
            "runuser -u postgres dropdb overdue",
        ),
        (
            "runuser -u postgres createuser overdue_worker",
            "runuser -u postgres dropuser overdue_worker",
        ),
        ("rabbitmqctl add_vhost overdue", "rabbitmqctl delete_vhost overdue"),
        (
            "rabbitmqctl add_user overdue-relay secret",
            "rabbitmqctl delete_user overdue-relay",
        ),
    ] {
        machine.run(create).await;
        machine
            .assert_rejected("overdue setup", "that setup did not create")
            .await;
        machine.run(delete).await;
    }

    given_database_is_used(&machine).await;
    assert_eq!(machine.run(PRINT_SERVER_STATE).await, state_before);

    let output = machine.run(&documented_commands("RabbitMQ")).await;
    assert!(
        !output.contains("not verified: alarms") && !output.contains("was left alone"),
        "{output}"
    );

    mall::install(&machine, "examples/shops/mall.toml").await;
    machine
        .assert_rejected("overdue setup --shop-file shop.toml", "overdue shop forget")
        .await;
    machine
        .assert_prints(&documented_commands("The mode"), " dry run.")
        .await;
    "name conflicts rejected; a given database used; no server reconfigured or restarted".to_owned()
}

async fn given_database_is_used(machine: &Machine) {
    machine.create_database("given").await;
    machine
        .assert_rejected(
            "overdue setup --database-url postgres://given:wrong@127.0.0.1/given",
            "password",
        )
        .await;

    let output = machine
        .run("overdue setup --database-url-file database-url --console-listen 0.0.0.0:8000")
        .await;
    for expected in ["was left alone", "http://0.0.0.0:8000/console", " live."] {
        assert!(output.contains(expected), "{output}");
    }
    let roles = "psql $(cat database-url) -Atc \"select count(*) from pg_roles where rolname ~ 'overdue'\"";
    assert_eq!(machine.run(roles).await, "0");

    machine
        .run("overdue stock add tea 10; overdue order create A-1 --item tea=2 --payment-timeout 1s")
        .await;
    machine
        .wait_until("psql $(cat database-url) -Atc 'select status from orders' | grep -x closed")
        .await;
}
