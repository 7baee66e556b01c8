//! The image, and the file that runs it beside its servers.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use serde_json::Value;
use tests::manual::{code_blocks, section};
use tests::{World, repository, script};
use tokio::net::UdpSocket;
use tokio::process::Command;
use url::Url;

use crate::tools::{succeeds, tool, yaml};

const COMPOSE: &str = "deploy/docker/compose.yaml";
const DOCS: &str = "usr/share/doc/overdue/docs";

/// What linters and schemas say.
pub(crate) async fn files() -> String {
    succeeds(tool("hadolint").arg("deploy/docker/Dockerfile")).await;
    succeeds(tool("check-jsonschema").args(["--builtin-schema", "vendor.compose-spec", COMPOSE])).await;
    let services = services().await;
    for (name, Service { command, .. }) in &services {
        succeeds(
            tool(tests::binary().to_str().expect("a path"))
                .args(command)
                .arg("--help"),
        )
        .await;
        assert!(!command.is_empty(), "{name}");
    }
    secrets_are_completed_and_kept().await;
    format!(
        "linted and valid; the commands of {} services are understood",
        services.len()
    )
}

/// Secrets of an earlier version lack those of the console. New passwords would lock Overdue out of its volumes.
async fn secrets_are_completed_and_kept() {
    let folder = std::env::temp_dir().join(format!("overdue-secrets-{}", std::process::id()));
    let secrets = create_secrets(&folder).await;
    let read = |name: &str| std::fs::read_to_string(secrets.join(name)).expect("a secret");
    let before = ["database-url", "amqp-url", "api-token"].map(read);
    for name in ["console-password", "console-users.toml"] {
        std::fs::remove_file(secrets.join(name)).expect("a secret");
    }
    create_secrets(&folder).await;
    assert_eq!(["database-url", "amqp-url", "api-token"].map(read), before);
    for (name, secret) in yaml(COMPOSE).await["secrets"].as_object().expect("secrets") {
        assert!(
            folder.join(secret["file"].as_str().expect("a file")).is_file(),
            "{name}"
        );
    }
    std::fs::remove_dir_all(folder).expect("the folder");
}

/// Runs a copy of the script `secrets` in this folder, and returns the folder of the secrets.
pub(crate) async fn create_secrets(folder: &Path) -> PathBuf {
    std::fs::create_dir_all(folder).expect("a folder");
    std::fs::copy(repository("deploy/docker/secrets"), folder.join("secrets")).expect("the script");
    succeeds(tool("sh").arg(folder.join("secrets"))).await;
    folder.join("secrets.d")
}

/// Builds the image, unpacks it, and runs the services of the compose file from it, one after the other.
pub(crate) async fn built_and_run() -> String {
    let paths = script("image", &[]).await;
    let (root, said) = paths.trim().split_once('\n').expect("two paths");
    let root = Path::new(root);
    let inspected = std::fs::read(said).expect("what the image says of itself");
    let image: Value = serde_json::from_slice::<Value>(&inspected).expect("JSON")["Docker"]["config"].clone();
    assert_eq!(
        (&image["User"], &image["Entrypoint"][0]),
        (&"65532:65532".into(), &"/overdue".into()),
        "{image}"
    );
    assert_eq!(
        image["Healthcheck"]["Test"],
        serde_json::json!(["CMD", "/overdue", "healthcheck"])
    );
    assert_eq!(image["Labels"]["org.opencontainers.image.title"], "Overdue");
    // Two builds at two places: the one in the image, and the one that is released.
    let program = |path: &Path| std::fs::read(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
    let ours = program(&repository("target/dist/overdue"));
    assert!(
        program(&root.join("overdue")) == ours,
        "the same sources gave two different programs"
    );
    succeeds(
        tool("setpriv")
            .args(["--reuid=65532", "head", "own-tables.md"])
            .current_dir(root.join(DOCS)),
    )
    .await;

    let world = World::bare(&[]).await;
    world.execute("drop schema public cascade; create schema public").await;
    names_lead_home().await;
    std::fs::write(root.join("etc/resolv.conf"), "nameserver 127.0.0.77\n").expect("the resolver's file");
    secrets(&world, root).await;
    let services = services().await;
    for job in ["migrate", "topology"] {
        let Service { command, environment } = &services[job];
        succeeds(contained(root, environment).args(command)).await;
    }
    let mut roles = Vec::new();
    for (number, (name, Service { command, environment })) in services
        .iter()
        .filter(|(name, _)| !["migrate", "topology"].contains(&name.as_str()))
        .enumerate()
    {
        let mut started = contained(root, environment);
        let address = format!("127.0.0.78:{}", 18080 + number);
        started.args(command).env("OVERDUE_LISTEN", &address);
        let role = world.start_command(started);
        role.says("running").await;
        let healthy = ["healthcheck", "--ready"];
        let check = async || {
            contained(root, environment)
                .args(healthy)
                .env("OVERDUE_LISTEN", &address)
                .status()
                .await
        };
        tests::eventually(&format!("{name} is healthy"), async || {
            check().await.expect("it runs").success()
        })
        .await;
        if name == "console" {
            console_needs_its_password(root, &address).await;
        }
        roles.push(role);
    }
    commands_of_the_manual_close_an_order(root, &services).await;
    for role in roles {
        role.stop().await;
    }
    world.close().await;
    let size = ours.len() / 1_000_000;
    format!(
        "built by buildah, {size} MB, the program byte for byte the one that is released; {} services of compose.yaml run from it; the console accepts its password; the manual's order closed",
        services.len()
    )
}

async fn console_needs_its_password(root: &Path, address: &str) {
    let password = std::fs::read_to_string(root.join("run/secrets/console-password")).expect("the password");
    for (password, status) in [(password.trim(), 200), ("another password", 401)] {
        let request = reqwest::Client::new()
            .get(format!("http://{address}/console"))
            .basic_auth("admin", Some(password));
        assert_eq!(request.send().await.expect("an answer").status(), status);
    }
}

/// Runs each `docker compose exec` of the manual with the settings of its service. The last one shows the order.
async fn commands_of_the_manual_close_an_order(root: &Path, services: &BTreeMap<String, Service>) {
    let block = code_blocks(&section("docs/containers.md", "Docker Compose"), "sh").remove(0);
    let commands = block
        .lines()
        .filter_map(|line| line.split('#').next()?.split_once("docker compose exec "));
    let commands: Vec<Vec<&str>> = commands.map(|(_, words)| words.split_whitespace().collect()).collect();
    let run = async |words: &[&str]| {
        assert_eq!(words[1], "/overdue");
        succeeds(contained(root, &services[words[0]].environment).args(&words[2..])).await
    };
    let (show, others) = commands.split_last().expect("commands");
    for command in others {
        run(command).await;
    }
    tests::eventually("the order is closed", async || run(show).await.contains("closed")).await;
}

/// How the compose file runs the program.
struct Service {
    command: Vec<String>,
    environment: BTreeMap<String, String>,
}

/// Those of our image.
async fn services() -> BTreeMap<String, Service> {
    let compose = yaml(COMPOSE).await;
    let image = &compose["x-overdue"]["image"];
    let services = compose["services"].as_object().expect("services").iter();
    let ours = services.filter(|(_, service)| service["image"] == *image);
    ours.map(|(name, service)| {
        assert_eq!(
            (&service["read_only"], &service["cap_drop"][0]),
            (&true.into(), &"ALL".into()),
            "{name}"
        );
        let command = serde_json::from_value(service["command"].clone()).expect("words");
        let environment = serde_json::from_value(service["environment"].clone()).expect("names and texts");
        (name.clone(), Service { command, environment })
    })
    .collect()
}

/// The program in the image, as the image's user, with nothing around it.
fn contained(root: &Path, environment: &BTreeMap<String, String>) -> Command {
    let mut command = Command::new("/usr/sbin/chroot");
    command
        .env_clear()
        .args(["--userspec=65532:65532"])
        .arg(root)
        .arg("/overdue")
        .envs(environment)
        .kill_on_drop(true);
    command
}

/// Mounts the secrets as Compose does. The servers are those of the world, under the names that they have there.
async fn secrets(world: &World, root: &Path) {
    let (created, folder) = (create_secrets(&root.join("run/script")).await, root.join("run/secrets"));
    std::fs::create_dir_all(&folder).expect("a folder");
    for name in yaml(COMPOSE).await["secrets"].as_object().expect("secrets").keys() {
        std::fs::copy(created.join(name), folder.join(name)).expect("a secret");
    }
    let under = |name: &str, url: &str| {
        let mut url: Url = url.parse().expect("a URL");
        url.set_host(Some(name)).expect("a host");
        url.to_string()
    };
    let management = tests::env("OVERDUE_MANAGEMENT_URL");
    for (name, value) in [
        ("database-url", under("postgres", &world.database_url)),
        ("amqp-url", under("rabbitmq", &world.amqp_url)),
        ("management-url", under("rabbitmq", &management)),
    ] {
        std::fs::write(folder.join(name), value).expect("a secret");
    }
}

/// A name server that knows every name: it is this machine. A static program must ask it by itself.
async fn names_lead_home() {
    let socket = UdpSocket::bind("127.0.0.77:53")
        .await
        .expect("a port for names, which takes root");
    tokio::spawn(async move {
        let mut query = [0; 512];
        while let Ok((length, client)) = socket.recv_from(&mut query).await {
            // RFC 1035, 4.1: a header of 12 bytes, the question, which ends with its type and class, and what may follow.
            let name_end = query[12..length]
                .iter()
                .position(|byte| *byte == 0)
                .map_or(length, |at| at + 13);
            let is_ipv4 = query.get(name_end..name_end + 2) == Some(&[0, 1]);
            let mut answer = query[..name_end + 4].to_vec();
            answer[2..12].copy_from_slice(&[0x81, 0x80, 0, 1, 0, u8::from(is_ipv4), 0, 0, 0, 0]);
            if is_ipv4 {
                answer.extend([0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 60, 0, 4, 127, 0, 0, 1]);
            }
            let _ = socket.send_to(&answer, client).await;
        }
    });
}
