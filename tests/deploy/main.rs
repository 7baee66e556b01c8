//! Builds and validates `deploy/` and the release artifacts, and runs them as far as possible without a container
//! engine or a cluster. Prints a table with a summary of each check.
//!
//! `make test-deploy` runs all checks; `make test-all` runs those that need neither root nor a release build.
//! `OVERDUE_DEPLOY_ONLY` selects checks by parts of their names, separated by commas.

mod containers;
mod database;
mod dns;
mod image;
mod kubernetes;
mod package;
mod release;
mod setup;
mod systemd;
mod tools;

use std::fmt::Write as _;
use std::panic::AssertUnwindSafe;
use std::pin::Pin;

use futures_util::FutureExt as _;
use tests::{is_full_run, selected_scenarios};

/// A name and a function, which returns a summary for the table or panics.
type Check = (&'static str, fn() -> Pin<Box<dyn Future<Output = String>>>);

const SOURCE_CHECKS: [Check; 14] = [
    ("Helm chart, small", || Box::pin(kubernetes::chart("small"))),
    ("Helm chart, production", || Box::pin(kubernetes::chart("production"))),
    ("Helm chart, orders elsewhere", || {
        Box::pin(kubernetes::chart("elsewhere"))
    }),
    ("Helm chart, bad values", || Box::pin(kubernetes::bad_values())),
    ("Helm chart, odd values", || Box::pin(kubernetes::odd_values())),
    ("shop example, Helm", || {
        Box::pin(containers::helm::example_watches_first())
    }),
    ("shop example, Helm upgrades", || {
        Box::pin(containers::helm::upgrades_keep_the_mode())
    }),
    ("shop example, Compose", || {
        Box::pin(containers::compose::example_watches_first())
    }),
    ("RabbitMQ and PostgreSQL on Kubernetes", || {
        Box::pin(kubernetes::servers())
    }),
    ("database roles", || Box::pin(database::roles())),
    ("compose.yaml and Dockerfile", || Box::pin(image::files())),
    ("systemd units", || Box::pin(systemd::units())),
    ("man pages and completions", || Box::pin(package::manual())),
    ("release workflow", || Box::pin(release::workflow())),
];

const IMAGE_CHECK: &str = "image";

const RELEASE_CHECKS: [Check; 12] = [
    ("program", || Box::pin(package::program())),
    ("Debian package", || Box::pin(package::debian())),
    ("setup, five commands", || Box::pin(setup::five_commands())),
    ("setup, interrupted", || Box::pin(setup::interrupted())),
    ("setup, shared servers", || Box::pin(setup::shared_servers())),
    ("setup, archive and faults", || Box::pin(setup::from_archive())),
    ("setup, upgrade", || Box::pin(setup::upgrade())),
    ("setup, before a release", || Box::pin(setup::release_gate())),
    ("systemd sandbox", || Box::pin(systemd::sandbox())),
    ("archive, licences, bill of materials", || Box::pin(package::archive())),
    ("library for shops", || Box::pin(release::library())),
    (IMAGE_CHECK, || Box::pin(image::built_and_run())),
];

#[tokio::test(flavor = "multi_thread")]
async fn deployment_files_and_release_artifacts_work() {
    let checks = selected_checks();

    // The image is compiled from scratch, which takes as long as all other checks together.
    if checks.iter().any(|(name, _)| *name == IMAGE_CHECK) {
        tokio::spawn(image::build());
    }

    let mut table = String::new();
    let mut failed = Vec::new();
    for (name, check) in checks {
        println!("{name} ...");
        // A failed check does not stop the others.
        let summary = AssertUnwindSafe(check()).catch_unwind().await.unwrap_or_else(|_| {
            failed.push(name);
            "FAILED: see above".to_owned()
        });
        let _ = writeln!(table, "{name:38} {summary}");
    }

    println!("\n{table}");
    assert!(failed.is_empty(), "failed checks: {failed:?}\n{table}");
}

fn selected_checks() -> Vec<Check> {
    let mut checks = [&SOURCE_CHECKS[..], &RELEASE_CHECKS].concat();
    let names: Vec<&str> = checks.iter().map(|(name, _)| *name).collect();

    match selected_scenarios("OVERDUE_DEPLOY_ONLY", &names) {
        Some(selected) => checks.retain(|(name, _)| selected.contains(name)),
        None if is_full_run("OVERDUE_TEST_DEPLOY") => {}
        None => checks.truncate(SOURCE_CHECKS.len()),
    }
    checks
}
