//! Checks of the container image and of `compose.yaml`.
//!
//! No container engine is needed: the image is unpacked into a folder, and each service runs there under `chroot`.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use serde_json::Value;
use tests::manual::{code_blocks, section};
use tests::{World, repository, run_script};
use tokio::process::Command;
use tokio::sync::OnceCell;
use url::Url;

use crate::dns;
use crate::tools::{overdue, run_checked, tool, yaml};

const COMPOSE: &str = "deploy/docker/compose.yaml";
const DOCS: &str = "usr/share/doc/overdue/docs";

/// Services that run to completion before the others start.
const JOBS: [&str; 2] = ["migrate", "topology"];

/// Lints the Dockerfile and `compose.yaml`, and checks that the binary accepts each service's command.
pub(crate) async fn files() -> String {
    run_checked(tool("hadolint").arg("deploy/docker/Dockerfile")).await;
    run_checked(tool("check-jsonschema").args(["--builtin-schema", "vendor.compose-spec", COMPOSE])).await;

    let services = services().await;
    assert!(!services.is_empty(), "no service uses Overdue's image");
    for (name, Service { command, .. }) in &services {
        run_checked(overdue().args(command).arg("--help")).await;
        assert!(!command.is_empty(), "{name}");
    }

    assert_secrets_script_only_adds_missing_files().await;

    format!(
        "linted and valid; the commands of {} services are understood",
        services.len()
    )
}

/// A second run must keep existing passwords, because new ones would lock Overdue out of its volumes.
async fn assert_secrets_script_only_adds_missing_files() {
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

    run_checked(tool("sh").arg(folder.join("secrets"))).await;
    folder.join("secrets.d")
}

/// Builds and unpacks the image, once. Returns the folder of its files and the file with its metadata.
pub(crate) async fn build() -> (&'static str, &'static str) {
    static PATHS: OnceCell<String> = OnceCell::const_new();

    let paths = PATHS.get_or_init(|| run_script("image", &[])).await;
    paths.trim().split_once('\n').expect("two paths")
}

/// Runs the services of the compose file from the image, one after the other.
pub(crate) async fn built_and_run() -> String {
    let (root, metadata_file) = build().await;
    let root = Path::new(root);
    assert_image_config(metadata_file);

    // The two binaries were built in different folders.
    let released_binary = std::fs::read(repository("target/dist/overdue")).expect("the released binary");
    let image_binary = std::fs::read(root.join("overdue")).expect("the image's binary");
    assert!(image_binary == released_binary, "the build is not reproducible");

    // The image's user can read the manual.
    run_checked(
        tool("setpriv")
            .args(["--reuid=65532", "head", "reference/own-tables.md"])
            .current_dir(root.join(DOCS)),
    )
    .await;

    let world = World::without_topology(&[]).await;
    world.execute("drop schema public cascade; create schema public").await;
    dns::start_loopback_server().await;
    std::fs::write(root.join("etc/resolv.conf"), format!("nameserver {}\n", dns::ADDRESS)).expect("resolv.conf");
    mount_secrets(&world, root).await;

    let services = services().await;
    for job in JOBS {
        let Service { command, environment } = &services[job];
        run_checked(command_in_image(root, environment).args(command)).await;
    }

    let mut roles = Vec::new();
    let long_running = services.iter().filter(|(name, _)| !JOBS.contains(&name.as_str()));
    for (index, (name, service)) in long_running.enumerate() {
        let address = format!("127.0.0.78:{}", 18080 + index);
        let mut command = command_in_image(root, &service.environment);
        command.args(&service.command).env("OVERDUE_LISTEN", &address);
        let role = world.start_command(command);
        role.wait_for_log("running").await;

        tests::eventually(&format!("{name} is healthy"), async || {
            is_healthy(root, service, &address).await
        })
        .await;
        if name == "console" {
            assert_console_requires_password(root, &address).await;
        }
        roles.push(role);
    }

    assert_documented_commands_close_an_order(root, &services).await;

    for role in roles {
        role.stop().await;
    }
    world.close().await;

    let size_mb = released_binary.len() / 1_000_000;
    format!(
        "built by buildah, {size_mb} MB, binary identical to the release; {} services of compose.yaml run from it; \
         the console accepts its password; the manual's order closed",
        services.len()
    )
}

fn assert_image_config(metadata_file: &str) {
    let json = std::fs::read(metadata_file).expect("the image's metadata");
    let metadata: Value = serde_json::from_slice(&json).expect("JSON");
    let config = &metadata["Docker"]["config"];

    assert_eq!(config["User"], "65532:65532", "{config}");
    assert_eq!(config["Entrypoint"][0], "/overdue", "{config}");
    assert_eq!(
        config["Healthcheck"]["Test"],
        serde_json::json!(["CMD", "/overdue", "healthcheck"])
    );
    assert_eq!(config["Labels"]["org.opencontainers.image.title"], "Overdue");
}

async fn is_healthy(root: &Path, service: &Service, address: &str) -> bool {
    let mut command = command_in_image(root, &service.environment);
    command.args(["healthcheck", "--ready"]).env("OVERDUE_LISTEN", address);

    command.status().await.expect("the health check runs").success()
}

async fn assert_console_requires_password(root: &Path, address: &str) {
    let password = std::fs::read_to_string(root.join("run/secrets/console-password")).expect("the password");

    for (password, status) in [(password.trim(), 200), ("another password", 401)] {
        let request = tests::http::client()
            .get(format!("http://{address}/console"))
            .basic_auth("admin", Some(password));
        assert_eq!(request.send().await.expect("a response").status(), status);
    }
}

/// Runs each `docker compose exec` of the manual with the settings of its service. The last one shows the order.
async fn assert_documented_commands_close_an_order(root: &Path, services: &BTreeMap<String, Service>) {
    let block = code_blocks(&section("docs/guides/containers.md", "Docker Compose"), "sh").remove(0);
    let commands: Vec<Vec<&str>> = block
        .lines()
        .filter_map(|line| line.split('#').next()?.split_once("docker compose exec "))
        .map(|(_, words)| words.split_whitespace().collect())
        .collect();

    let run = async |words: &[&str]| {
        let [service, "/overdue", arguments @ ..] = words else {
            panic!("unexpected command: {words:?}");
        };
        run_checked(command_in_image(root, &services[*service].environment).args(arguments)).await
    };

    let (show, others) = commands.split_last().expect("commands");
    for command in others {
        run(command).await;
    }
    tests::eventually("the order is closed", async || run(show).await.contains("closed")).await;
}

/// A service of `compose.yaml`.
struct Service {
    command: Vec<String>,
    environment: BTreeMap<String, String>,
}

/// Returns the services that use Overdue's image, and asserts that each is read-only and has no capabilities.
async fn services() -> BTreeMap<String, Service> {
    let compose = yaml(COMPOSE).await;
    let image = &compose["x-overdue"]["image"];

    let mut services = BTreeMap::new();
    for (name, service) in compose["services"].as_object().expect("services") {
        if service["image"] != *image {
            continue;
        }

        assert_eq!(service["read_only"], true, "{name}");
        assert_eq!(service["cap_drop"][0], "ALL", "{name}");

        let command = serde_json::from_value(service["command"].clone()).expect("a list of strings");
        let environment = serde_json::from_value(service["environment"].clone()).expect("a map of strings");
        services.insert(name.clone(), Service { command, environment });
    }

    services
}

/// Returns a command that runs the image's binary under `chroot`, as the image's user and with only these variables.
fn command_in_image(root: &Path, environment: &BTreeMap<String, String>) -> Command {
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

/// Mounts the secrets as Compose does. The URLs point to the test's servers, under their host names in `compose.yaml`.
async fn mount_secrets(world: &World, root: &Path) {
    let created = create_secrets(&root.join("run/script")).await;
    let folder = root.join("run/secrets");
    std::fs::create_dir_all(&folder).expect("a folder");
    for name in yaml(COMPOSE).await["secrets"].as_object().expect("secrets").keys() {
        std::fs::copy(created.join(name), folder.join(name)).expect("a secret");
    }

    let with_host = |name: &str, url: &str| {
        let mut url: Url = url.parse().expect("a URL");
        url.set_host(Some(name)).expect("a host");
        url.to_string()
    };
    let management = tests::env("OVERDUE_MANAGEMENT_URL");
    for (name, value) in [
        ("database-url", with_host("postgres", &world.database_url)),
        ("amqp-url", with_host("rabbitmq", &world.amqp_url)),
        ("management-url", with_host("rabbitmq", &management)),
    ] {
        std::fs::write(folder.join(name), value).expect("a secret");
    }
}
