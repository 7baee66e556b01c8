//! Database connections. Both drivers (sqlx and tokio-postgres) interpret a URL in the same way, and both drop their
//! connections to a server that stops accepting writes.

use std::path::PathBuf;
use std::time::Duration;

use database::{Client, DatabaseUrl, PoolSettings, Purpose, SqlxPool};
use reqwest::Method;
use serde_json::Value;
use sqlx::{AssertSqlSafe, Connection as _, PgConnection};
use tests::{Proxy, World, env, eventually, management};
use tokio::net::{TcpStream, UnixListener};
use url::Url;

use crate::commands::{assert_fails_with, stderr_of};

pub(crate) const RESPONSE_TIMEOUT: Duration = Duration::from_secs(30);

fn single_connection(purpose: Purpose) -> PoolSettings {
    PoolSettings {
        connections_max: 1,
        statement_timeout: RESPONSE_TIMEOUT,
        purpose,
    }
}

/// Returns the `host:port` of a URL.
pub(crate) fn host_and_port(url: &str) -> String {
    let url: Url = url.parse().unwrap();
    format!("{}:{}", url.host_str().unwrap(), url.port().unwrap())
}

/// Returns the `user:password` of the database URL.
pub(crate) fn user_and_password(world: &World) -> String {
    let url: Url = world.database_url.parse().unwrap();
    format!("{}:{}", url.username(), url.password().unwrap())
}

/// Creates a directory with a Unix socket that is named like PostgreSQL's for `port`, and forwards to `target`.
fn socket_directory(port: u16, target: String) -> PathBuf {
    // Keep the name short, because a socket path is limited to 107 bytes.
    let directory = std::env::temp_dir().join(format!("t{}-{port}", std::process::id()));
    std::fs::create_dir_all(&directory).unwrap();
    let listener = UnixListener::bind(directory.join(format!(".s.PGSQL.{port}"))).unwrap();

    tokio::spawn(async move {
        while let Ok((mut client, _)) = listener.accept().await {
            let target = target.clone();
            tokio::spawn(async move {
                let mut server = TcpStream::connect(target).await?;
                tokio::io::copy_bidirectional(&mut client, &mut server).await
            });
        }
    });
    directory
}

/// Connects with both drivers, asserts that their session properties are equal, and returns them.
pub(crate) async fn session_properties(url: &str) -> Vec<(&'static str, String)> {
    let parsed = DatabaseUrl::parse(&url.into()).unwrap();
    let (by_sqlx, by_tokio) = database::session_properties(&parsed, RESPONSE_TIMEOUT)
        .await
        .unwrap_or_else(|error| panic!("{url}: {error}"));

    assert_eq!(database::differences(&by_sqlx, &by_tokio), [], "{url}");
    by_sqlx.facts
}

pub(crate) fn property_value<'a>(facts: &'a [(&'static str, String)], name: &str) -> &'a str {
    facts
        .iter()
        .find(|(known, _)| *known == name)
        .map(|(_, value)| value.as_str())
        .unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn every_form_of_an_address_reaches_the_server_through_both_drivers() {
    let world = World::without_broker().await;
    let login = user_and_password(&world);
    let database = &world.vhost;
    let target = host_and_port(&world.database_url);

    let ipv6_port = Proxy::bind("::1", &target).await.port();
    let dead_proxy = Proxy::to(&target).await;
    dead_proxy.cut();
    let dead_port = dead_proxy.port();
    let directory = socket_directory(ipv6_port, target.clone());
    let directory = directory.to_str().unwrap();
    let encoded = directory.replace('/', "%2F");

    for url in [
        format!("postgres://{login}@[::1]:{ipv6_port}/{database}"),
        format!("postgresql://{login}@/{database}?host=::1&port={ipv6_port}&sslmode=disable"),
        format!("postgres://{login}@127.0.0.1:{dead_port},[::1]:{ipv6_port}/{database}"),
        format!("postgres://{login}@/{database}?host=127.0.0.1,::1&port={dead_port},{ipv6_port}"),
        format!("postgres://{login}@{encoded}:{ipv6_port}/{database}"),
        format!("postgres://{login}@/{database}?host={directory}&port={ipv6_port}"),
        format!("postgres://{login}@{target}/{database}?target_session_attrs=read-write&connect_timeout=3"),
        format!("jdbc:postgresql://{login}@{target}/{database}?targetServerType=primary&tcpKeepAlive=true"),
    ] {
        let properties = session_properties(&url).await;
        assert_eq!(property_value(&properties, "database"), database, "{url}");
    }

    std::fs::remove_dir_all(directory).unwrap();
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn orders_close_over_ipv6_to_both_servers() {
    let world = World::with_timeouts(&["2s"]).await;
    world.add_stock("tea", 1).await;

    let mut database: Url = world.database_url.parse().unwrap();
    let mut amqp: Url = world.amqp_url.parse().unwrap();
    let to_database = Proxy::bind("::1", &host_and_port(&world.database_url)).await;
    let to_broker = Proxy::bind("::1", &host_and_port(&world.amqp_url)).await;
    for (url, proxy) in [(&mut database, &to_database), (&mut amqp, &to_broker)] {
        url.set_host(Some("[::1]")).unwrap();
        url.set_port(Some(proxy.port())).unwrap();
    }

    let mut command = world.command(&["run"]);
    command
        .env("OVERDUE_DATABASE_URL", database.as_str())
        .env("OVERDUE_AMQP_URL", amqp.as_str());
    let process = world.start_command(command);
    let order = world.create_order("tea", Duration::from_secs(2)).await;
    world.wait_for_status(&order.id, "closed").await;

    // Without the proxy the broker is unreachable, which shows that there is no fallback to IPv4.
    let mut command = world.command(&["topology", "verify"]);
    to_broker.cut();
    let output = command.env("OVERDUE_AMQP_URL", amqp.as_str()).output().await.unwrap();
    assert_eq!(output.status.code(), Some(3), "{output:?}");

    process.kill().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_certificate_is_presented_to_both_servers() {
    let world = World::with_timeouts(&["2s"]).await;
    world.add_stock("tea", 1).await;
    let [certificate, key, ca_certificate] =
        ["CLIENT_CERT", "CLIENT_KEY", "CA"].map(|name| env(&format!("OVERDUE_TEST_TLS_{name}_FILE")));

    let mut database: Url = env("OVERDUE_TEST_TLS_DATABASE_URL").parse().unwrap();
    database.set_path(&world.vhost);
    database
        .query_pairs_mut()
        .append_pair("sslcert", &certificate)
        .append_pair("sslkey", &key);

    let mut amqp: Url = env("OVERDUE_TEST_TLS_AMQP_URL").parse().unwrap();
    amqp.set_path(&world.vhost);
    amqp.query_pairs_mut()
        .append_pair("cacertfile", &ca_certificate)
        .append_pair("certfile", &certificate)
        .append_pair("keyfile", &key);

    let mut command = world.command(&["run"]);
    command
        .env("OVERDUE_DATABASE_URL", database.as_str())
        .env("OVERDUE_AMQP_URL", amqp.as_str());
    let process = world.start_command(command);
    process.wait_for_log("consuming").await;
    let order = world.create_order("tea", Duration::from_secs(2)).await;
    world.wait_for_status(&order.id, "closed").await;

    let sessions = "select count(*) from pg_stat_ssl join pg_stat_activity using (pid)
                    where datname = current_database() and application_name = 'overdue'";
    let with_certificate = format!("{sessions} and client_dn = '/CN=overdue-client'");
    assert!(
        world.query_i64(&with_certificate).await >= 3,
        "relay, listener and worker"
    );
    let without_certificate = format!("{sessions} and client_dn is distinct from '/CN=overdue-client'");
    assert_eq!(world.query_i64(&without_certificate).await, 0);

    // The management API lists connections with a delay of a few seconds.
    eventually("the broker has seen the certificate", async || {
        let connections = management(Method::GET, &["connections"], None).await;
        let ours: Vec<&Value> = connections
            .as_array()
            .into_iter()
            .flatten()
            .filter(|connection| connection["vhost"] == world.vhost.as_str())
            .collect();
        !ours.is_empty()
            && ours
                .iter()
                .all(|connection| connection["peer_cert_subject"] == "CN=overdue-client")
    })
    .await;

    process.kill().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn unsupported_connection_options_are_rejected_by_name() {
    let world = World::without_broker().await;

    for (parameter, name) in [
        ("hostaddr=127.0.0.1", "hostaddr"),
        ("channel_binding=always", "channel_binding"),
        ("gssencmode=require", "gssencmode"),
        ("sslcrl=revoked.pem", "sslcrl"),
        ("statement-cache-capacity=5", "statement-cache-capacity"),
        ("sslmode=on", "sslmode"),
        ("options=--timezone%3DJapan", "timezone"),
    ] {
        let mut url: Url = world.database_url.parse().unwrap();
        url.set_query(Some(parameter));
        let mut command = world.command(&["audit"]);
        command.env("OVERDUE_DATABASE_URL", url.as_str());
        let output = command.output().await.unwrap();

        assert_fails_with(&output, 2, name);
        assert!(!stderr_of(&output).contains(url.password().unwrap()), "{output:?}");
    }

    for name in ["PGHOSTADDR", "PGSERVICE", "PGSSLCRL", "PGREQUIREAUTH", "PGTZ"] {
        let output = world.command(&["audit"]).env(name, "x").output().await.unwrap();
        assert_fails_with(&output, 2, name);
    }

    world.close().await;
}

/// Returns the ID of the server process behind the pool's connection, or the error message.
async fn sqlx_backend_pid(pool: &SqlxPool) -> Result<i32, String> {
    let mut connection = pool.get().await.map_err(|error| error.to_string())?;

    sqlx::query_scalar("select pg_backend_pid()")
        .fetch_one(&mut *connection)
        .await
        .map_err(|error| error.to_string())
}

/// Like [`sqlx_backend_pid`], for tokio-postgres.
async fn tokio_backend_pid(client: &Client) -> Result<i32, String> {
    client
        .with_connection(async |client| client.query_one("select pg_backend_pid()", &[]).await)
        .await
        .map(|row| row.get(0))
        .map_err(|error| error.to_string())
}

/// A hosted server with a full disk, for example, becomes read-only but keeps its connections open.
#[tokio::test(flavor = "multi_thread")]
async fn a_connection_that_becomes_read_only_is_replaced() {
    let world = World::without_broker().await;
    let settings = single_connection(Purpose::Settle);
    let pool = SqlxPool::new(&world.url(), &settings).unwrap();
    let client = Client::new(&world.url(), &settings).unwrap();

    let sqlx_pid = sqlx_backend_pid(&pool).await.unwrap();
    let tokio_pid = tokio_backend_pid(&client).await.unwrap();
    assert_eq!(sqlx_backend_pid(&pool).await, Ok(sqlx_pid), "the connection is reused");

    // Both sessions become read-only. The pools check this periodically, not on every use.
    let set_read_only = "set default_transaction_read_only = on";
    execute(&mut pool.get().await.unwrap(), set_read_only).await;
    client
        .with_connection(async |client| client.batch_execute(set_read_only).await)
        .await
        .unwrap();
    eventually("sqlx reconnects", async || {
        sqlx_backend_pid(&pool).await.unwrap() != sqlx_pid
    })
    .await;
    eventually("tokio-postgres reconnects", async || {
        tokio_backend_pid(&client).await.unwrap() != tokio_pid
    })
    .await;

    // The whole database becomes read-only, so reconnecting fails.
    let alter_database = format!("alter database {}", world.vhost);
    world.execute(&format!("{alter_database} {set_read_only}")).await;
    world.terminate_database_sessions().await;
    let is_read_only = |error: String| error.contains("does not accept writes");
    eventually("sqlx reports the cause", async || {
        sqlx_backend_pid(&pool).await.is_err_and(is_read_only)
    })
    .await;
    eventually("tokio-postgres reports the cause", async || {
        tokio_backend_pid(&client).await.is_err_and(is_read_only)
    })
    .await;

    // Both drivers recover once the database accepts writes.
    world
        .execute(&format!("{alter_database} reset default_transaction_read_only"))
        .await;
    sqlx_backend_pid(&pool).await.unwrap();
    tokio_backend_pid(&client).await.unwrap();

    world.close().await;
}

/// A transaction that is dropped must not keep its rows locked until its connection is used again.
#[tokio::test(flavor = "multi_thread")]
async fn a_dropped_transaction_is_rolled_back_immediately() {
    let world = World::without_broker().await;
    world.add_stock("tea", 1).await;
    // Long enough that the server does not end the transaction itself.
    let statement_timeout = Duration::from_mins(30);
    let settings = PoolSettings {
        connections_max: 1,
        statement_timeout,
        purpose: Purpose::Shop,
    };
    let pool = SqlxPool::new(&world.url(), &settings).unwrap();

    let mut connection = pool.get().await.unwrap();
    let new = world.new_order(&[("tea", 2)], Duration::from_secs(60));
    shop::create(&mut connection, &new)
        .await
        .expect_err("there is too little stock");
    drop(connection);

    let lock = "select count(*) from (select from inventory for update nowait) row";
    eventually("the row is unlocked", async || {
        sqlx::query(lock).execute(&world.pool).await.is_ok()
    })
    .await;

    world.close().await;
}

/// Creates an order through the HTTP API, and returns the status code.
pub(crate) async fn post_order(base: &str, id: &str) -> u16 {
    let order = serde_json::json!({
        "id": id,
        "items": [{ "sku": "tea", "quantity": 1 }],
        "amount_minor": 1,
        "currency": "CNY",
    });

    tests::http::client()
        .post(format!("{base}/orders"))
        .json(&order)
        .send()
        .await
        .unwrap()
        .status()
        .as_u16()
}

/// Runs a query that returns one number, on a new connection to `url`.
pub(crate) async fn query_i64_at(url: &str, query: &str) -> i64 {
    let mut connection = PgConnection::connect(url).await.unwrap();
    sqlx::query_scalar(AssertSqlSafe(query))
        .fetch_one(&mut connection)
        .await
        .unwrap()
}

pub(crate) async fn execute(connection: &mut PgConnection, statement: &str) {
    sqlx::raw_sql(AssertSqlSafe(statement))
        .execute(connection)
        .await
        .unwrap();
}

/// A shop may have changed its database's defaults. Under `serializable`, most of Overdue's writes would fail.
#[tokio::test(flavor = "multi_thread")]
async fn sessions_override_unsuitable_database_defaults() {
    let world = World::new().await;
    let name = &world.vhost;
    for default in [
        "default_transaction_isolation = 'serializable'",
        "jit = on",
        "standard_conforming_strings = off",
    ] {
        world.execute(&format!("alter database \"{name}\" set {default}")).await;
    }

    // PostgreSQL 17 and later end a transaction after this time; a migration may take longer.
    let timeout_setting = "select count(*) from pg_settings where name = 'transaction_timeout'";
    let has_timeout = world.query_i64(timeout_setting).await == 1;
    if has_timeout {
        world
            .execute(&format!("alter database \"{name}\" set transaction_timeout = '1s'"))
            .await;
    }

    let url = DatabaseUrl::parse(&world.database_url.as_str().into()).unwrap();
    for purpose in [Purpose::Settle, Purpose::Relay, Purpose::Shop, Purpose::Clients] {
        let settings = single_connection(purpose);
        let mut connection = SqlxPool::new(&url, &settings).unwrap().get().await.unwrap();
        let in_effect = "select current_setting('transaction_isolation') || ', ' || current_setting('jit') || ', ' ||
                         current_setting('standard_conforming_strings')";
        let in_effect: String = sqlx::query_scalar(in_effect).fetch_one(&mut *connection).await.unwrap();
        assert_eq!(in_effect, "read committed, off, on", "{purpose:?}");
    }

    let settings = single_connection(Purpose::Shop);
    let mut migrating = SqlxPool::new(&url, &settings).unwrap().get().await.unwrap();
    database::migrate(&mut migrating).await.unwrap();
    if has_timeout {
        let timeout: String = sqlx::query_scalar("show transaction_timeout")
            .fetch_one(&mut *migrating)
            .await
            .unwrap();
        assert_eq!(timeout, "0");
    }

    world.close().await;
}
