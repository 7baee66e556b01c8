//! Output and exit codes of `overdue shop compare`.

use std::process::Stdio;

use serde_json::{Value, json};
use tests::World;
use tokio::io::{AsyncBufReadExt as _, BufReader};

use super::{OWN_CLOSE, commit, open_small_shop};
use crate::shop::Shop;

/// Runs the command, and commits `statements` once it waits for the shop. Returns the exit code and output.
pub(super) async fn run_compare(
    world: &World,
    shop: &Shop,
    options: &[&str],
    statements: &str,
) -> (Option<i32>, String) {
    let mut command = shop.command(world, &["shop", "compare", &shop.file_path(), "--grace", "1s"]);
    let mut child = command
        .args(options)
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();

    let mut progress = BufReader::new(child.stderr.take().unwrap()).lines();
    loop {
        let line = progress.next_line().await.unwrap().expect("a progress line");
        if line.starts_with("waiting for") {
            break;
        }
    }
    commit(shop, statements).await;

    let output = child.wait_with_output().await.unwrap();
    (output.status.code(), String::from_utf8(output.stdout).unwrap())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_newest_order_is_compared_by_default() {
    let world = World::without_broker().await;
    let shop = open_small_shop(&world).await;
    shop.execute("update orders set created = now() where id = 9").await;

    let (code, text) = run_compare(&world, &shop, &[], OWN_CLOSE).await;

    assert_eq!(code, Some(0), "{text}");
    assert!(text.starts_with("Orders: 9\n"), "{text}");
    assert!(text.contains("100 -> 102"), "{text}");
    assert!(text.contains("Not verified:"), "{text}");
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_difference_exits_with_1_and_is_listed_in_json() {
    let world = World::without_broker().await;
    let shop = open_small_shop(&world).await;

    let close_with_other_status = OWN_CLOSE.replace("status = 2", "status = 6");
    let (code, text) = run_compare(&world, &shop, &["9", "--json"], &close_with_other_status).await;
    let report: Value = serde_json::from_str(&text).unwrap();

    assert_eq!(code, Some(1));
    assert_eq!(report["result"], "different");
    assert_eq!(
        report["only_shop"][0]["columns"],
        json!([{ "column": "status", "before": "0", "after": "6" }])
    );
    assert_eq!(report["only_file"][0]["columns"][0]["after"], "2");
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_time_limit_exits_with_5_and_names_the_waiting_orders() {
    let world = World::without_broker().await;
    let shop = open_small_shop(&world).await;

    let output = shop
        .command(&world, &["shop", "compare", &shop.file_path(), "--timeout", "1ms"])
        .output()
        .await
        .unwrap();

    assert_eq!(output.status.code(), Some(5));
    assert!(
        String::from_utf8_lossy(&output.stdout).contains("at the time limit: 9, 10, 11"),
        "{output:?}"
    );
    world.close().await;
}
