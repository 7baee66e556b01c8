//! Recovery after a server has lost all its data.

use std::path::Path;
use std::time::{Duration, Instant};

use reqwest::Method;
use serde_json::json;
use tests::{Customers, Process, Shop, World, env, eventually, management};
use tokio::process::Command;
use url::Url;

use crate::ScenarioOutcome;

/// The database is restored from a backup that is three seconds old, while RabbitMQ keeps its newer messages.
pub(crate) async fn database_restored() -> ScenarioOutcome {
    let RunningShop {
        world,
        shop,
        roles,
        customers,
    } = start_shop().await;

    let backup = std::env::temp_dir().join(format!("overdue-{}.dump", world.vhost));
    let file = backup.to_str().expect("a path");
    run_postgres_client("pg_dump", &["--format=custom", "--file", file, &world.database_url]).await;
    tokio::time::sleep(Duration::from_secs(3)).await;
    let orders = customers.stop().await;
    let before = shop.statuses().await;

    // Follow docs/operations/recovery.md: stop the roles, restore the database, start the roles.
    roles.stop().await;
    let admin = env("OVERDUE_DATABASE_URL");
    for statement in [
        format!("drop database {} with (force)", world.vhost),
        format!("create database {}", world.vhost),
    ] {
        run_postgres_client("psql", &["--quiet", "--command", &statement, &admin]).await;
    }
    run_postgres_client("pg_restore", &["--dbname", &world.database_url, file]).await;
    std::fs::remove_file(&backup).expect("the backup");
    let after = shop.statuses().await;

    let restored_at = Instant::now();
    let roles = start_roles(&world);
    let later = Customers::start(&shop, "later");
    shop.wait_for_more_closes(1).await;
    let recovery_time = restored_at.elapsed();
    shop.wait_for_more_closes(20).await;
    later.stop().await;
    shop.wait_until_idle().await;

    let lost_orders = orders.iter().filter(|id| !after.contains_key(id.as_str())).count();
    let reverted_closes = after
        .iter()
        .filter(|(id, status)| *status == "pending" && before[*id] == "closed")
        .count();
    assert!(lost_orders > 0, "the restore lost no orders");
    assert!(reverted_closes > 0, "the restore reverted no closes");

    let parked = "select count(*) from parked where reason = 'unknown_order'";
    eventually("messages of lost orders are parked", async || {
        shop.query_i64(parked).await > 0
    })
    .await;
    shop.run_cli(&world, &["audit"]).await;

    roles.stop().await;
    world.close().await;
    let remarks = format!("{reverted_closes} closes reverted and repeated");
    ScenarioOutcome {
        recovery_time,
        orders: orders.len(),
        lost_orders,
        remarks,
    }
}

/// The virtual host is recreated empty. The sweep closes the orders whose messages were lost.
pub(crate) async fn broker_lost() -> ScenarioOutcome {
    let RunningShop {
        world,
        shop,
        roles,
        customers,
    } = start_shop().await;

    let failed_at = Instant::now();
    let user: Url = env("OVERDUE_AMQP_URL").parse().expect("a URL");
    management(Method::DELETE, &["vhosts", &world.vhost], None).await;
    management(Method::PUT, &["vhosts", &world.vhost], Some(json!({}))).await;
    let permissions = json!({ "configure": ".*", "write": ".*", "read": ".*" });
    management(
        Method::PUT,
        &["permissions", &world.vhost, user.username()],
        Some(permissions),
    )
    .await;
    let declared = world.run_cli(&["topology", "declare"]).await;
    assert!(declared.status.success(), "{declared:?}");

    shop.wait_for_more_closes(1).await;
    let recovery_time = failed_at.elapsed();
    shop.wait_for_more_closes(100).await;
    let orders = customers.stop().await;
    shop.wait_until_idle().await;

    let statuses = shop.statuses().await;
    assert!(
        orders.iter().all(|id| statuses[id.as_str()] == "closed"),
        "every order closed"
    );
    shop.run_cli(&world, &["audit"]).await;

    roles.stop().await;
    world.close().await;
    let remarks = "the sweep closed the orders whose messages were lost".to_owned();
    ScenarioOutcome {
        recovery_time,
        orders: orders.len(),
        lost_orders: 0,
        remarks,
    }
}

struct RunningShop {
    world: World,
    shop: Shop,
    roles: Process,
    customers: Customers,
}

/// Starts Overdue and a flow of orders, and waits until orders are closing.
async fn start_shop() -> RunningShop {
    let world = World::with_timeouts(&["2s"]).await;
    world.add_stock("tea", 100_000).await;
    let shop = Shop::connect(&world.database_url);

    let roles = start_roles(&world);
    let customers = Customers::start(&shop, "c");
    shop.wait_for_more_closes(50).await;

    RunningShop {
        world,
        shop,
        roles,
        customers,
    }
}

fn start_roles(world: &World) -> Process {
    world.start(&["run", "--sweep-every", "1s", "--sweep-grace", "2s"])
}

/// Runs a PostgreSQL client program of the same version as the server.
async fn run_postgres_client(program: &str, arguments: &[&str]) {
    let folder = tests::run_script("local", &["postgres-bin"]).await;
    let output = Command::new(Path::new(folder.trim_end()).join(program))
        .args(arguments)
        .output()
        .await
        .expect("the clients of PostgreSQL are installed");

    assert!(
        output.status.success(),
        "{program}: {}",
        String::from_utf8_lossy(&output.stderr)
    );
}
