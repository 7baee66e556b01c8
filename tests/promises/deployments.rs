//! Several deployments on the same servers, and the first start on a database that already has orders.

use std::time::Duration;

use order::OrderId;
use tests::{Stock, World, eventually};

use crate::api::Server;
use crate::commands::{assert_fails_with, assert_success, stdout_of};

const SWEEP: [&str; 7] = [
    "run",
    "--only",
    "sweep",
    "--sweep-every",
    "100ms",
    "--sweep-grace",
    "0s",
];

#[tokio::test(flavor = "multi_thread")]
async fn a_virtual_host_belongs_to_one_database() {
    let production = World::new().await;
    let staging = World::new().await;
    let relay = ["run", "--only", "relay"];

    // A virtual host without an owner only causes a warning. Declaring the topology sets the owner.
    let process = production.start(&relay);
    process.wait_for_log("has no owner").await;
    process.wait_for_log("running").await;
    process.stop().await;

    assert_success(&production.run_cli(&["topology", "declare"]).await);
    let process = production.start(&relay);
    process.wait_for_log("running").await;
    assert!(!process.log_text().contains("has no owner"), "{}", process.log_text());

    // Staging is mistakenly configured with production's virtual host.
    let staging_command = |arguments: &[&str]| {
        let mut command = staging.command(arguments);
        command.env("OVERDUE_AMQP_URL", &production.amqp_url);
        command
    };
    let run_staging = async |arguments: &[&str]| staging_command(arguments).output().await.unwrap();

    let output = run_staging(&relay).await;
    assert_fails_with(&output, 4, &format!("belongs to the database {}", production.vhost));
    assert_fails_with(&output, 4, "topology claim");

    // Deployment scripts declare the topology every time, so that must not change the owner.
    assert_fails_with(&run_staging(&["topology", "declare"]).await, 4, "belongs to");
    assert_eq!(run_staging(&["parked", "list"]).await.status.code(), Some(4));
    assert_eq!(run_staging(&relay).await.status.code(), Some(4));
    let report = stdout_of(&run_staging(&["doctor"]).await);
    assert!(report.contains("virtual host: the virtual host"), "{report}");

    // An explicit claim changes the owner, as is needed after moving a database.
    assert_success(&run_staging(&["topology", "claim"]).await);
    let moved = staging.start_command(staging_command(&relay));
    moved.wait_for_log("running").await;
    moved.stop().await;
    assert_eq!(production.run_cli(&relay).await.status.code(), Some(4));
    process.stop().await;

    // Dropping the owning database frees the virtual host.
    let drop_staging = format!("drop database {} with (force)", staging.vhost);
    production.execute(&drop_staging).await;
    staging.close().await;
    let process = production.start(&relay);
    process.wait_for_log("running").await;

    process.stop().await;
    production.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn two_tenants_in_one_database_are_both_swept() {
    let world = World::new().await;
    let mut sweeps = Vec::new();
    for tenant in ["one", "two"] {
        world.execute(&format!("create schema {tenant}")).await;
        let url = world.database_url_in(tenant);
        let command = |arguments: &[&str]| {
            let mut command = world.command(arguments);
            command.env("OVERDUE_DATABASE_URL", &url);
            command
        };

        assert_success(&command(&["migrate"]).output().await.unwrap());
        let sweep = world.start_command(command(&SWEEP));
        sweep.wait_for_log("sweeping").await;

        let order = "insert into orders (id, amount_minor, currency, payment_deadline) values ('A-1', 1, 'EUR', now())";
        world
            .execute(&format!("set search_path = {tenant}; {order}; reset search_path"))
            .await;
        sweeps.push(sweep);
    }

    for tenant in ["one", "two"] {
        let closed = format!("select count(*) from {tenant}.orders where status = 'closed'");
        eventually(tenant, async || world.query_i64(&closed).await == 1).await;
    }

    // Each tenant has a separate leader lock.
    let leader_locks = "select count(*) from pg_locks where locktype = 'advisory' and granted and objsubid = 1
               and database = (select oid from pg_database where datname = current_database())";
    assert_eq!(world.query_i64(leader_locks).await, 2);

    for sweep in sweeps {
        sweep.stop().await;
    }

    world.close().await;
}

/// A snapshot of a server has the original's identifier. Only the running consumers reveal that there are two.
#[tokio::test(flavor = "multi_thread")]
async fn consumers_unknown_to_the_database_are_reported() {
    let world = World::new().await;
    // A worker inside the test does not register itself in `processes`.
    let unregistered_worker = world.start_worker();
    world
        .amqp_client()
        .await
        .wait_for_consumer("overdue.v1.due.payment")
        .await;

    let declared = world.run_cli(&["topology", "declare"]).await;
    assert!(
        String::from_utf8_lossy(&declared.stderr)
            .contains("is not marked as belonging to the database: the due queues"),
        "{declared:?}"
    );

    let process = world.start(&["run", "--only", "worker"]);
    process
        .wait_for_log("the due queues of this virtual host have consumers")
        .await;
    process.wait_for_log("running").await;
    eventually("the process is registered", async || {
        world.query_i64("select count(*) from processes").await == 1
    })
    .await;

    unregistered_worker.stop().await;
    // Once the unknown consumers are gone, the virtual host can be marked as this database's.
    assert!(world.run_cli(&["topology", "declare"]).await.stderr.is_empty());

    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn old_orders_that_were_imported_wait_for_an_operator() {
    import_and_close_old_orders("--without-stock", Stock::available(9).reserved(1)).await;

    // The imported orders never reserved stock, so releasing two units makes the reservation negative.
    import_and_close_old_orders("--with-stock", Stock::available(11).reserved(-1)).await;
}

async fn import_and_close_old_orders(stock_flag: &str, expected_stock: Stock) {
    let world = World::new().await;
    world
        .execute("alter table inventory drop constraint inventory_reserved_check")
        .await;
    world.add_stock("tea", 10).await;
    for id in ["old-1", "old-2", "old-3"] {
        insert_order(&world, id, "1 year").await;
    }
    world
        .execute("insert into order_items select id, 'tea', 1 from orders")
        .await;
    let created_here = world.overdue_order("tea").await;

    // The first start puts the imported orders on hold. Reading one does not close it.
    let arguments = ["--only", "api,sweep", "--sweep-every", "100ms", "--sweep-grace", "0s"];
    let server = Server::start_with(&world, &arguments, &[]).await;
    server
        .process
        .wait_for_log("3 were overdue before Overdue first ran here")
        .await;
    server.process.wait_for_log("close-old --without-stock").await;
    assert_eq!(server.get("/orders/old-1").await.1["status"], "pending");

    // Other orders close as usual.
    let path = format!("/orders/{}", created_here.id);
    eventually("the order created by Overdue is closed", async || {
        server.get(&path).await.1["status"] == "closed"
    })
    .await;
    let new_order = insert_order(&world, "new", "0 seconds").await;
    world.wait_for_status(&new_order, "closed").await;

    let pending = "select count(*) from orders where status = 'pending'";
    assert_eq!(world.query_i64(pending).await, 3);
    let report = stdout_of(&world.run_cli(&["doctor"]).await);
    assert!(report.contains("3 were overdue before"), "{report}");

    // Cancelling an order on hold does not release stock that another order has reserved.
    world.create_order("tea", Duration::from_hours(1)).await;
    assert_eq!(server.post("/orders/old-3/cancel", serde_json::json!({})).await.0, 200);
    assert_eq!(
        world.stock_levels("tea").await,
        Stock::available(9).reserved(1),
        "{stock_flag}"
    );

    // The operator closes the remaining two.
    assert_success(&world.run_cli(&["order", "close-old", stock_flag]).await);
    let closed = "select count(*) from orders where status = 'closed'";
    eventually("the old orders close", async || world.query_i64(closed).await == 4).await;
    assert_eq!(world.stock_levels("tea").await, expected_stock, "{stock_flag}");

    // An order that becomes overdue during a later outage needs no decision.
    server.process.kill().await;
    let missed = insert_order(&world, "outage", "1 day").await;
    let sweep = world.start(&SWEEP);
    world.wait_for_status(&missed, "closed").await;

    sweep.stop().await;
    world.close().await;
}

/// Inserts an order with plain SQL. `overdue_by` is an SQL interval.
async fn insert_order(world: &World, id: &str, overdue_by: &str) -> OrderId {
    let insert = format!(
        "insert into orders (id, amount_minor, currency, payment_deadline)
         values ('{id}', 1, 'EUR', now() - interval '{overdue_by}')"
    );
    world.execute(&insert).await;

    OrderId::new(id).unwrap()
}
