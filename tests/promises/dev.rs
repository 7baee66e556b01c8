//! `overdue dev` reports mistakes before it creates data or starts a server.

use std::time::Duration;

use tests::DevFolder;
use tokio::process::Command;
use tokio::time::timeout;

use crate::commands::assert_fails_with;

async fn assert_rejected(folder: &DevFolder, command: &mut Command, message: &str) {
    let count_files = || std::fs::read_dir(folder.path()).unwrap().count();
    let files_before = count_files();

    let output = timeout(Duration::from_mins(1), command.output())
        .await
        .expect("the command exits");
    assert_fails_with(&output.unwrap(), 2, message);

    assert_eq!(count_files(), files_before, "nothing is created");
}

#[tokio::test]
async fn a_missing_server_is_reported_with_its_install_command() {
    let folder = DevFolder::create();

    for name in ["dev", "demo"] {
        assert_rejected(
            &folder,
            &mut folder.overdue(&[name, "--rabbitmq-bin", "."]),
            "Install with",
        )
        .await;
    }
}

#[tokio::test]
async fn unusable_settings_are_rejected() {
    let folder = DevFolder::create();

    for (arguments, message) in [
        (
            ["dev", "--database-url", "postgres://127.0.0.1:9/shop"],
            "use `overdue run`",
        ),
        (["dev", "--shop-file", "missing.toml"], "missing.toml"),
        (["dev", "--close", "--watch"], "contradicts"),
    ] {
        assert_rejected(&folder, &mut folder.overdue(&arguments), message).await;
    }
}

#[tokio::test]
async fn closing_is_rejected_if_the_environment_points_to_another_deployment() {
    let folder = DevFolder::create();
    let mut command = folder.overdue(&["dev", "--close"]);

    assert_rejected(
        &folder,
        command.env("OVERDUE_AMQP_URL_FILE", "url"),
        "unset OVERDUE_AMQP_URL_FILE",
    )
    .await;
}

#[tokio::test]
async fn a_directory_with_other_files_is_left_alone() {
    let folder = DevFolder::create();
    std::fs::write(folder.path().join(".gitignore"), "target").unwrap();

    assert_rejected(
        &folder,
        &mut folder.overdue(&["dev", "--data-dir", "."]),
        "contains other files",
    )
    .await;
}

#[tokio::test]
async fn a_command_without_urls_suggests_dev_env() {
    let folder = DevFolder::create();

    assert_rejected(
        &folder,
        &mut folder.overdue(&["stock", "add", "tea", "1"]),
        "overdue dev env",
    )
    .await;
}

#[tokio::test]
async fn env_fails_if_nothing_runs() {
    let folder = DevFolder::create();

    let output = folder.overdue(&["dev", "env"]).output().await.unwrap();
    assert_fails_with(&output, 3, "is not running");
}
