//! Database connections: search paths, libpq variables, failover between hosts, and PgBouncer.

use std::time::Duration;

use database::{DatabaseUrl, PoolSettings, Purpose, SqlxPool};
use futures_util::future::join_all;
use sqlx::postgres::PgConnectOptions;
use sqlx::{Connection as _, PgConnection, Row as _};
use tests::{PgBouncer, Process, Proxy, World, eventually, run_script};
use url::Url;

use crate::database::{
    RESPONSE_TIMEOUT, execute, host_and_port, post_order, property_value, query_i64_at, session_properties,
    user_and_password,
};

/// Enough concurrent requests to use every connection in the API's pool.
const REQUESTS: i64 = 16;

fn create_pool(url: &str, connections_max: usize, purpose: Purpose) -> SqlxPool {
    let settings = PoolSettings {
        connections_max,
        statement_timeout: RESPONSE_TIMEOUT,
        purpose,
    };
    SqlxPool::new(&DatabaseUrl::parse(&url.into()).unwrap(), &settings).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_search_path_of_the_url_is_used() {
    let world = World::with_timeouts(&["2s"]).await;
    world
        .execute("alter schema public rename to shop; create schema public")
        .await;

    for parameters in ["search_path=shop", "options=-c%20search_path%3Dshop,public"] {
        let mut url: Url = world.database_url.parse().unwrap();
        url.set_query(Some(parameters));
        let mut command = world.command(&["run", "--sweep-grace", "60s"]);
        command.env("OVERDUE_DATABASE_URL", url.as_str());
        let process = world.start_command(command);
        process.wait_for_log("consuming").await;

        let pool = create_pool(url.as_str(), 2, Purpose::Shop);
        let mut connection = pool.get().await.unwrap();
        shop::add_stock(&mut connection, "tea", 1).await.unwrap();
        let order = shop::create(&mut connection, &world.new_order(&[("tea", 1)], Duration::from_secs(2)))
            .await
            .unwrap();

        eventually("the order is closed", async || {
            let closed = format!(
                "select count(*) from shop.orders where id = '{}' and status = 'closed'",
                order.id
            );
            world.query_i64(&closed).await == 1
        })
        .await;
        process.kill().await;
    }

    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn libpq_variables_complete_the_url_for_all_roles() {
    let world = World::with_timeouts(&["2s"]).await;
    world.add_stock("tea", 1).await;

    let url: Url = world.database_url.parse().unwrap();
    let mut command = world.command(&["run"]);
    command
        .env("OVERDUE_DATABASE_URL", "postgres://")
        .env("PGHOST", url.host_str().unwrap())
        .env("PGPORT", url.port().unwrap().to_string())
        .env("PGUSER", url.username())
        .env("PGPASSWORD", url.password().unwrap())
        .env("PGDATABASE", &world.vhost)
        .env("PGAPPNAME", "till");
    let process = world.start_command(command);

    let order = world.create_order("tea", Duration::from_secs(2)).await;
    world.wait_for_status(&order.id, "closed").await;

    let count_sessions = async |application: &str| {
        let query = format!(
            "select count(*) from pg_stat_activity
             where datname = current_database() and application_name = '{application}'"
        );
        world.query_i64(&query).await
    };
    assert!(count_sessions("till").await >= 3, "relay, listener and worker");
    assert_eq!(count_sessions("overdue").await, 0);

    process.kill().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn connections_follow_the_writable_host_through_failover_and_failback() {
    let world = World::with_timeouts(&["2s"]).await;
    world.add_stock("tea", 100).await;

    let standby_port = run_script("local", &["standby-up"]).await;
    let standby_host = format!("127.0.0.1:{}", standby_port.trim());
    let primary = Proxy::to(&host_and_port(&world.database_url)).await;
    let primary_host = format!("127.0.0.1:{}", primary.port());

    // With only a standby, the process waits, because the standby may be promoted.
    let standby_url = url_with_hosts(&world, &[&standby_host]);
    let process = world.start(&["run", "--database-url", &standby_url]);
    process.wait_for_log("does not accept writes").await;
    process.stop().await;

    let url = url_with_hosts(&world, &[&primary_host, &standby_host, &primary_host]);
    assert_target_session_attrs_select_the_host(&url).await;

    // With both hosts, the process uses the primary.
    let url = url_with_hosts(&world, &[&standby_host, &primary_host]);
    let mut command = world.command(&["run", "--sweep-grace", "60s", "--listen", "127.0.0.1:0"]);
    command.env("OVERDUE_DATABASE_URL", &url);
    let process = world.start_command(command);
    process.wait_for_log("consuming").await;
    let base = process.http_base().await;

    // Fill the pool with connections to the primary.
    assert_concurrent_gets_return(&base, "unknown", 404).await;
    let order = world.create_order("tea", Duration::from_secs(2)).await;
    world.wait_for_status(&order.id, "closed").await;

    // Failover: the primary becomes unreachable, and the standby is promoted.
    let mut promoted = PgConnection::connect(&standby_url).await.unwrap();
    let primary_lsn = world.query_i64("select (pg_current_wal_lsn() - '0/0')::bigint").await;
    eventually("the standby has caught up", async || {
        query_i64_at(&standby_url, "select (pg_last_wal_replay_lsn() - '0/0')::bigint").await >= primary_lsn
    })
    .await;
    primary.cut();
    execute(&mut promoted, "select pg_promote()").await;

    assert_order_closes_on(&standby_url, "promoted", &process).await;
    create_orders_with_retries(&base, "p").await;
    // No request fails, so the pool has kept no connection to the old primary.
    assert_concurrent_gets_return(&base, "p-0", 200).await;

    // Failback: the promoted server becomes read-only, and the old primary returns.
    execute(&mut promoted, "alter system set default_transaction_read_only = on").await;
    primary.restore();
    execute(&mut promoted, "select pg_reload_conf()").await;

    let order = world.create_order("tea", Duration::from_secs(2)).await;
    world.wait_for_status(&order.id, "closed").await;
    create_orders_with_retries(&base, "b").await;
    assert_eq!(
        world.query_i64("select count(*) from orders where id like 'b-%'").await,
        REQUESTS
    );

    process.kill().await;
    drop(promoted);
    run_script("local", &["standby-down"]).await;
    world.close().await;
}

fn url_with_hosts(world: &World, hosts: &[&str]) -> String {
    let hosts = hosts.join(",");
    format!(
        "postgres://{}@{hosts}/{}?sslmode=disable",
        user_and_password(world),
        world.vhost
    )
}

async fn assert_target_session_attrs_select_the_host(url: &str) {
    for (target, expects_standby) in [
        ("standby", true),
        ("primary", false),
        ("read-only", true),
        ("read-write", false),
    ] {
        let pool = create_pool(&format!("{url}&target_session_attrs={target}"), 1, Purpose::Replica);
        let mut connection = pool.get().await.unwrap();

        let is_standby: bool = sqlx::query_scalar("select pg_is_in_recovery()")
            .fetch_one(&mut *connection)
            .await
            .unwrap();
        assert_eq!(is_standby, expects_standby, "target_session_attrs={target}");
    }
}

async fn assert_concurrent_gets_return(base: &str, order_id: &str, status: u16) {
    let requests = (0..REQUESTS).map(|_| tests::http::get(format!("{base}/orders/{order_id}")));
    for response in join_all(requests).await {
        assert_eq!(response.unwrap().status(), status);
    }
}

async fn create_orders_with_retries(base: &str, id_prefix: &str) {
    for number in 0..REQUESTS {
        let id = format!("{id_prefix}-{number}");
        eventually(&format!("the API creates {id}"), async || {
            post_order(base, &id).await == 201
        })
        .await;
    }
}

/// Creates an order directly on this server, and waits until it is closed there.
async fn assert_order_closes_on(url: &str, id: &str, process: &Process) {
    let mut connection = PgConnection::connect(url).await.unwrap();
    let new = shop::NewOrder {
        id: order::OrderId::new(id).unwrap(),
        amount_minor: 1,
        currency: "CNY".to_owned(),
        items: vec![shop::Item {
            sku: "tea".to_owned(),
            quantity: 1,
        }],
        gateway: None,
        payment_timeout: Duration::from_secs(2),
    };
    shop::create(&mut connection, &new).await.unwrap();

    let closed = format!("select count(*) from orders where id = '{id}' and status = 'closed'");
    eventually(&format!("{id} is closed: {}", process.log_text()), async || {
        query_i64_at(url, &closed).await == 1
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn pgbouncer_is_accepted_only_in_session_mode() {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    let command_through = |pooler: &PgBouncer, arguments: &[&str]| {
        let mut command = world.command(arguments);
        command.env("OVERDUE_DATABASE_URL", &pooler.url);
        command
    };

    let pooler = PgBouncer::start(&world, "session").await;
    let migrated = command_through(&pooler, &["migrate"]).output().await.unwrap();
    assert!(migrated.status.success(), "{migrated:?}");

    let process = world.start_command(command_through(&pooler, &["run"]));
    process.wait_for_log("running").await;
    let order = world.create_order("tea", Duration::from_secs(1)).await;
    world.wait_for_status(&order.id, "closed").await;
    process.kill().await;

    let session = session_properties(&pooler.url).await;
    assert_eq!(property_value(&session, "database"), world.vhost);
    pooler.stop().await;

    for mode in ["transaction", "statement"] {
        let pooler = PgBouncer::start(&world, mode).await;
        let settings = async || {
            let query = "select string_agg(name || '=' || setting, ' ' order by name) from pg_settings";
            let options: PgConnectOptions = pooler.url.parse().unwrap();
            let options = options.extra_float_digits(None).application_name("shop");
            let mut shop = PgConnection::connect_with(&options).await.unwrap();
            sqlx::raw_sql(query)
                .fetch_one(&mut shop)
                .await
                .unwrap()
                .get::<String, _>(0)
        };
        let before = settings().await;

        command_through(&pooler, &["doctor"]).output().await.unwrap();
        for arguments in [&["run"][..], &["migrate"], &["audit"], &["attention"], &["watch"]] {
            let output = command_through(&pooler, arguments).output().await.unwrap();
            let stderr = String::from_utf8_lossy(&output.stderr).into_owned();
            assert_eq!(output.status.code(), Some(2), "{mode}, {arguments:?}: {stderr}");
            assert!(stderr.contains("set pool_mode = session"), "{stderr}");
        }
        assert_eq!(
            settings().await,
            before,
            "the pooler's other clients must get no setting"
        );
        pooler.stop().await;
    }

    world.close().await;
}
