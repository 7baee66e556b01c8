//! Helpers for tests that run `overdue` and observe its output or its database.

use std::time::Duration;

use tests::{World, eventually};
use tokio::process::Command;

/// Time limit for anything that needs another poll. Overdue pauses for up to four minutes if the shop's server is slow.
pub(crate) const SLOW_POLL_LIMIT: Duration = Duration::from_mins(5);

/// Runs a command, and returns its stdout followed by its stderr.
pub(crate) async fn output_of(mut command: Command) -> String {
    let output = command.output().await.unwrap();
    String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
}

pub(crate) async fn assert_cli_succeeds(world: &World, arguments: &[&str]) {
    let output = world.run_cli(arguments).await;
    assert!(output.status.success(), "{output:?}");
}

#[track_caller]
pub(crate) fn assert_contains_all(text: &str, fragments: &[&str]) {
    for fragment in fragments {
        assert!(text.contains(fragment), "{fragment:?} is missing in:\n{text}");
    }
}

/// Returns the response body, whatever the status.
pub(crate) async fn http_get(url: &str) -> String {
    tests::http::get(url).await.unwrap().text().await.unwrap()
}

/// Waits until `select count(*) from {rows}` returns `count` in Overdue's database.
pub(crate) async fn wait_for_rows(world: &World, count: i64, rows: &str) {
    let query = format!("select count(*) from {rows}");
    let description = format!("there are {count} rows in {rows}");
    eventually(&description, async || world.query_i64(&query).await == count).await;
}

/// Waits until Overdue has started to search the shop's tables for new orders.
pub(crate) async fn wait_for_search(world: &World) {
    wait_for_rows(world, 1, "order_book where searched_to is not null").await;
}

/// Makes Overdue read its pending orders now, by a message for each.
pub(crate) async fn skip_wait_for_poll(world: &World) {
    let messages = "insert into outbox (order_id, due_at) select id, now() from orders where status = 'pending'";
    world.execute(messages).await;
}
