//! `/readyz` reports why a process cannot work, and returns 200 again when the problem is fixed.

use lapin::options::QueueDeleteOptions;
use reqwest::StatusCode;
use serde_json::json;
use sqlx::{AssertSqlSafe, Connection, PgConnection};
use tests::{Process, Proxy, World, eventually};

async fn readyz(base: &str) -> (StatusCode, String) {
    let response = tests::http::get(format!("{base}/readyz")).await.unwrap();
    (response.status(), response.text().await.unwrap())
}

/// Starts all roles, and returns the process and its base URL once it is ready.
async fn start(world: &World) -> (Process, String) {
    let process = world.start(&["run", "--listen", "127.0.0.1:0"]);
    process.wait_for_log("sweeping").await;

    let base = process.http_base().await;
    wait_until_ready(&base).await;
    (process, base)
}

async fn wait_until_ready(base: &str) {
    eventually("the process is ready", async || readyz(base).await.0 == StatusCode::OK).await;
}

async fn wait_until_not_ready(base: &str, reason: &str) {
    eventually(&format!("the process is not ready: {reason}"), async || {
        let (status, text) = readyz(base).await;
        status == StatusCode::SERVICE_UNAVAILABLE && text.contains(reason)
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deleted_queue_is_reported() {
    let world = World::new().await;
    let (process, base) = start(&world).await;
    let channel = world.amqp_client().await.channel;

    for queue in ["overdue.v1.due.payment", "overdue.v1.delay.30m", "overdue.v1.parked"] {
        channel
            .queue_delete(queue.into(), QueueDeleteOptions::default())
            .await
            .unwrap();
        wait_until_not_ready(&base, queue).await;

        assert!(world.run_cli(&["topology", "declare"]).await.status.success());
        wait_until_ready(&base).await;
    }

    process.kill().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_read_only_database_is_reported() {
    let world = World::new().await;
    let (process, base) = start(&world).await;
    let mut admin = PgConnection::connect(&world.database_url).await.unwrap();
    let database: String = sqlx::query_scalar("select current_database()::text")
        .fetch_one(&mut admin)
        .await
        .unwrap();

    let set = format!("alter database {database} set default_transaction_read_only = on");
    sqlx::query(AssertSqlSafe(set)).execute(&mut admin).await.unwrap();
    // The setting applies only to new sessions.
    world.terminate_database_sessions().await;
    wait_until_not_ready(&base, "database").await;

    let mut admin = PgConnection::connect(&world.database_url).await.unwrap();
    let reset =
        format!("set transaction_read_only = off; alter database {database} reset default_transaction_read_only");
    sqlx::raw_sql(AssertSqlSafe(format!("begin; {reset}; commit")))
        .execute(&mut admin)
        .await
        .unwrap();
    world.terminate_database_sessions().await;
    wait_until_ready(&base).await;

    process.kill().await;
    world.close().await;
}

/// A slow trigger blocks all of the API's connections, so that further requests wait for one.
#[tokio::test(flavor = "multi_thread")]
async fn an_exhausted_pool_is_reported() {
    const ORDERS: u32 = 40;

    let world = World::new().await;
    // Each order has a separate SKU, so that none waits for the stock row of another.
    for number in 0..ORDERS {
        world.add_stock(&format!("tea-{number}"), 1).await;
    }
    let (process, base) = start(&world).await;

    let mut shop = PgConnection::connect(&world.database_url).await.unwrap();
    let slow = "
        create function slow() returns trigger language plpgsql as $$ begin perform pg_sleep(3600); return new; end $$;
        create trigger slow before insert on orders for each row execute function slow()";
    sqlx::raw_sql(slow).execute(&mut shop).await.unwrap();

    let client = tests::http::client();
    let requests: Vec<_> = (0..ORDERS)
        .map(|number| {
            let client = client.clone();
            let url = format!("{base}/orders");
            let items = json!([{ "sku": format!("tea-{number}"), "quantity": 1 }]);
            let order = json!({ "id": format!("o-{number}"), "items": items, "amount_minor": 1, "currency": "CNY" });
            tokio::spawn(async move {
                // Repeat requests that time out, to keep the pool exhausted.
                loop {
                    let _ = client.post(&url).json(&order).send().await;
                }
            })
        })
        .collect();
    wait_until_not_ready(&base, "all connections for requests are in use").await;

    for request in requests {
        request.abort();
    }
    let quick = "create or replace function slow() returns trigger language plpgsql as $$ begin return new; end $$";
    sqlx::raw_sql(quick).execute(&mut shop).await.unwrap();
    world.terminate_database_sessions().await;
    wait_until_ready(&base).await;

    process.kill().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_process_that_fails_its_broker_check_is_never_ready_or_registered() {
    let world = World::new().await;
    let other = World::new().await;
    assert!(other.run_cli(&["topology", "declare"]).await.status.success());

    // The check will fail, because the virtual host belongs to another deployment. At first the broker is unreachable.
    let mut amqp_url = other.amqp_url.clone();
    let broker = Proxy::intercept(&mut amqp_url).await;
    broker.cut();

    let mut command = world.command(&["run", "--listen", "127.0.0.1:0"]);
    command.env("OVERDUE_AMQP_URL", &amqp_url);
    let mut process = world.start_command(command);
    let base = process.http_base().await;

    // After six attempts the backoff is several seconds, during which the broker is reachable but not yet checked.
    let count_attempts = || process.log_text().matches("the process waits for a server").count();
    eventually("the process has backed off", async || count_attempts() >= 6).await;
    broker.restore();

    eventually("the process exits", async || {
        if let Ok(response) = tests::http::get(format!("{base}/readyz")).await {
            assert_eq!(response.status(), StatusCode::SERVICE_UNAVAILABLE);
        }
        process.has_exited()
    })
    .await;

    assert_eq!(process.wait_for_exit().await.code(), Some(4), "{}", process.log_text());
    assert_eq!(world.query_i64("select count(*) from processes").await, 0);

    world.close().await;
    other.close().await;
}
