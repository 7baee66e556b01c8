//! The repair procedures in `docs/runbook.md` work exactly as written.

use std::time::Duration;

use sqlx::AssertSqlSafe;
use tests::manual::{code_blocks, section, statements};
use tests::{Stock, World, eventually};

use crate::timers::{arm_after, outbox_count};

/// Returns the CLI commands and SQL statements in a section of the runbook.
fn commands(heading: &str) -> Vec<String> {
    let mut commands = Vec::new();
    for block in code_blocks(&section("docs/runbook.md", heading), "") {
        if block.starts_with("overdue ") {
            commands.extend(block.lines().map(str::to_owned));
        } else {
            commands.extend(statements(&block));
        }
    }

    assert!(!commands.is_empty(), "{heading}");
    commands
}

/// Runs the CLI commands and SQL statements of a runbook section, with `order` in place of the example ID.
pub(crate) async fn run_runbook_section(world: &World, heading: &str, order: &str) {
    for command in commands(heading) {
        let command = command.replace("O-1", order);
        match command.strip_prefix("overdue ") {
            Some(arguments) => {
                let output = world.run_cli(&split_arguments(arguments)).await;
                assert!(output.status.success(), "{command}: {output:?}");
            }
            None => {
                sqlx::raw_sql(AssertSqlSafe(command))
                    .execute(&world.pool)
                    .await
                    .unwrap();
            }
        }
    }
}

/// Splits a command line at whitespace, except inside single quotes.
fn split_arguments(line: &str) -> Vec<&str> {
    let mut arguments = Vec::new();
    for (index, part) in line.split('\'').enumerate() {
        let is_quoted = index % 2 == 1;
        if is_quoted {
            arguments.push(part);
        } else {
            arguments.extend(part.split_whitespace());
        }
    }
    arguments
}

/// Tries to reopen the order, asserts the error message, and returns the exit code.
async fn assert_reopen_fails(world: &World, id: &str, message: &str) -> Option<i32> {
    let output = world.run_cli(&["order", "reopen", id, "--reason", "x"]).await;
    assert!(String::from_utf8_lossy(&output.stderr).contains(message), "{output:?}");
    output.status.code()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_closed_order_can_be_reopened_and_closes_again() {
    let world = World::new().await;
    world.add_stock("tea", 10).await;
    let order = world.overdue_order("tea").await;

    let relay = world.start_relay();
    let worker = world.start_worker();
    let amqp = world.amqp_client().await;
    amqp.publish_due(order.id.as_str().as_bytes()).await;
    world.wait_for_status(&order.id, "closed").await;

    run_runbook_section(&world, "Reopen a closed order", order.id.as_str()).await;
    assert_eq!(world.status(&order.id).await, "pending");
    assert_eq!(world.stock_levels("tea").await, Stock::available(9).reserved(1));
    world.assert_audit_clean().await;

    let shown = world.run_cli(&["order", "show", order.id.as_str()]).await;
    let text = String::from_utf8_lossy(&shown.stdout).into_owned();
    assert!(text.contains("customer called"), "{text}");
    assert!(text.contains("support alice"), "{text}");

    // A pending order cannot be reopened.
    let exit_code = assert_reopen_fails(&world, order.id.as_str(), "only an order that was closed").await;
    assert_eq!(exit_code, Some(1));

    // The order closes again at its new deadline.
    world.execute("update orders set payment_deadline = now()").await;
    world.wait_for_status(&order.id, "closed").await;
    assert_eq!(world.stock_levels("tea").await, Stock::available(10));

    // Reopening needs stock.
    world.execute("update inventory set available = 0").await;
    assert_reopen_fails(&world, order.id.as_str(), "not enough stock").await;
    world.execute("update inventory set available = 10").await;

    // An order with a trade cannot be reopened.
    let trade = format!(
        "insert into payments (order_id, gateway, prepay) values ('{}', 'wechat', 'created')",
        order.id
    );
    world.execute(&trade).await;
    assert_reopen_fails(&world, order.id.as_str(), "create a new order").await;

    assert_reopen_fails(&world, "nowhere", "there is no order nowhere").await;
    assert_eq!(world.status(&order.id).await, "closed");
    assert_eq!(world.stock_levels("tea").await, Stock::available(10));
    relay.stop().await;
    worker.stop().await;
    world.execute("delete from payments").await;

    world.assert_audit_clean().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn deadlines_move_both_ways_and_no_alarm_is_raised() {
    let world = World::new().await;
    world.add_stock("tea", 10).await;
    let order = world.create_order("tea", Duration::from_secs(3600)).await;

    run_runbook_section(&world, "Move deadlines", order.id.as_str()).await;
    let relay = world.start_relay();
    let worker = world.start_worker();

    let sweep = world.start(&[
        "run",
        "--only",
        "sweep",
        "--sweep-every",
        "100ms",
        "--sweep-grace",
        "1s",
        "--listen",
        "127.0.0.1:0",
    ]);
    sweep.wait_for_log("sweeping").await;

    // Move the deadline into the past while only the sweep runs.
    relay.stop().await;
    worker.stop().await;
    world
        .execute("update orders set payment_deadline = payment_deadline - interval '2 days'")
        .await;
    world.wait_for_status(&order.id, "closed").await;

    let base = sweep.http_base().await;
    eventually("the order counts as moved, not as rescued", async || {
        let metrics = tests::http::get(format!("{base}/metrics"))
            .await
            .unwrap()
            .text()
            .await
            .unwrap();
        assert!(metrics.contains("overdue_rescued_total 0"), "{metrics}");
        metrics.contains("overdue_moved_total 1")
    })
    .await;
    sweep.kill().await;

    // The timeout is published late, and finds the order closed.
    let relay = world.start_relay();
    let worker = world.start_worker();
    eventually("the outbox is empty", async || {
        world.query_i64("select count(*) from outbox").await == 0
    })
    .await;

    world.assert_audit_clean().await;
    relay.stop().await;
    worker.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_second_close_by_plain_sql_can_be_repaired() {
    let world = World::new().await;
    world.add_stock("tea", 10).await;
    let order = world.overdue_order("tea").await;
    let close_and_repair = async || {
        let close = "update orders set status = 'closed', closed_at = payment_deadline";
        world.execute(close).await;
        run_runbook_section(&world, "An order was closed by plain SQL", order.id.as_str()).await;
    };

    close_and_repair().await;
    run_runbook_section(&world, "Reopen a closed order", order.id.as_str()).await;
    close_and_repair().await;

    assert_eq!(world.stock_levels("tea").await, Stock::available(10));
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn changes_made_with_plain_sql_can_be_repaired() {
    let world = World::new().await;
    world.add_stock("tea", 10).await;
    let closed_by_sql = world.create_order("tea", Duration::from_secs(3600)).await;
    let close = "
        update orders
        set status = 'closed', closed_at = payment_deadline + interval '1 second', payment_deadline = payment_deadline";
    world.execute(close).await;

    // Running the repair twice releases the stock once.
    for _ in 0..2 {
        run_runbook_section(&world, "An order was closed by plain SQL", closed_by_sql.id.as_str()).await;
        assert_eq!(world.stock_levels("tea").await, Stock::available(10));
    }

    // Two orders lack a timeout: one was imported, and the other one's queue was purged.
    let imported = world.create_order("tea", Duration::from_secs(2)).await;
    let purged = world.create_order("tea", Duration::from_secs(2)).await;
    world.execute("delete from outbox").await;
    run_runbook_section(&world, "Orders were inserted without", imported.id.as_str()).await;
    assert_eq!(world.query_i64("select count(*) from outbox").await, 1);

    run_runbook_section(&world, "A queue with waiting messages", "").await;
    let find_locks = commands("A session holds rows locked").remove(0);
    sqlx::raw_sql(AssertSqlSafe(find_locks))
        .execute(&world.pool)
        .await
        .unwrap();

    let relay = world.start_relay();
    let worker = world.start_worker();
    for order in [&imported, &purged] {
        world.wait_for_status(&order.id, "closed").await;
    }
    eventually("the outbox is empty", async || {
        world.query_i64("select count(*) from outbox").await == 0
    })
    .await;

    relay.stop().await;
    worker.stop().await;
    world.assert_audit_clean().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn timers_are_moved_cancelled_and_given_their_messages_again() {
    let world = World::without_broker().await;
    for name in ["receipt:1", "coupon:1"] {
        arm_after(&world, name, Duration::from_hours(1)).await;
    }

    run_runbook_section(&world, "Move or cancel many timers", "").await;
    let moved = "select count(*) from timers where state = 'armed' and due_at > now() + interval '1 day'";
    assert_eq!(world.query_i64(moved).await, 1);

    world.execute("delete from outbox").await;
    run_runbook_section(&world, "Timers were restored, or lost their messages", "").await;
    assert_eq!(outbox_count(&world).await, 1);
    assert_eq!(
        world
            .query_i64("select count(*) from outbox where order_id = 'receipt:1'")
            .await,
        1
    );
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_session_that_holds_a_lock_is_found() {
    let world = World::without_broker().await;
    world.add_stock("tea", 1).await;
    let order = world.create_order("tea", Duration::from_hours(1)).await;
    let lock = world.lock_order(&order.id).await;

    let query = commands("A session holds rows locked").remove(0);
    let sessions = sqlx::raw_sql(AssertSqlSafe(query))
        .fetch_all(&world.pool)
        .await
        .unwrap();

    assert_eq!(sessions.len(), 1);
    drop(lock);
    world.close().await;
}
