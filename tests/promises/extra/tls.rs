//! TLS to PostgreSQL and RabbitMQ, with the test CA that `make up` creates.

use std::path::Path;
use std::time::Duration;

use database::{Client, DatabaseUrl, PoolSettings, Purpose, SqlxPool};
use tests::{World, env};

use crate::tls::tls_url;

#[tokio::test(flavor = "multi_thread")]
async fn both_servers_are_reached_over_verified_tls() {
    let world = World::with_timeouts(&["2s"]).await;
    world.add_stock("tea", 5).await;
    let database_url = tls_url("OVERDUE_TEST_TLS_DATABASE_URL", &world);
    let amqp_url = tls_url("OVERDUE_TEST_TLS_AMQP_URL", &world);
    assert!(database_url.contains("sslmode=verify-full") && amqp_url.starts_with("amqps://"));

    let mut command = world.command(&["run"]);
    command
        .env("OVERDUE_DATABASE_URL", &database_url)
        .env("OVERDUE_AMQP_URL", &amqp_url)
        .env("OVERDUE_AMQP_CA_FILE", env("OVERDUE_TEST_TLS_CA_FILE"));
    let mut process = world.start_command(command);
    process.wait_for_log("consuming").await;

    let order = world.create_order("tea", Duration::from_secs(2)).await;
    world.wait_for_status(&order.id, "closed").await;

    let connections = "select count(*) from pg_stat_ssl join pg_stat_activity using (pid)
                       where datname = current_database() and application_name = 'overdue'";
    let encrypted = format!("{connections} and ssl");
    let plain = format!("{connections} and not ssl");
    assert!(world.query_i64(&encrypted).await >= 3, "relay, listener and worker");
    assert_eq!(world.query_i64(&plain).await, 0);

    process.terminate().await;
    assert_eq!(process.wait_for_exit().await.code(), Some(0));

    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn both_database_drivers_verify_certificates_according_to_sslmode() {
    let world = World::without_broker().await;
    let right_ca = env("OVERDUE_TEST_TLS_CA_FILE");
    let wrong_ca_file = tempfile::NamedTempFile::new().unwrap();
    create_unrelated_ca(wrong_ca_file.path()).await;
    let wrong_ca = wrong_ca_file.path().display();

    // The server's certificate is valid for `localhost`, but not for its IP address.
    let url = tls_url("OVERDUE_TEST_TLS_DATABASE_URL", &world);
    let (by_name, _) = url.split_once('?').unwrap();
    let by_address = by_name.replace("@localhost", "@127.0.0.1");

    let accepted = [
        format!("{by_name}?sslmode=verify-full&sslrootcert={right_ca}"),
        format!("{by_address}?sslmode=verify-ca&sslrootcert={right_ca}"),
        format!("{by_name}?sslmode=require"),
        format!("{by_name}?sslmode=prefer"),
        format!("{by_name}?sslmode=disable"),
    ];
    for url in accepted {
        for (driver, result) in connect_with_each_driver(&url).await {
            assert_eq!(result, Ok(()), "{driver}, {url}");
        }
    }

    let rejected = [
        format!("{by_address}?sslmode=verify-full&sslrootcert={right_ca}"),
        format!("{by_name}?sslmode=verify-full&sslrootcert={wrong_ca}"),
        format!("{by_name}?sslmode=verify-ca&sslrootcert={wrong_ca}"),
        format!("{by_name}?sslmode=require&sslrootcert={wrong_ca}"),
        format!("{by_name}?sslmode=verify-full"),
    ];
    for url in rejected {
        for (driver, result) in connect_with_each_driver(&url).await {
            let error = result.expect_err(&format!("{driver}, {url}"));
            assert!(error.contains("certificate"), "{driver}, {url}: {error}");
        }
    }

    world.close().await;
}

async fn create_unrelated_ca(path: &Path) {
    let output = tokio::process::Command::new("openssl")
        .args(["req", "-x509", "-newkey", "rsa:2048", "-nodes"])
        .args(["-subj", "/CN=unrelated", "-keyout", "/dev/null", "-out"])
        .arg(path)
        .output()
        .await
        .unwrap();
    assert!(output.status.success());
}

/// Returns the name and the result of each driver.
async fn connect_with_each_driver(url: &str) -> [(&'static str, Result<(), String>); 2] {
    let url = DatabaseUrl::parse(&url.into()).unwrap();
    let settings = PoolSettings {
        connections_max: 1,
        statement_timeout: Duration::from_secs(5),
        purpose: Purpose::Shop,
    };

    let tokio_result = Client::new(&url, &settings).unwrap().probe().await;
    let sqlx_result = SqlxPool::new(&url, &settings).unwrap().get().await.map(drop);

    [
        ("tokio-postgres", tokio_result.map_err(|error| error.to_string())),
        ("sqlx", sqlx_result.map_err(|error| error.to_string())),
    ]
}
