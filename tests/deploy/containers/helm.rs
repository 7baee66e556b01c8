//! The shop example for the Helm chart: a new release begins with a dry run, and upgrades keep the mode.

use super::chart::{ExistingObject, Operation, Release, component, container, write_secret};
use super::shop::{Shop, items};

pub(crate) async fn example_watches_first() -> String {
    let shop = Shop::new().await;
    let folder = tempfile::tempdir().unwrap();
    let secrets = folder.path();
    shop.write_urls(&secrets.join("overdue"));
    shop.write_keys(&secrets.join("overdue-credentials"));
    let release = Release::render(Operation::Install, &shop.file(), &[]).await;

    // Hooks run before the release's Secret exists.
    for job in release.hooks("pre-install") {
        shop.start([&container(job, secrets)]).await;
    }
    for secret in release.of_kind("Secret") {
        write_secret(secret, secrets);
    }

    let pods: Vec<_> = release
        .of_kind("Deployment")
        .map(|object| container(object, secrets))
        .collect();
    let roles = shop.start(&pods).await;

    let worker = release
        .of_kind("Deployment")
        .find(|object| component(object) == "worker")
        .expect("a worker");
    shop.order_closes_only_after_go_live(&container(worker, secrets)).await;

    shop.close(roles).await;
    "jobs and pods run with their own mounts; order and trade close only after go-live".to_owned()
}

struct UpgradeCase {
    name: &'static str,
    settings: &'static [&'static str],
    existing: Option<ExistingObject>,
    starts_dry_run: bool,
}

pub(crate) async fn upgrades_keep_the_mode() -> String {
    let cases = [
        UpgradeCase {
            name: "failed installation",
            settings: &[],
            existing: None,
            starts_dry_run: true,
        },
        UpgradeCase {
            name: "release without replicas",
            settings: &[],
            existing: Some(ExistingObject::ShopFileSecret),
            starts_dry_run: false,
        },
        UpgradeCase {
            name: "release that adopts shopFile",
            settings: &[],
            existing: Some(ExistingObject::WorkerDeployment),
            starts_dry_run: false,
        },
        UpgradeCase {
            name: "dry run turned off",
            settings: &["watchFirst=false"],
            existing: None,
            starts_dry_run: false,
        },
        UpgradeCase {
            name: "no shop file",
            settings: &["shopFile=\"\""],
            existing: None,
            starts_dry_run: false,
        },
    ];

    for case in cases {
        let upgrade = Operation::Upgrade {
            existing: case.existing,
        };
        let release = Release::render(upgrade, "minutes = 30", case.settings).await;
        let starts_dry_run = |event| release.hooks(event).into_iter().any(|job| component(job) == "watch");

        assert_eq!(starts_dry_run("pre-upgrade"), case.starts_dry_run, "{}", case.name);
        assert!(!starts_dry_run("pre-rollback"), "{}", case.name);
    }

    assert_only_order_readers_mount_the_files().await;
    "only a new release starts a dry run; a changed shop file replaces the pods that read it".to_owned()
}

async fn assert_only_order_readers_mount_the_files() {
    let all_roles = [
        "roles.api.replicas=1",
        "roles.console.replicas=1",
        "roles.webhooks.replicas=1",
    ];
    let before = Release::render(Operation::Install, "minutes = 30", &all_roles).await;
    let after = Release::render(Operation::Install, "minutes = 15", &all_roles).await;

    for (old, new) in before.of_kind("Deployment").zip(after.of_kind("Deployment")) {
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
