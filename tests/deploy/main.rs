//! What stands in `deploy/`, and what is released: built, validated, and run where it can be run without a container engine or a cluster.
//! The table says what was done with each.
//!
//! `make test-deploy` does all of it; `make test-all` does what takes no release build.

mod containers;
mod database;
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

/// What was done with a part, in words for the table. A part that is wrong panics.
type Check = (&'static str, fn() -> Pin<Box<dyn Future<Output = String>>>);

const ALWAYS: [Check; 14] = [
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

const RELEASED: [Check; 10] = [
    ("program", || Box::pin(package::program())),
    ("Debian package", || Box::pin(package::debian())),
    ("setup, five commands", || Box::pin(setup::five_commands())),
    ("setup, interrupted", || Box::pin(setup::interrupted())),
    ("setup, shared servers", || Box::pin(setup::shared_servers())),
    ("setup, upgrade", || Box::pin(setup::upgrade())),
    ("systemd sandbox", || Box::pin(systemd::sandbox())),
    ("archive, licences, bill of materials", || Box::pin(package::archive())),
    ("image", || Box::pin(image::built_and_run())),
    ("library for shops", || Box::pin(release::library())),
];

#[tokio::test(flavor = "multi_thread")]
async fn what_is_shipped_is_fit() {
    let only = std::env::var("OVERDUE_DEPLOY_ONLY").unwrap_or_default();
    let all = std::env::var("OVERDUE_TEST_DEPLOY").is_ok() || !only.is_empty();
    let released: &[Check] = if all { &RELEASED } else { &[] };
    let (mut table, mut bad) = (String::new(), Vec::new());
    for (name, check) in ALWAYS.iter().chain(released).filter(|(name, _)| name.contains(&only)) {
        println!("{name} ...");
        // One that fails is no reason not to look at the others.
        let done = AssertUnwindSafe(check()).catch_unwind().await.unwrap_or_else(|_| {
            bad.push(*name);
            "FAILED: see above".to_owned()
        });
        let _ = writeln!(table, "{name:38} {done}");
    }
    println!("\n{table}");
    assert!(bad.is_empty(), "not fit: {bad:?}\n{table}");
}
