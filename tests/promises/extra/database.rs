//! One URL has one meaning, whichever driver reads it; and servers that take no writes are left for one that does.

use std::time::Duration;

use database::{DatabaseUrl, PoolSettings, Purpose, SqlxPool};
use futures_util::future::join_all;
use sqlx::{Connection as _, PgConnection};
use tests::{PgBouncer, Process, Proxy, World, eventually, run_script};
use url::Url;

use crate::database::{ANSWER_TIMEOUT, create, execute, fact, login, number, seen, server};

#[tokio::test(flavor = "multi_thread")]
async fn tables_are_found_where_the_search_path_says() {
    let world = World::with_timeouts(&["2s"]).await;
    world
        .execute("alter schema public rename to shop; create schema public")
        .await;
    for parameters in ["search_path=shop", "options=-c%20search_path%3Dshop,public"] {
        let mut url: Url = world.database_url.parse().unwrap();
        url.set_query(Some(parameters));
        let program = world.start_command({
            let mut command = world.command(&["run", "--sweep-grace", "60s"]);
            command.env("OVERDUE_DATABASE_URL", url.as_str());
            command
        });
        program.wait_for_log("consuming").await;
        let settings = PoolSettings {
            connections_max: 2,
            statement_timeout: ANSWER_TIMEOUT,
            purpose: Purpose::Shop,
        };
        let pool = SqlxPool::new(&DatabaseUrl::parse(&url.as_str().into()).unwrap(), &settings).unwrap();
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
        program.kill().await;
    }
    world.close().await;
}

/// libpq's variables stand in for what the URL leaves open, for every part of the program.
#[tokio::test(flavor = "multi_thread")]
async fn variables_of_libpq_are_honoured() {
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
    let program = world.start_command(command);
    let order = world.create_order("tea", Duration::from_secs(2)).await;
    world.wait_for_status(&order.id, "closed").await;
    let named = "select count(*) from pg_stat_activity where datname = current_database() and application_name = ";
    assert!(
        world.query_i64(&format!("{named} 'till'")).await >= 3,
        "relay, listener and worker"
    );
    assert_eq!(world.query_i64(&format!("{named} 'overdue'")).await, 0);
    program.kill().await;
    world.close().await;
}

/// A primary and its standby. The standby is promoted, then it takes no writes and the old primary is there again.
#[tokio::test(flavor = "multi_thread")]
async fn of_several_hosts_the_one_that_takes_writes_is_used_wherever_it_moves() {
    let world = World::with_timeouts(&["2s"]).await;
    world.add_stock("tea", 100).await;
    let port = run_script("local", &["standby-up"]).await.trim().to_owned();
    let primary = Proxy::to(&server(&world.database_url)).await;
    let (login, database) = (login(&world), &world.vhost);
    let standby = format!("postgres://{login}@127.0.0.1:{port}/{database}?sslmode=disable");
    // The standby may still be promoted.
    let process = world.start(&["run", "--database-url", &standby]);
    process.wait_for_log("does not accept writes").await;
    process.stop().await;

    for (wanted, recovers) in [
        ("standby", true),
        ("primary", false),
        ("read-only", true),
        ("read-write", false),
    ] {
        let url = format!(
            "postgres://{login}@127.0.0.1:{},127.0.0.1:{port},127.0.0.1:{}/{database}?sslmode=disable&target_session_attrs={wanted}",
            primary.port(),
            primary.port()
        );
        let settings = PoolSettings {
            connections_max: 1,
            statement_timeout: ANSWER_TIMEOUT,
            purpose: Purpose::Replica,
        };
        let pool = SqlxPool::new(&DatabaseUrl::parse(&url.as_str().into()).unwrap(), &settings).unwrap();
        let mut connection = pool.get().await.unwrap();
        let in_recovery: bool = sqlx::query_scalar("select pg_is_in_recovery()")
            .fetch_one(&mut *connection)
            .await
            .unwrap();
        assert_eq!(in_recovery, recovers, "a replica that is {wanted}");
    }
    let both = format!(
        "postgres://{login}@127.0.0.1:{port},127.0.0.1:{}/{database}?sslmode=disable",
        primary.port()
    );
    let mut command = world.command(&["run", "--sweep-grace", "60s", "--listen", "127.0.0.1:0"]);
    command.env("OVERDUE_DATABASE_URL", &both);
    let program = world.start_command(command);
    program.wait_for_log("consuming").await;
    let base = program.http_base().await;
    // As many requests as the pool has connections, so that all of them are made to the primary.
    let warm = (0..16).map(|_| ask(&base, "warm")).collect::<Vec<_>>();
    assert!(join_all(warm).await.iter().all(|status| *status == 404));
    let first = world.create_order("tea", Duration::from_secs(2)).await;
    world.wait_for_status(&first.id, "closed").await;

    let mut promoted = PgConnection::connect(&standby).await.unwrap();
    let behind = world.query_i64("select (pg_current_wal_lsn() - '0/0')::bigint").await;
    eventually("the standby has caught up", async || {
        number(&standby, "select (pg_last_wal_replay_lsn() - '0/0')::bigint").await >= behind
    })
    .await;
    primary.cut();
    execute(&mut promoted, "select pg_promote()").await;
    closes_at(&standby, "promoted", &program).await;
    // Requests find it, too, at once and each: no connection to where there is nothing is kept.
    for number in 0..16 {
        eventually("the new primary takes orders", async || {
            create(&base, &format!("p-{number}")).await == 201
        })
        .await;
    }
    assert!(
        join_all((0..16).map(|_| ask(&base, "p-0")))
            .await
            .iter()
            .all(|status| *status == 200)
    );

    execute(&mut promoted, "alter system set default_transaction_read_only = on").await;
    primary.restore();
    execute(&mut promoted, "select pg_reload_conf()").await;
    let back = world.create_order("tea", Duration::from_secs(2)).await;
    world.wait_for_status(&back.id, "closed").await;
    for number in 0..16 {
        eventually("the old primary takes orders", async || {
            create(&base, &format!("b-{number}")).await == 201
        })
        .await;
    }
    assert_eq!(
        world.query_i64("select count(*) from orders where id like 'b-%'").await,
        16
    );
    program.kill().await;
    drop(promoted);
    run_script("local", &["standby-down"]).await;
    world.close().await;
}

/// Looks at an order.
async fn ask(base: &str, id: &str) -> u16 {
    reqwest::get(format!("{base}/orders/{id}"))
        .await
        .unwrap()
        .status()
        .as_u16()
}

/// An order that is created at this server is closed there.
async fn closes_at(url: &str, id: &str, program: &Process) {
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
    eventually(&format!("{id} is closed: {}", program.log_text()), async || {
        number(url, &closed).await == 1
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn pgbouncer_serves_where_it_keeps_sessions_and_is_refused_by_name_where_not() {
    let world = World::new().await;
    world.add_stock("tea", 5).await;
    let by_way_of = |pooler: &PgBouncer, arguments: &[&str]| {
        let mut command = world.command(arguments);
        command.env("OVERDUE_DATABASE_URL", &pooler.url);
        command
    };
    let pooler = PgBouncer::start(&world, "session").await;
    let migrated = by_way_of(&pooler, &["migrate"]).output().await.unwrap();
    assert!(migrated.status.success(), "{migrated:?}");
    let roles = world.start_command(by_way_of(&pooler, &["run"]));
    roles.wait_for_log("running").await;
    let order = world.create_order("tea", Duration::from_secs(1)).await;
    world.wait_for_status(&order.id, "closed").await;
    roles.kill().await;
    let seen = seen(&pooler.url).await;
    assert_eq!(fact(&seen, "database"), world.vhost);
    pooler.stop().await;

    for mode in ["transaction", "statement"] {
        let pooler = PgBouncer::start(&world, mode).await;
        for arguments in [&["run"][..], &["migrate"], &["audit"]] {
            let refused = by_way_of(&pooler, arguments).output().await.unwrap();
            let said = String::from_utf8_lossy(&refused.stderr).into_owned();
            assert_eq!(refused.status.code(), Some(2), "{mode}, {arguments:?}: {said}");
            assert!(said.contains("set pool_mode = session"), "{said}");
        }
        pooler.stop().await;
    }
    world.close().await;
}
