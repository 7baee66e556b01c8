//! The shop example for the Helm chart.

use std::fs;
use std::path::Path;

use data_encoding::BASE64;
use serde_json::Value;

use super::shop::{Container, Shop, example, items, text};
use crate::kubernetes::parse_rendered;
use crate::tools::{run_checked, tool};

pub(crate) async fn example_watches_first() -> String {
    let shop = Shop::new().await;
    let folder = tempfile::tempdir().unwrap();
    let secrets = folder.path();
    shop.write_urls(&secrets.join("overdue"));
    shop.write_keys(&secrets.join("overdue-credentials"));
    let objects = render(&shop.file(), &[], None).await;

    // Hooks run before the release's Secret exists.
    for job in hooks(&objects, "pre-install") {
        shop.start([&container(job, secrets)]).await;
    }
    for secret in of_kind(&objects, "Secret") {
        write_secret(secret, secrets);
    }

    let pods: Vec<_> = of_kind(&objects, "Deployment")
        .map(|object| container(object, secrets))
        .collect();
    let roles = shop.start(&pods).await;
    let worker = pods.iter().find(|pod| pod.arguments[2] == "worker").expect("a worker");
    shop.order_closes_only_after_go_live(worker).await;

    shop.close(roles).await;
    "jobs and pods run with their own mounts; order and trade close only after go-live".to_owned()
}

struct UpgradeCase {
    name: &'static str,
    settings: &'static [&'static str],
    existing_objects: &'static str,
    starts_watch: bool,
}

pub(crate) async fn upgrades_keep_the_mode() -> String {
    let cases = [
        UpgradeCase {
            name: "failed installation",
            settings: &[],
            existing_objects: "",
            starts_watch: true,
        },
        UpgradeCase {
            name: "release without replicas",
            settings: &[],
            existing_objects: "secrets/123-overdue-shop-file",
            starts_watch: false,
        },
        UpgradeCase {
            name: "release that adopts shopFile",
            settings: &[],
            existing_objects: "deployments/123-overdue-worker",
            starts_watch: false,
        },
        UpgradeCase {
            name: "watch turned off",
            settings: &["watchFirst=false"],
            existing_objects: "",
            starts_watch: false,
        },
        UpgradeCase {
            name: "no shop file",
            settings: &["shopFile=\"\""],
            existing_objects: "",
            starts_watch: false,
        },
    ];

    for case in cases {
        let objects = render("minutes = 30", case.settings, Some(case.existing_objects)).await;
        let starts_watch = |event| hooks(&objects, event).into_iter().any(|job| component(job) == "watch");

        assert_eq!(starts_watch("pre-upgrade"), case.starts_watch, "{}", case.name);
        assert!(!starts_watch("pre-rollback"), "{}", case.name);
    }

    assert_only_order_readers_mount_the_files().await;
    "only a new release starts a watch; a changed shop file replaces the pods that read it".to_owned()
}

async fn assert_only_order_readers_mount_the_files() {
    let all_roles = [
        "roles.api.replicas=1",
        "roles.console.replicas=1",
        "roles.webhooks.replicas=1",
    ];
    let before = render("minutes = 30", &all_roles, None).await;
    let after = render("minutes = 15", &all_roles, None).await;

    for (old, new) in of_kind(&before, "Deployment").zip(of_kind(&after, "Deployment")) {
        let role = component(new);
        let reads_orders = !["relay", "webhooks"].contains(&role.as_str());
        assert_eq!(
            old["spec"]["template"] != new["spec"]["template"],
            reads_orders,
            "{role} is replaced"
        );

        let volumes = &new["spec"]["template"]["spec"]["volumes"];
        for name in ["shop-file", "credentials"] {
            assert_eq!(
                items(volumes).any(|volume| volume["name"] == name),
                reads_orders,
                "{role} mounts {name}"
            );
        }
    }
}

/// Renders the example's values: as an installation, or as an upgrade in a cluster with the `existing` objects.
async fn render(shop_file: &str, settings: &[&str], existing: Option<&str>) -> Vec<Value> {
    let values = tempfile::NamedTempFile::new().unwrap();
    fs::write(&values, &example("Your shop with Helm", "yaml")[0]).unwrap();

    let mut command = tool("python3");
    command
        .args(["tests/deploy/render.py", "deploy/helm/overdue"])
        .arg(values.path());
    command
        .arg(format!("shopFile={}", Value::from(shop_file)))
        .args(settings);
    command.envs(existing.map(|objects| ("EXISTING_OBJECTS", objects)));

    let (objects, errors) = parse_rendered(&run_checked(&mut command).await);
    assert_eq!(errors, Vec::<String>::new());
    objects
}

/// Returns the jobs of an event in the order in which Helm runs them.
fn hooks<'a>(objects: &'a [Value], event: &str) -> Vec<&'a Value> {
    let annotation = |job: &Value, name: &str| text(&job["metadata"]["annotations"][name]);

    let mut jobs: Vec<_> = of_kind(objects, "Job").collect();
    jobs.retain(|job| annotation(job, "helm.sh/hook").contains(event));
    jobs.sort_by_key(|job| annotation(job, "helm.sh/hook-weight").parse::<i32>().expect("a weight"));
    jobs
}

/// Returns the container of a Job or Deployment. `secrets` has one folder per Secret of the cluster.
fn container(object: &Value, secrets: &Path) -> Container {
    let pod = &object["spec"]["template"]["spec"];
    let container = &pod["containers"][0];

    let mounts = items(&container["volumeMounts"]).map(|mount| {
        let volume = items(&pod["volumes"])
            .find(|volume| volume["name"] == mount["name"])
            .expect("a volume");
        let folder = secrets.join(text(&volume["secret"]["secretName"]));
        assert!(
            folder.is_dir(),
            "{} mounts a missing Secret: {volume}",
            component(object)
        );
        (text(&mount["mountPath"]), folder)
    });

    Container {
        arguments: items(&container["args"]).map(text).collect(),
        environment: items(&container["env"])
            .map(|entry| (text(&entry["name"]), text(&entry["value"])))
            .collect(),
        mounts: mounts.collect(),
    }
}

fn write_secret(secret: &Value, secrets: &Path) {
    let folder = secrets.join(text(&secret["metadata"]["name"]));
    fs::create_dir(&folder).unwrap();

    for (name, data) in secret["data"].as_object().expect("data") {
        fs::write(folder.join(name), BASE64.decode(text(data).as_bytes()).expect("base64")).unwrap();
    }
}

fn of_kind<'a>(objects: &'a [Value], kind: &'a str) -> impl Iterator<Item = &'a Value> {
    objects.iter().filter(move |object| object["kind"] == kind)
}

fn component(object: &Value) -> String {
    text(&object["spec"]["template"]["metadata"]["labels"]["app.kubernetes.io/component"])
}
