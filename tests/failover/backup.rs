//! A server is gone with all its data, and what there is of them is put back.

use std::path::Path;
use std::time::{Duration, Instant};

use reqwest::Method;
use serde_json::json;
use tests::{Customers, Process, Shop, World, env, eventually, management};
use tokio::process::Command;
use url::Url;

use crate::Outcome;

/// The database is as it was some seconds ago. RabbitMQ has gone on.
pub(crate) async fn database_restored() -> Outcome {
    let (world, shop, roles, customers) = opened().await;
    let backup = std::env::temp_dir().join(format!("overdue-{}.dump", world.vhost));
    let file = backup.to_str().expect("a path");
    postgres("pg_dump", &["--format=custom", "--file", file, &world.database_url]).await;
    tokio::time::sleep(Duration::from_secs(3)).await;
    let orders = customers.leave().await;
    let before = shop.statuses().await;
    // As docs/deploy.md has it: roles off, database back, roles on.
    roles.stop().await;
    let admin = env("OVERDUE_DATABASE_URL");
    for statement in [
        format!("drop database {} with (force)", world.vhost),
        format!("create database {}", world.vhost),
    ] {
        postgres("psql", &["--quiet", "--command", &statement, &admin]).await;
    }
    postgres("pg_restore", &["--dbname", &world.database_url, file]).await;
    std::fs::remove_file(&backup).expect("the backup");
    let after = shop.statuses().await;
    let restored = Instant::now();
    let roles = run(&world);
    let later = Customers::come(&shop, "later");
    shop.closes(1).await;
    let recovered = restored.elapsed();
    shop.closes(20).await;
    later.leave().await;
    shop.is_quiet().await;
    let gone = orders.iter().filter(|id| !after.contains_key(id.as_str())).count();
    let undone = after
        .iter()
        .filter(|(id, status)| *status == "pending" && before[*id] == "closed")
        .count();
    assert!(gone > 0 && undone > 0, "{gone} {undone}");
    let parked = "select count(*) from parked where reason = 'unknown_order'";
    eventually("what is gone is parked", async || shop.number(parked).await > 0).await;
    shop.overdue(&world, &["audit"]).await;
    roles.stop().await;
    world.close().await;
    let remarks = format!("{undone} closes forgotten and done again");
    Outcome {
        recovered,
        orders: orders.len(),
        gone,
        remarks,
    }
}

/// A broker without data: the topology is declared anew, and the sweep closes what waited.
pub(crate) async fn broker_lost() -> Outcome {
    let (world, shop, roles, customers) = opened().await;
    let failed = Instant::now();
    let user: Url = env("OVERDUE_AMQP_URL").parse().expect("a URL");
    management(Method::DELETE, &["vhosts", &world.vhost], None).await;
    management(Method::PUT, &["vhosts", &world.vhost], Some(json!({}))).await;
    let all = json!({ "configure": ".*", "write": ".*", "read": ".*" });
    management(Method::PUT, &["permissions", &world.vhost, user.username()], Some(all)).await;
    let declared = world.overdue(&["topology", "declare"]).await;
    assert!(declared.status.success(), "{declared:?}");
    shop.closes(1).await;
    let recovered = failed.elapsed();
    shop.closes(100).await;
    let orders = customers.leave().await;
    shop.is_quiet().await;
    let known = shop.statuses().await;
    assert!(
        orders.iter().all(|id| known[id.as_str()] == "closed"),
        "every order closed"
    );
    shop.overdue(&world, &["audit"]).await;
    roles.stop().await;
    world.close().await;
    let remarks = "the sweep closed the orders whose messages were lost".to_owned();
    Outcome {
        recovered,
        orders: orders.len(),
        gone: 0,
        remarks,
    }
}

/// A shop with customers, whose orders have begun to close.
async fn opened() -> (World, Shop, Process, Customers) {
    let world = World::with_timeouts(&["2s"]).await;
    world.stock("tea", 100_000).await;
    let shop = Shop::at(&world.database_url);
    let roles = run(&world);
    let customers = Customers::come(&shop, "c");
    shop.closes(50).await;
    (world, shop, roles, customers)
}

fn run(world: &World) -> Process {
    world.start(&["run", "--sweep-every", "1s", "--sweep-grace", "2s"])
}

/// Runs a client of PostgreSQL, of the version of its server.
async fn postgres(program: &str, arguments: &[&str]) {
    let folder = tests::script("local", &["postgres-bin"]).await;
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
