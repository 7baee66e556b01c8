//! Shorthands for counting rows, running commands and publishing messages.

use lapin::BasicProperties;
use order::OrderId;
use tests::{AmqpClient, World, eventually};

/// Exit code for a failed check or a rejected request.
pub(crate) const EXIT_REJECTED: i32 = 1;
/// Exit code for an invalid setting or argument.
pub(crate) const EXIT_USAGE: i32 = 2;
/// Exit code for a schema or topology that does not match this version.
pub(crate) const EXIT_INCOMPATIBLE: i32 = 4;
/// Exit code for any other error.
pub(crate) const EXIT_OTHER_ERROR: i32 = 10;

/// Counts `rows`: a table with an optional condition, such as `orders where status = 'paid'`.
pub(crate) async fn count_rows(world: &World, rows: &str) -> i64 {
    world.query_i64(&format!("select count(*) from {rows}")).await
}

/// Waits until [`count_rows`] returns `expected`.
pub(crate) async fn wait_for_rows(world: &World, rows: &str, expected: i64) {
    let description = format!("there are {expected} rows in {rows}");
    eventually(&description, async || count_rows(world, rows).await == expected).await;
}

/// Waits until exactly `expected` statements are blocked by database locks.
pub(crate) async fn wait_for_lock_waiters(world: &World, expected: i64) {
    let description = format!("{expected} statements wait for a lock");
    eventually(&description, async || world.lock_waiter_count().await == expected).await;
}

/// Runs `action` while another transaction holds the order for longer than the lock timeouts of workers and the API.
pub(crate) async fn while_locked<T>(world: &World, id: &OrderId, action: impl Future<Output = T>) -> T {
    let long_waits = "pg_stat_activity where datname = current_database() and wait_event_type = 'Lock'
                      and query_start < clock_timestamp() - interval '400 ms'";
    let lock = world.lock_order(id).await;
    let mut action = Box::pin(action);

    tokio::select! {
        _ = &mut action => panic!("the action did not wait for the lock"),
        () = wait_for_rows(world, long_waits, 1) => {}
    }

    lock.rollback().await.unwrap();
    action.await
}

/// Runs `overdue`, asserts that it succeeds, and returns its standard output.
pub(crate) async fn run_ok(world: &World, arguments: &[&str]) -> String {
    let output = world.run_cli(arguments).await;
    assert!(output.status.success(), "{arguments:?}: {output:?}");

    String::from_utf8(output.stdout).unwrap()
}

/// Runs `overdue`, asserts that it fails with `exit_code`, and returns its standard error.
pub(crate) async fn run_failing(world: &World, arguments: &[&str], exit_code: i32) -> String {
    let output = world.run_cli(arguments).await;
    assert_eq!(output.status.code(), Some(exit_code), "{arguments:?}: {output:?}");

    String::from_utf8_lossy(&output.stderr).into_owned()
}

/// Publishes a message without headers or other properties.
pub(crate) async fn publish_plain(amqp: &AmqpClient, exchange: &str, routing_key: &str, body: &str) {
    let properties = BasicProperties::default();
    amqp.publish(exchange, routing_key, body.as_bytes(), properties).await;
}
