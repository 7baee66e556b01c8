//! The examples of docs/operations/server.md, and mistakes in the settings, on a machine that is live.

use super::machine::{Machine, documented_commands, guide_commands};

/// Runs the scenarios in turn on one machine, because booting and installing one is slow.
pub(super) async fn check(machine: &Machine) {
    invalid_invocations_are_rejected(machine).await;
    invalid_settings_are_rejected(machine).await;
    mistyped_dry_run_stops_a_service(machine).await;
    owner_login_stays_private(machine).await;
    commands_read_settings_as_systemd_does(machine).await;
    optional_roles_start(machine).await;
    lost_passwords_are_replaced(machine).await;
    problems_are_reported(machine).await;
    gateway_account_changes(machine).await;

    machine.run("apt remove overdue").await;
    let list_active_units = "systemctl list-units --state=active --no-legend 'overdue*'";
    assert_eq!(machine.run(list_active_units).await, "");
}

async fn invalid_invocations_are_rejected(machine: &Machine) {
    let files = "sed s/shop-password/wrong/ shop.toml >wrong.toml
        sed s/@localhost/@127.0.0.1/ shop.toml >other.toml
        sed 's|localhost/mall|&?socket=/tmp/mysql.sock|' shop.toml >socket.toml
        ln -s /run/mysqld/mysqld.sock /tmp/mysql.sock";
    machine.run(files).await;

    for (command, expected) in [
        ("overdue setup --shop-file wrong.toml", "overdue shop check"),
        ("overdue setup --shop-file other.toml", "without a dry run"),
        ("overdue setup --shop-file socket.toml", "instead of a socket"),
        ("overdue setup --database-url postgres://127.0.0.1/other", "another URL"),
        ("overdue setup --console-listen 127.0.0.1:5432", "in use"),
        (
            "OVERDUE_SHARDS=2 overdue setup",
            "would not get these settings: OVERDUE_SHARDS",
        ),
        (
            "flock /usr/lib/systemd/system/overdue@.service overdue setup",
            "is running",
        ),
    ] {
        machine.assert_rejected(command, expected).await;
    }
}

/// Appends one invalid line at a time to the valid settings, of which it leaves a copy in `good.env`.
async fn invalid_settings_are_rejected(machine: &Machine) {
    machine.run("cp /etc/overdue/overdue.env good.env").await;

    for (line, expected) in [
        ("export OVERDUE_SHARDS=2", "without `export`"),
        ("OVERDUE_SHARDS=many", "OVERDUE_SHARDS"),
        (
            "OVERDUE_ALIPAY_PUBLIC_KEY_FILE=/root/alipay.pub",
            "services cannot read",
        ),
        ("OVERDUE_ALIPAY_APP_ID=2021000000000009", "2021000000000001"),
        ("OVERDUE_SHOP_FILE=", "shop's table"),
        ("OVERDUE_WATCH=true", "would stop Overdue"),
    ] {
        machine
            .run(&format!("echo '{line}' | cat good.env - >/etc/overdue/overdue.env"))
            .await;
        machine.assert_rejected("overdue setup", expected).await;
    }
    machine.run("cp good.env /etc/overdue/overdue.env").await;

    machine
        .run("echo OVERDUE_WECHAT_MCHID=1 >/etc/overdue/worker.env")
        .await;
    machine.assert_rejected("overdue setup", "worker.env").await;
    machine.run("rm /etc/overdue/worker.env").await;
}

async fn mistyped_dry_run_stops_a_service(machine: &Machine) {
    machine
        .run("echo 'OVERDUE_WATCH: true' >/etc/overdue/worker.env; systemctl restart overdue@worker")
        .await;
    machine
        .wait_until("journalctl -u overdue@worker | grep 'line 1 of /etc/overdue/worker.env.*does not start'")
        .await;

    machine
        .run("rm /etc/overdue/worker.env; systemctl restart overdue@worker")
        .await;
}

/// The services must not get the login in `credentials/database-url`, even through a backup copy of that file.
async fn owner_login_stays_private(machine: &Machine) {
    machine
        .run("sed -i.bak s/127.0.0.1/localhost/ /etc/overdue/credentials/database-url")
        .await;
    machine.assert_rejected("overdue setup", "would share that login").await;

    machine
        .run("cd /etc/overdue/credentials; rm database-url; chmod 644 *.bak; overdue setup")
        .await;
    machine
        .run("! runuser -u nobody -G overdue-credentials cat /etc/overdue/credentials/database-url.bak")
        .await;
}

/// Declares the current Alipay account as the previous one, and configures a new one.
async fn gateway_account_changes(machine: &Machine) {
    let change = "grep OVERDUE_ALIPAY good.env | sed s/OVERDUE_/OVERDUE_PREVIOUS_/ >>/etc/overdue/overdue.env
        printf 'OVERDUE_ALIPAY_APP_ID=2021000000000009\nOVERDUE_GATEWAY=alipay\n' >>/etc/overdue/overdue.env";
    machine.run(change).await;

    // The simulator may reject the new account in the final `doctor`.
    machine.assert_prints("overdue setup || [ $? = 1 ]", " live.").await;
    machine.assert_prints("overdue gateway list", "2021000000000009").await;
}

/// Compares how Overdue and systemd parse spaces, quotes and escapes in an environment file.
async fn commands_read_settings_as_systemd_does(machine: &Machine) {
    for value in [
        " a b \r",
        "pa$s # word",
        "it's",
        r#""a\"b\n" 'c'"#,
        "a\\\nb",
        "'a\nb'",
        r"a\b",
    ] {
        machine
            .run(&format!("cat >overdue.env <<'END'\nOVERDUE_SHOP_KEY_ID={value}\nEND"))
            .await;

        let read_by_overdue =
            "overdue settings --settings-dir /root --json | jq -r '.[] | select(.source != \"flag\").value'";
        let read_by_systemd =
            "systemd-run --quiet --pipe -p EnvironmentFile=/root/overdue.env printenv OVERDUE_SHOP_KEY_ID";
        assert_eq!(
            machine.run(read_by_overdue).await,
            machine.run(read_by_systemd).await,
            "{value:?}"
        );
    }
}

async fn optional_roles_start(machine: &Machine) {
    let webhooks = r#"cd /etc/overdue/credentials; umask 077
        echo "whsec_$(head -c32 /dev/urandom | base64)" >crm.key
        echo '[[endpoint]]
              name = "crm"
              url = "http://127.0.0.1:9000/hooks"
              types = ["order.closed"]
              allow_private = true
              key_files = ["/etc/overdue/credentials/crm.key"]' >webhooks.toml
        echo OVERDUE_WEBHOOKS=$PWD/webhooks.toml >>../overdue.env"#;
    machine.run(webhooks).await;

    machine
        .assert_prints(&documented_commands("Console, API and webhooks"), " live.")
        .await;
    machine.run("systemctl is-active overdue@webhooks").await;
    let request = "curl -fs --oauth2-bearer $(cat /etc/overdue/credentials/api-token) 127.0.0.1:8480/orders/1";
    machine.assert_prints(request, "closed").await;
}

async fn lost_passwords_are_replaced(machine: &Machine) {
    machine
        .run("systemctl restart rabbitmq-server; cd /etc/overdue; rm logins/worker-* credentials/console-*")
        .await;

    let output = machine.run("overdue setup").await;
    assert!(
        output.contains("update the database user overdue_worker_login"),
        "{output}"
    );
    assert!(output.contains("admin, password"), "{output}");
    assert!(
        !output.contains("note: RabbitMQ"),
        "the node has loaded its settings: {output}"
    );
}

async fn problems_are_reported(machine: &Machine) {
    machine
        .run("systemctl is-active overdue-notify.timer; systemctl stop overdue-notify.timer")
        .await;
    machine.run("apt install bsd-mailx; useradd --create-home owner").await;

    let by_mail = guide_commands(4).replace("owner@example.com", "owner");
    machine.follow_step(4, &by_mail).await;
    machine
        .wait_until("grep 'Subject: Overdue on shop: no problems found' /var/mail/owner")
        .await;

    // The timer's schedule is shortened, and the timer itself starts the service.
    let stop_worker = r"systemctl stop overdue@worker
        printf '[Timer]\nOnActiveSec=1\nAccuracySec=1\n' |
            install -D -m 644 /dev/stdin /run/systemd/system/overdue-notify.timer.d/soon.conf
        systemctl daemon-reload; systemctl start overdue-notify.timer";
    machine.run(stop_worker).await;
    machine
        .wait_until("grep 'role worker: no process runs it' /var/mail/owner")
        .await;

    let start_chat_server = r#"echo 'printf "HTTP/1.0 204 OK\r\n\r\n"; cat >>/root/chat.log' >chat.sh
        systemd-run socat TCP-LISTEN:9001,bind=127.0.0.1,fork 'EXEC:sh /root/chat.sh'"#;
    machine.run(start_chat_server).await;
    machine.wait_until("curl -fs 127.0.0.1:9001").await;

    machine
        .run(&documented_commands("Chat webhook").replace("https://chat.example.com", "http://127.0.0.1:9001"))
        .await;
    machine
        .wait_until("grep '\"text\": \"Overdue on shop.*role worker' chat.log")
        .await;
}
