//! The upgrade of a live installation that was made by hand with the last release.

use std::path::Path;

use tests::run_script;

use super::machine::Machine;
use super::mall;

const INSTALL_BY_HAND: &str = r"rabbitmqctl add_vhost overdue
    rabbitmqctl add_user overdue secret
    rabbitmqctl set_permissions --vhost overdue overdue '.*' '.*' '.*'
    runuser -u postgres -- psql -c 'alter user overdue createrole'

    install -m 700 -d /etc/overdue/credentials
    install -m 600 database-url /etc/overdue/credentials/
    install -m 600 /dev/stdin /etc/overdue/credentials/amqp-url <<<amqp://overdue:secret@127.0.0.1/overdue
    install -m 644 shop.toml /etc/overdue/
    printf 'OVERDUE_SHOP_FILE=/etc/overdue/shop.toml\nOVERDUE_PAYMENT_TIMEOUTS=1m\n' >>/etc/overdue/overdue.env

    set -a
    . /etc/overdue/overdue.env
    OVERDUE_DATABASE_URL_FILE=/etc/overdue/credentials/database-url
    OVERDUE_AMQP_URL_FILE=/etc/overdue/credentials/amqp-url
    overdue migrate --roles
    overdue topology declare
    systemctl enable --now overdue@relay overdue@worker overdue@sweep overdue.target";

const PRINT_CONFIGURATION: &str = "cat /etc/overdue/{overdue.env,shop.toml,credentials/*-url}";

/// Fails unless every role runs the installed program.
const CHECK_RUNNING_BINARIES: &str = "for role in relay worker sweep console; do
        test /proc/$(systemctl show --value --property=MainPID overdue@$role)/exe -ef /usr/bin/overdue
    done";

/// Installs the last release by hand, and upgrades it while an order is pending. Returns a summary.
pub(crate) async fn upgrade() -> String {
    let released = run_script("package-before", &[]).await;
    let machine = Machine::boot().await;
    machine.copy(Path::new(released.trim()), "released.deb");

    mall::install(&machine, "tests/shops/released/schema-33/mall.toml").await;
    machine.run(mall::WITHOUT_GATEWAY).await;
    machine
        .run("apt install ./released.deb postgresql rabbitmq-server")
        .await;
    machine.create_database("overdue").await;
    machine.run(INSTALL_BY_HAND).await;

    mall::create_order(&machine, 1).await;
    mall::wait_for_orders_to_close(&machine).await;
    let files = machine.run(PRINT_CONFIGURATION).await;

    // The second round upgrades an installation that setup has completed.
    mall::create_order(&machine, 2).await;
    for _ in 0..2 {
        machine.run("apt install --reinstall ./overdue_new.deb").await;
        machine
            .assert_prints(
                "overdue setup --dry-run",
                "would run overdue migrate --roles\nwould run overdue topology",
            )
            .await;
        machine.assert_prints("overdue setup", " live.").await;
        machine.run(CHECK_RUNNING_BINARIES).await;
    }

    mall::wait_for_orders_to_close(&machine).await;
    machine.run("overdue audit").await;
    machine
        .assert_prints("overdue order show 1 --json", r#""status": "closed""#)
        .await;
    assert_eq!(machine.run(PRINT_CONFIGURATION).await, files);

    watch_by_variable_continues(&machine).await;
    "from the last release's package: settings and mode kept, a pending order closed".to_owned()
}

/// Setup continues a dry run that only `OVERDUE_WATCH` had started.
async fn watch_by_variable_continues(machine: &Machine) {
    let start = "systemctl stop 'overdue@*'
        echo OVERDUE_WATCH=true >>/etc/overdue/overdue.env
        systemctl restart overdue.target";
    machine.run(start).await;
    machine.wait_until("overdue doctor 2>&1 | grep 'is in a dry run'").await;

    machine
        .assert_prints(
            "sed -i /OVERDUE_WATCH/d /etc/overdue/overdue.env; overdue setup",
            " dry run.",
        )
        .await;
}
