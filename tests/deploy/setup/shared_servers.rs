//! Setup on servers that others use.

use super::machine::{Machine, documented};
use super::mall;

/// Files and processes of the servers.
const SERVERS: &str = "find /etc/rabbitmq /etc/postgresql -printf '%p %C@\n' | sort
    systemctl show --property=MainPID 'postgresql@*' rabbitmq-server";

pub(crate) async fn shared_servers() -> String {
    let machine = Machine::boot().await;
    machine.run("apt install ./overdue_new.deb").await;
    machine.prints("! overdue setup", "apt install postgresql").await;
    machine
        .run("apt install postgresql rabbitmq-server; rabbitmqctl add_vhost mall")
        .await;
    let servers = machine.run(SERVERS).await;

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
        machine.refuses("overdue setup", "that setup did not create").await;
        machine.run(delete).await;
    }

    given_database_is_used(&machine).await;
    assert_eq!(machine.run(SERVERS).await, servers);

    let printed = machine.run(&documented("RabbitMQ")).await;
    assert!(
        !printed.contains("not verified: alarms") && !printed.contains("was left alone"),
        "{printed}"
    );

    mall::install(&machine, "examples/shops/mall.toml").await;
    machine
        .refuses("overdue setup --shop-file shop.toml", "overdue shop forget")
        .await;
    machine.prints(&documented("The mode"), " watching.").await;
    "foreign names refused; a given database used; no server reconfigured or restarted".to_owned()
}

async fn given_database_is_used(machine: &Machine) {
    machine.create_database("given").await;
    machine
        .refuses(
            "overdue setup --database-url postgres://given:wrong@127.0.0.1/given",
            "password",
        )
        .await;

    let printed = machine
        .run("overdue setup --database-url-file database-url --console-listen 0.0.0.0:8000")
        .await;
    for expected in ["was left alone", "http://0.0.0.0:8000/console", " live."] {
        assert!(printed.contains(expected), "{printed}");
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
