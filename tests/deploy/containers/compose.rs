//! Replays the Docker Compose example of `docs/guides/containers.md`. Compose resolves the services, which then run as
//! local processes.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use serde_json::Value;
use tests::{env, repository};

use super::shop::{Container, Shop, example, items, text};
use crate::image::create_secrets;
use crate::tools::{run_checked, tool};

const HEADING: &str = "Your shop with Compose";

// Positions of the shell blocks below that heading.
const COPY_FILES_BLOCK: usize = 0;
const START_BLOCK: usize = 1;

/// Services in the order in which `docker compose up` starts them.
const SERVICES: [&str; 7] = ["migrate", "topology", "relay", "worker", "sweep", "api", "console"];

/// Checks that the example closes no order before `go-live`. Returns a summary for the table of results.
pub(crate) async fn example_watches_first() -> String {
    let shop = Shop::new().await;
    let folder = tempfile::tempdir().unwrap();
    let project = folder.path();
    create_project(&shop, project).await;
    assert_eq!(services(project).await.len(), SERVICES.len(), "overdue.env is optional");

    add_shop(&shop, project).await;
    assert_credential_permissions(project);
    let services = services(project).await;
    for (name, service) in &services {
        assert_eq!(
            service.environment["OVERDUE_PAYMENT_TIMEOUTS"], "1m",
            "{name} overrides overdue.env"
        );
    }

    // Replay the example's commands. The first two words of each are `docker compose`.
    let up = async || shop.start(SERVICES.map(|name| &services[name])).await;
    let mut roles = Vec::new();
    for line in example(HEADING, "sh")[START_BLOCK].split("&&") {
        match &line.split_whitespace().collect::<Vec<_>>()[2..] {
            ["run", "--rm", name] => roles.extend(shop.start([&services[*name]]).await),
            ["run", "--rm", name, arguments @ ..] => {
                assert!(roles.is_empty(), "processes start before `{line}`");
                run_checked(&mut shop.command(&services[*name], arguments)).await;
            }
            ["up", "--detach"] => roles.extend(up().await),
            _ => panic!("unknown command: {line}"),
        }
    }
    shop.order_closes_only_after_go_live(&services["api"]).await;

    roles.extend(up().await);
    assert!(!shop.is_watched().await, "the second `up` has started a watch");

    shop.close(roles).await;
    "resolved by Compose; order and trade close only after go-live; a second `up` stays live".to_owned()
}

async fn create_project(shop: &Shop, project: &Path) {
    fs::copy(repository("deploy/docker/compose.yaml"), project.join("compose.yaml")).unwrap();
    let secrets = create_secrets(project).await;
    shop.write_urls(&secrets);

    // The console's users refer to a path in the container.
    let users = secrets.join("console-users.toml");
    let on_host = fs::read_to_string(&users)
        .unwrap()
        .replace("/run/secrets", secrets.to_str().unwrap());
    fs::write(users, on_host).unwrap();
}

/// Adds the example's settings and files, as a user whose new files are private.
async fn add_shop(shop: &Shop, project: &Path) {
    let settings = example(HEADING, "ini").remove(0) + "OVERDUE_PAYMENT_TIMEOUTS=1m\n";
    fs::write(project.join("overdue.env"), settings).unwrap();

    let home = project.join("home");
    shop.write_keys(&home);
    fs::write(home.join("shop.toml"), shop.file()).unwrap();

    // The example must also work if the folder for credentials does not exist yet.
    let script = format!(
        "umask 077; rmdir secrets.d/credentials\n{}",
        example(HEADING, "sh")[COPY_FILES_BLOCK]
    );
    run_checked(tool("sh").args(["-ec", &script]).env("HOME", home).current_dir(project)).await;
}

/// The containers run as another user, so the mounted files are readable by all. The outer folder protects them.
fn assert_credential_permissions(project: &Path) {
    for (path, expected) in [
        ("", 0o700),
        ("credentials", 0o755),
        ("credentials/wechat-v2-key", 0o644),
    ] {
        let mode = fs::metadata(project.join("secrets.d").join(path))
            .unwrap()
            .permissions()
            .mode()
            & 0o777;
        assert_eq!(mode, expected, "secrets.d/{path} has the mode {mode:o}");
    }
}

/// Returns Overdue's services as Compose resolves them.
async fn services(project: &Path) -> BTreeMap<String, Container> {
    let mut compose = tool(&env("OVERDUE_TEST_DEPLOY_COMPOSE"));
    let json = run_checked(compose.args(["config", "--format", "json"]).current_dir(project)).await;
    let config: Value = serde_json::from_str(&json).expect("JSON");

    let all = config["services"].as_object().expect("services").iter();
    all.filter(|(_, service)| service["image"] == config["services"]["migrate"]["image"])
        .map(|(name, service)| (name.clone(), container(service, &config["secrets"])))
        .collect()
}

fn container(service: &Value, secrets: &Value) -> Container {
    let mut mounts = BTreeMap::new();
    for volume in items(&service["volumes"]) {
        assert_eq!(volume["read_only"], true, "{volume}");
        mounts.insert(text(&volume["target"]), text(&volume["source"]).into());
    }
    for name in items(&service["secrets"]).map(|secret| text(&secret["source"])) {
        mounts.insert(format!("/run/secrets/{name}"), text(&secrets[&name]["file"]).into());
    }

    Container {
        arguments: items(&service["command"]).map(text).collect(),
        environment: serde_json::from_value(service["environment"].clone()).expect("variables"),
        mounts,
    }
}
