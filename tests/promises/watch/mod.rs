//! A deployment that only watches: it changes nothing, reports what it would do, and can be switched over and back.

mod go_live;
mod guard;
mod places;
mod report;
mod switch;

use tests::{Process, WatchReport, World};

/// Settings with which the sweep looks often, and leaves orders to their messages for a second.
const SWEEPING: [&str; 4] = ["--sweep-every", "200ms", "--sweep-grace", "1s"];

/// Settings with which the sweep closes nothing, so that only messages do.
const NOT_SWEEPING: [&str; 4] = ["--sweep-every", "200ms", "--sweep-grace", "1day"];

/// Starts all roles, and waits until the watch has listed the pending orders.
async fn watching(world: &World, settings: &[&str]) -> Process {
    let process = world.start(&[&["run", "--watch"], settings].concat());
    has_listed(world).await;
    process
}

async fn has_listed(world: &World) {
    let listed = "select count(*) from watch_mode where listed_at is not null and ended_at is null";
    tests::eventually("the watch has listed the pending orders", async || {
        world.query_i64(listed).await == 1
    })
    .await;
}

async fn report(world: &World) -> WatchReport {
    WatchReport::of(world.command(&["watch"])).await
}

/// Waits until the watch has recorded so many orders that meet a condition.
async fn has_recorded(world: &World, count: i64, condition: &str) {
    let query = format!("select count(*) from watched_orders where {condition}");
    tests::eventually(&format!("{count} watched orders meet {condition}"), async || {
        world.query_i64(&query).await == count
    })
    .await;
}

/// Inserts an order of one `tea` by the shop's own SQL, without a timeout.
async fn insert_order(world: &World, id: &str, due_in: &str) {
    world
        .execute(&format!(
            "insert into orders (id, amount_minor, currency, payment_deadline) values ('{id}', 1999, 'CNY', now() + '{due_in}');
             insert into order_items values ('{id}', 'tea', 1);
             update inventory set available = available - 1, reserved = reserved + 1"
        ))
        .await;
}

/// Closes an order as the shop's own job does.
async fn close_by_job(world: &World, id: &str) {
    world
        .execute(&format!(
            "update orders set status = 'closed', closed_at = clock_timestamp() where id = '{id}';
             update inventory set available = available + 1, reserved = reserved - 1"
        ))
        .await;
}
