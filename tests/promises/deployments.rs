//! More than one deployment on the same servers, and the first start over orders that were there before.

use std::time::Duration;

use tests::{Stock, World, eventually};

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
    let (production, staging) = (World::new().await, World::new().await);
    let relay = ["run", "--only", "relay"];
    // Nobody has said whose it is.
    let process = production.start(&relay);
    process.wait_for_log("has no owner").await;
    process.wait_for_log("running").await;
    process.stop().await;
    assert!(production.run_cli(&["topology", "declare"]).await.status.success());
    let process = production.start(&relay);
    process.wait_for_log("running").await;
    assert!(!process.log_text().contains("has no owner"), "{}", process.log_text());

    let of_staging = |arguments: &[&str]| {
        let mut command = staging.command(arguments);
        command.env("OVERDUE_AMQP_URL", &production.amqp_url);
        command
    };
    let refused = of_staging(&relay).output().await.unwrap();
    let said = String::from_utf8_lossy(&refused.stderr).into_owned();
    assert_eq!(refused.status.code(), Some(4), "{said}");
    assert!(
        said.contains(&format!("belongs to the database {}", production.vhost)) && said.contains("topology claim"),
        "{said}"
    );
    // A script that declares on each deployment takes nothing over.
    let declared = of_staging(&["topology", "declare"]).output().await.unwrap();
    assert_eq!(declared.status.code(), Some(4), "{declared:?}");
    assert!(
        String::from_utf8_lossy(&declared.stderr).contains("belongs to"),
        "{declared:?}"
    );
    let listed = of_staging(&["parked", "list"]).output().await.unwrap();
    assert_eq!(
        listed.status.code(),
        Some(4),
        "what is parked there is production's: {listed:?}"
    );
    assert_eq!(of_staging(&relay).output().await.unwrap().status.code(), Some(4));
    let doctor = of_staging(&["doctor"]).output().await.unwrap();
    assert!(
        String::from_utf8_lossy(&doctor.stdout).contains("virtual host: the virtual host"),
        "{doctor:?}"
    );

    // The database has moved.
    assert!(
        of_staging(&["topology", "claim"])
            .output()
            .await
            .unwrap()
            .status
            .success()
    );
    let moved = staging.start_command(of_staging(&relay));
    moved.wait_for_log("running").await;
    moved.stop().await;
    assert_eq!(production.run_cli(&relay).await.status.code(), Some(4));
    process.stop().await;
    // A database that is gone owns nothing.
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
        assert!(command(&["migrate"]).output().await.unwrap().status.success());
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
    // One lead for each, and a process of the same tenant waits for it.
    let led = "select count(*) from pg_locks where locktype = 'advisory' and granted and objsubid = 1
               and database = (select oid from pg_database where datname = current_database())";
    assert_eq!(world.query_i64(led).await, 2);
    for sweep in sweeps {
        sweep.stop().await;
    }
    world.close().await;
}

/// A snapshot of a server has the same identifier. Only who is at work tells it from the first.
#[tokio::test(flavor = "multi_thread")]
async fn consumers_that_are_none_of_this_database_are_named() {
    let world = World::new().await;
    // It writes down nowhere that it runs.
    let others = world.start_worker();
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
    others.stop().await;
    // What others consume no more is ours.
    assert!(world.run_cli(&["topology", "declare"]).await.stderr.is_empty());
    process.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn old_orders_that_were_imported_wait_for_an_operator() {
    for (choice, shelf) in [
        ("--without-stock", Stock::available(9).reserved(1)),
        ("--with-stock", Stock::available(11).reserved(-1)),
    ] {
        let world = World::new().await;
        world
            .execute("alter table inventory drop constraint inventory_reserved_check")
            .await;
        world.add_stock("tea", 10).await;
        world
            .execute(
                "insert into orders (id, amount_minor, currency, payment_deadline) select 'old-' || n, 1, 'EUR', now() - interval '1 year' from generate_series(1, 3) n;
                 insert into order_items select id, 'tea', 1 from orders",
            )
            .await;
        // Created here, and its message was lost.
        let known = world.overdue_order("tea").await;
        let server = crate::api::Server::start_with(
            &world,
            &["--only", "api,sweep", "--sweep-every", "100ms", "--sweep-grace", "0s"],
            &[],
        )
        .await;
        server
            .process
            .wait_for_log("3 were overdue before Overdue first ran here")
            .await;
        server.process.wait_for_log("close-old --without-stock").await;
        assert_eq!(
            server.get("/orders/old-1").await.1["status"],
            "pending",
            "a look does not close it"
        );
        let path = format!("/orders/{}", known.id);
        eventually("the known order is closed", async || {
            server.get(&path).await.1["status"] == "closed"
        })
        .await;
        let later = "insert into orders (id, amount_minor, currency, payment_deadline) values ('new', 1, 'EUR', now())";
        world.execute(later).await;
        world
            .wait_for_status(&order::OrderId::new("new").unwrap(), "closed")
            .await;
        assert_eq!(
            world
                .query_i64("select count(*) from orders where status = 'pending'")
                .await,
            3
        );
        let doctor = world.run_cli(&["doctor"]).await;
        assert!(
            String::from_utf8_lossy(&doctor.stdout).contains("3 were overdue before"),
            "{doctor:?}"
        );
        // One that is cancelled meanwhile takes nothing of what others have reserved.
        world.create_order("tea", Duration::from_secs(3600)).await;
        assert_eq!(server.post("/orders/old-3/cancel", serde_json::json!({})).await.0, 200);
        assert_eq!(
            world.stock_levels("tea").await,
            Stock::available(9).reserved(1),
            "{choice}"
        );
        assert!(world.run_cli(&["order", "close-old", choice]).await.status.success());
        eventually("they close", async || {
            world
                .query_i64("select count(*) from orders where status = 'closed'")
                .await
                == 4
        })
        .await;
        assert_eq!(world.stock_levels("tea").await, shelf, "{choice}");
        server.process.kill().await;
        // After an outage all close at once.
        world.execute("insert into orders (id, amount_minor, currency, payment_deadline) values ('outage', 1, 'EUR', now() - interval '1 day')").await;
        let sweep = world.start(&SWEEP);
        world
            .wait_for_status(&order::OrderId::new("outage").unwrap(), "closed")
            .await;
        sweep.stop().await;
        world.close().await;
    }
}
