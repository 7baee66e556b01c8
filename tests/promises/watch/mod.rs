//! Watch mode (a dry run): Overdue changes nothing, reports what it would do, and can switch to closing and back.

mod early_queries;
mod go_live;
mod guard;
mod places;
mod report;
mod report_cost;
mod switch;

use gateway_sim::Simulator;
use tests::{Process, WatchReport, World, eventually, fast_gateway_command};

/// Settings with which the sweep runs often, and picks up orders one second after their deadline.
const SWEEPING: [&str; 4] = ["--sweep-every", "200ms", "--sweep-grace", "1s"];

/// Settings with which the sweep closes nothing, so that only messages do.
const NOT_SWEEPING: [&str; 4] = ["--sweep-every", "200ms", "--sweep-grace", "1day"];

/// Starts `overdue run`, and waits until it is running.
async fn start_overdue(world: &World, settings: &[&str]) -> Process {
    let process = world.start(&[&["run"], settings].concat());
    process.wait_for_log("running").await;
    process
}

/// Starts `overdue run --watch`, and waits until it has listed the pending orders.
async fn start_watching(world: &World, settings: &[&str]) -> Process {
    let process = world.start(&[&["run", "--watch"], settings].concat());
    wait_for_initial_listing(world).await;
    process
}

/// Like `start_watching`, with the simulated gateways.
async fn start_watching_with_gateways(world: &World, simulator: &Simulator) -> Process {
    let mut command = fast_gateway_command(world, simulator, "relay,worker,sweep");
    command.arg("--watch");

    let process = world.start_command(command);
    wait_for_initial_listing(world).await;
    process
}

/// Waits until a query returns the expected count.
async fn wait_for_count(world: &World, query: &str, expected: i64) {
    let description = format!("`{query}` returns {expected}");
    eventually(&description, async || world.query_i64(query).await == expected).await;
}

async fn wait_for_heartbeats(world: &World, count: i64) {
    wait_for_count(world, "select count(*) from processes", count).await;
}

async fn wait_for_initial_listing(world: &World) {
    let listed = "select count(*) from watch_mode where listed_at is not null and ended_at is null";
    wait_for_count(world, listed, 1).await;
}

async fn report(world: &World) -> WatchReport {
    WatchReport::of(world.command(&["watch"])).await
}

#[track_caller]
fn assert_group(report: &WatchReport, group: &str, ids: &[&str]) {
    assert!(report.has(group, ids), "{group} should be {ids:?}: {report:#?}");
}

#[track_caller]
fn assert_blocker(report: &WatchReport, fragment: &str) {
    let blockers = report.blockers();
    assert!(blockers.contains(fragment), "{fragment}: {blockers}");
}

/// Waits until exactly `count` rows of `watched_orders` meet an SQL condition.
async fn wait_for_watched_orders(world: &World, count: i64, condition: &str) {
    let query = format!("select count(*) from watched_orders where {condition}");
    wait_for_count(world, &query, count).await;
}

/// Inserts an order of one `tea` by the shop's own SQL, without a timeout.
async fn insert_order(world: &World, id: &str, due_in: &str) {
    let statements = format!(
        "insert into orders (id, amount_minor, currency, payment_deadline)
         values ('{id}', 1999, 'CNY', now() + '{due_in}');
         insert into order_items values ('{id}', 'tea', 1);
         update inventory set available = available - 1, reserved = reserved + 1"
    );
    world.execute(&statements).await;
}

/// Creates a timeout that is due immediately.
async fn arm_now(world: &World, id: &str) {
    let insert = format!("insert into outbox (order_id, due_at) values ('{id}', now())");
    world.execute(&insert).await;
}

/// Closes an order as the shop's own job does.
async fn close_by_job(world: &World, id: &str) {
    let statements = format!(
        "update orders set status = 'closed', closed_at = clock_timestamp() where id = '{id}';
         update inventory set available = available + 1, reserved = reserved - 1"
    );
    world.execute(&statements).await;
}
