//! `overdue dev` and `overdue demo` on the servers that they start themselves.

use std::net::{TcpListener, TcpStream};

use local_servers::{Ports, Profile, Server, Servers};
use tests::{DevFolder, Process, eventually};

use crate::commands::assert_fails_with;

const CREATE_ORDER: &str = "overdue stock add tea 10; overdue order create A-1 --item tea=2 --payment-timeout 5s";

/// Starts `overdue dev` with a long sweep grace, so that the sweep cannot hide a lost message.
async fn start_dev(folder: &DevFolder) -> Process {
    DevFolder::start(folder.overdue(&["dev", "--sweep-grace", "1h"])).await
}

async fn wait_for_order_to_close(folder: &DevFolder) {
    let show = async || folder.second_terminal("overdue order show A-1 --json").await;
    eventually("the order is closed", async || {
        show().await.contains(r#""status": "closed""#)
    })
    .await;
}

fn ports(servers: &Servers) -> Ports {
    servers.state().unwrap().unwrap().ports
}

/// Waits, because a killed process keeps its ports until its last thread has exited.
async fn wait_for_ports_to_close(ports: Ports) {
    let ports = [
        ports.postgres,
        ports.amqp,
        ports.management,
        ports.distribution,
        ports.epmd,
    ];

    let is_closed = |port| TcpStream::connect(("127.0.0.1", port)).is_err();
    eventually("no server listens", async || ports.into_iter().all(is_closed)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_printed_commands_close_an_order_and_ctrl_c_stops_everything() {
    let _permit = tests::heavy_load_permit().await;
    let folder = DevFolder::create();
    let mut dev = start_dev(&folder).await;

    let log = dev.log_text();
    let console_url = log.split_whitespace().find(|word| word.ends_with("/console")).unwrap();
    let (_, instructions) = log.split_once("same folder:").unwrap();
    let (commands, _) = instructions.split_once("\n\n").unwrap();

    folder.shell(commands).await;
    wait_for_order_to_close(&folder).await;
    folder
        .second_terminal("overdue healthcheck --ready; overdue topology verify; overdue audit")
        .await;

    let second_start = folder.overdue(&["dev"]).output().await.unwrap();
    assert_fails_with(&second_start, 2, &format!("as process {}", dev.id()));
    assert_fails_with(&second_start, 2, console_url);

    // A terminal signals the whole process group.
    folder.shell(&format!("kill -s INT -- -{}", dev.id())).await;
    assert!(dev.wait_for_exit().await.success());
    assert_eq!(
        Server::ALL.map(|server| folder.servers().process_id(server)),
        [None, None]
    );
    wait_for_ports_to_close(ports(&folder.servers())).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_start_right_after_sigkill_closes_the_stored_order() {
    let _permit = tests::heavy_load_permit().await;
    let folder = DevFolder::create();
    let dev = start_dev(&folder).await;
    folder.second_terminal(CREATE_ORDER).await;

    dev.kill().await;
    let dev = start_dev(&folder).await;

    wait_for_order_to_close(&folder).await;
    dev.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_start_adopts_a_surviving_server_and_moves_a_crashed_one_to_a_free_port() {
    let _permit = tests::heavy_load_permit().await;
    let folder = DevFolder::create();
    let servers = folder.servers();
    let dev = start_dev(&folder).await;
    folder.second_terminal(CREATE_ORDER).await;
    let broker = servers.process_id(Server::RabbitMq).unwrap();

    // The only child is the supervisor, which would stop both servers.
    folder.shell(&format!("kill -KILL $(pgrep -P {})", dev.id())).await;
    dev.kill().await;

    servers.kill(Server::Postgres);
    let _other_program = TcpListener::bind(("127.0.0.1", ports(&servers).postgres)).unwrap();
    let dev = start_dev(&folder).await;

    wait_for_order_to_close(&folder).await;
    assert_eq!(servers.process_id(Server::RabbitMq), Some(broker));

    dev.stop().await;
    wait_for_ports_to_close(ports(&servers)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_settings_of_another_deployment_are_ignored() {
    let _permit = tests::heavy_load_permit().await;
    let folder = DevFolder::create();
    let mut command = folder.overdue(&["dev", "--payment-timeouts", "7s,45m"]);
    command.envs([
        ("OVERDUE_DATABASE_URL", "postgres://overdue@127.0.0.1:9/production"),
        ("OVERDUE_SHOP_FILE", "production.toml"),
        ("RABBITMQ_MNESIA_DIR", "/dev/null/production"),
    ]);

    let dev = DevFolder::start(command).await;
    let settings = folder
        .shell("export OVERDUE_WEBHOOKS=production; eval \"$(overdue dev env)\"; env")
        .await;

    assert!(
        dev.log_text()
            .contains("ignoring the settings of another deployment: OVERDUE_DATABASE_URL")
    );
    assert!(settings.contains("OVERDUE_PAYMENT_TIMEOUTS=7s,45m"));
    assert_eq!(
        settings
            .lines()
            .find(|line| line.starts_with("OVERDUE_") && line.contains("production")),
        None
    );

    dev.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_broker_stops_although_its_process_id_file_was_deleted() {
    let _permit = tests::heavy_load_permit().await;
    let folder = DevFolder::create();
    let dev = start_dev(&folder).await;

    std::fs::remove_file(folder.path().join(".overdue/rabbitmq/pid")).unwrap();
    dev.stop().await;

    wait_for_ports_to_close(ports(&folder.servers())).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_demo_without_urls_leaves_no_data() {
    let _permit = tests::heavy_load_permit().await;
    let folder = DevFolder::create();

    let output = folder.shell("TMPDIR=$PWD overdue demo --orders 20 2>&1").await;

    assert!(output.contains("temporary data"), "{output}");
    assert_eq!(folder.shell("find . -mindepth 1").await, "", "{output}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_killed_demo_leaves_no_servers() {
    let _permit = tests::heavy_load_permit().await;
    let folder = DevFolder::create();
    let mut command = folder.overdue(&["demo", "--orders", "20"]);
    command.env("TMPDIR", folder.path());
    let demo = DevFolder::start_until(command, "Console:").await;

    let mut paths = std::fs::read_dir(folder.path())
        .unwrap()
        .map(|entry| entry.unwrap().path());
    let data = paths.find(|path| path.join("state").exists()).unwrap();
    let ports = ports(&Servers::at(&data, Profile::Development).unwrap());
    demo.kill().await;

    eventually("the data is deleted", async || !data.exists()).await;
    wait_for_ports_to_close(ports).await;
}
