//! Scenarios in which other programs interfere with the shared database or broker while orders flow.
//!
//! The orders that a scenario obstructs have a separate SKU. Afterwards they are recovered as the runbook describes,
//! so that the audit covers them too. Each scenario returns the number of injected faults and the shop's totals.

use std::collections::HashMap;
use std::time::Duration;

use reqwest::Method;
use serde_json::json;
use shop::NewOrder;
use sqlx::{AssertSqlSafe, Connection, PgConnection};
use tests::{
    Poison, Proxy, World, env, fast_gateway_command, management, run_script, set_consumer_timeout, simulator,
    use_servers, wait_for_zero,
};
use url::Url;

use crate::stage::{ScenarioResult, Stage, sleep_secs};

/// The SKU of the obstructed orders.
const SKU: &str = "coffee";

/// The trigger in [`raising_trigger`] rejects orders with this amount.
const REJECTED_AMOUNT: i64 = 666;

/// A trigger of the shop rejects the close of about one new order per second.
pub(crate) async fn raising_trigger(rounds: u32) -> ScenarioResult {
    let stage = Stage::new().await;
    stage.world.add_stock(SKU, 1_000).await;

    let rule = format!(
        "create function shop_rule() returns trigger language plpgsql as $$
         begin raise exception 'stocktaking' using errcode = 'SH001'; end $$;
         create trigger shop_rule before update of status on orders for each row
             when (old.amount_minor = {REJECTED_AMOUNT} and new.status = 'closed') execute function shop_rule()"
    );
    stage.world.execute(&rule).await;

    let count = 5 * rounds;
    for _ in 0..count {
        create_obstructed_order(&stage.world).await;
        stage.shop.wait_for_orders(40).await;
    }

    stage.world.execute("drop trigger shop_rule on orders").await;
    requeue_until_closed(&stage.world).await;
    ScenarioResult::new(count, stage.finish().await)
}

/// Another session locks the stock row of a SKU.
pub(crate) async fn locked_sku(rounds: u32) -> ScenarioResult {
    let stage = Stage::new().await;
    stage.world.add_stock(SKU, 1_000).await;

    for _ in 0..rounds {
        for _ in 0..5 {
            create_obstructed_order(&stage.world).await;
        }

        let mut locking_session = PgConnection::connect(&stage.world.database_url)
            .await
            .expect("a connection");
        execute(
            &mut locking_session,
            "begin; select from inventory where sku_id = 'coffee' for update",
        )
        .await;
        stage.shop.wait_for_orders(150).await;
        execute(&mut locking_session, "rollback").await;
    }

    requeue_until_closed(&stage.world).await;
    ScenarioResult::new(rounds, stage.finish().await)
}

/// A foreign publisher sends about one poison message per second.
pub(crate) async fn poison(rounds: u32) -> ScenarioResult {
    let stage = Stage::new().await;
    let kinds = [
        Poison::NonUtf8Property,
        Poison::NestedTables,
        Poison::NestedLists,
        Poison::NonUtf8RoutingKey,
        Poison::UnknownOrders,
        Poison::ExtremeRetryHeaders,
    ];

    for _ in 0..rounds {
        for kind in kinds {
            stage.world.publish_poison(kind).await;
            stage.shop.wait_for_orders(40).await;
        }
    }

    ScenarioResult::new(kinds.len() as u32 * rounds, stage.finish().await)
}

/// A policy limits the length of the lanes, so that they push messages out early.
pub(crate) async fn policy(rounds: u32) -> ScenarioResult {
    let stage = Stage::new().await;
    let vhost = stage.world.vhost.clone();
    let definition = json!({ "max-length": 3, "overflow": "drop-head" });
    let policy = json!({ "pattern": "[.]delay[.]", "definition": definition, "apply-to": "queues" });

    for _ in 0..rounds {
        management(Method::PUT, &["policies", &vhost, "tidy"], Some(policy.clone())).await;
        stage.shop.wait_for_orders(150).await;

        management(Method::DELETE, &["policies", &vhost, "tidy"], None).await;
        stage.shop.wait_for_orders(60).await;
    }

    ScenarioResult::new(rounds, stage.finish().await)
}

/// The broker's consumer timeout is ten seconds, and a slow gateway makes a batch take longer than that.
pub(crate) async fn short_consumer_timeout(rounds: u32) -> ScenarioResult {
    let stage = Stage::new().await;
    set_consumer_timeout(10_000, 1_000).await;

    for _ in 0..rounds {
        close_orders_at_slow_gateway().await;
        stage.shop.wait_for_orders(20).await;
    }

    // Restore RabbitMQ's defaults.
    set_consumer_timeout(1_800_000, 60_000).await;
    ScenarioResult::new(rounds, stage.finish().await)
}

/// Runs a worker without a sweep, so that only their messages can close the orders.
async fn close_orders_at_slow_gateway() {
    const ORDERS: usize = 60;

    let world = World::new().await;
    let simulator = simulator().await;
    world.add_stock("tea", 100).await;
    simulator.set_delay(Duration::from_millis(900));

    let mut command = fast_gateway_command(&world, &simulator, "worker");
    command.args(["--gateway-calls-in-flight-max", "4"]);
    let worker = world.start_command(command);

    let amqp = world.amqp_client().await;
    for _ in 0..ORDERS {
        let order = world.order_at_gateway(&simulator, &[]).await;
        amqp.publish_due(order.id.as_str().as_bytes()).await;
    }

    let pending = "select count(*) from orders where status = 'pending'";
    wait_for_zero("all orders are closed", async || {
        world.query_i64(pending).await.unsigned_abs()
    })
    .await;
    let parked = world.query_i64("select count(*) from parked").await;
    assert_eq!(parked, 0, "{}", worker.log_text());

    // RabbitMQ 4.3 and later use the timeout that a consumer requests, so the worker has nothing to warn about.
    let overview = management(Method::GET, &["overview"], None).await;
    let version = overview["rabbitmq_version"].as_str().expect("a version");
    let is_before_4_3 = ["3.", "4.0", "4.1", "4.2"]
        .iter()
        .any(|prefix| version.starts_with(prefix));
    let has_warned = worker.log_text().contains("the broker's consumer_timeout is shorter");
    assert_eq!(has_warned, is_before_4_3, "{version}: {}", worker.log_text());

    worker.kill().await;
    world.close().await;
}

/// A checkout service writes outbox rows with invalid trace contexts, IDs, times and kinds.
pub(crate) async fn invalid_outbox_rows(rounds: u32) -> ScenarioResult {
    let stage = Stage::new().await;
    let traces = [
        "01-zz",
        "00-4BF92F3577B34DA6A3CE929D0E0E4736-00F067AA0BA902B7-01",
        "",
        "\u{fffd}",
    ];

    let count = 10 * rounds;
    for number in 0..count {
        let trace = traces[number as usize % traces.len()];
        let rows = format!(
            "insert into outbox (order_id, due_at, traceparent)
             values ('odd-{number}', now(), '{trace}'),
                    ('no ID', 'infinity', null),
                    (repeat('x', 100), '-infinity', '{trace}');
             insert into outbox (order_id, due_at, kind) values ('odd-{number}', now(), 'receipt')"
        );
        stage.world.execute(&rows).await;
        stage.shop.wait_for_orders(10).await;
    }

    ScenarioResult::new(count, stage.finish().await)
}

/// The primary is cut off and its standby is promoted. Replication is synchronous, so no commit is lost.
pub(crate) async fn standby_promoted(_: u32) -> ScenarioResult {
    let primary_url = env("OVERDUE_DATABASE_URL");
    let mut url: Url = primary_url.parse().expect("a URL");
    let standby_port = run_script("local", &["standby-up"]).await;
    let proxy = Proxy::to(&format!("127.0.0.1:{}", url.port().expect("a port"))).await;
    url.set_port(Some(proxy.port())).expect("a port");

    let mut primary = PgConnection::connect(&primary_url).await.expect("the primary");
    execute(&mut primary, "alter system set synchronous_standby_names = '*'").await;
    execute(&mut primary, "select pg_reload_conf()").await;
    while !has_synchronous_standby(&mut primary).await {
        sleep_secs(0.1).await;
    }

    // Overdue connects through the proxy, which plays the address that moves in a failover.
    use_servers(Some(HashMap::from([(
        "OVERDUE_DATABASE_URL".to_owned(),
        url.to_string(),
    )])));
    let stage = Stage::new().await;
    let database = stage.world.vhost.clone();

    proxy.cut();
    execute(&mut primary, "alter system reset synchronous_standby_names").await;
    execute(&mut primary, "select pg_reload_conf()").await;

    let mut standby_url: Url = primary_url.parse().expect("a URL");
    standby_url.set_port(standby_port.trim().parse().ok()).expect("a port");
    let mut promoted = PgConnection::connect(standby_url.as_str()).await.expect("the standby");
    execute(&mut promoted, "select pg_promote()").await;
    proxy.set_target(&format!("127.0.0.1:{}", standby_port.trim()));
    proxy.restore();

    stage.shop.wait_for_orders(150).await;
    let books = stage.finish().await;

    use_servers(None);
    drop(promoted);
    run_script("local", &["standby-down"]).await;
    execute(
        &mut primary,
        &format!("drop database if exists {database} with (force)"),
    )
    .await;
    ScenarioResult::new(1, books)
}

async fn has_synchronous_standby(primary: &mut PgConnection) -> bool {
    let synchronous = "select exists (select from pg_stat_replication where sync_state = 'sync')";
    sqlx::query_scalar(synchronous)
        .fetch_one(primary)
        .await
        .expect("the replication state")
}

/// Creates an order that is due in a second, and that the trigger or the stock lock obstructs.
async fn create_obstructed_order(world: &World) {
    let timeout = Duration::from_secs(1);
    let new = NewOrder {
        amount_minor: REJECTED_AMOUNT,
        ..world.new_order(&[(SKU, 1)], timeout)
    };
    world.create(&new).await.expect("the order is created");
}

/// Requeues parked messages until all obstructed orders are closed, as the runbook advises after a fix.
async fn requeue_until_closed(world: &World) {
    let pending = "select count(*) from orders o join order_items i on i.order_id = o.id
                   where i.sku_id = 'coffee' and o.status = 'pending'";

    while world.query_i64(pending).await > 0 {
        world.run_cli(&["parked", "requeue", "--all"]).await;
        sleep_secs(0.5).await;
    }
}

async fn execute(connection: &mut PgConnection, statement: &str) {
    sqlx::raw_sql(AssertSqlSafe(statement))
        .execute(connection)
        .await
        .expect(statement);
}
