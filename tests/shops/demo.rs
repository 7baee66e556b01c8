//! `overdue demo --shop mall`, in a database of the user and in a server of its own.

use sqlx::AssertSqlSafe;
use tests::{MySqlKind, MySqlServer, World};

/// Runs a small demo with this setting, and checks that it finds no fault.
async fn play(world: &World, (setting, value): (&str, &str)) {
    let mut command = world.command(&["demo", "--shop", "mall", "--orders", "60", "--skus", "7"]);
    let output = command.env(setting, value).output().await.unwrap();
    let (text, errors) = (
        String::from_utf8_lossy(&output.stdout),
        String::from_utf8_lossy(&output.stderr),
    );
    assert_eq!(output.status.code(), Some(0), "{text}{errors}");
    for part in [
        "\n60 orders\n",
        "Money: exact",
        "Stock: exact",
        "Points and coupons: exact",
        "Audit: all",
    ] {
        assert!(text.contains(part), "{part}: {text}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_small_demo_ends_clean_in_an_empty_database_and_leaves_it_empty() {
    let world = World::bare(&[]).await;
    let server = MySqlServer::start(&world, MySqlKind::selected(), &[]).await;
    let mut connection = server.connect("mysql").await;
    sqlx::raw_sql(AssertSqlSafe("create database demo"))
        .execute(&mut connection)
        .await
        .unwrap();
    let url = format!("mysql://root@127.0.0.1:{}/demo", server.port);
    play(&world, ("OVERDUE_SHOP_DATABASE_URL", &url)).await;
    let tables = "select count(*) from information_schema.tables where table_schema = 'demo'";
    assert_eq!(
        sqlx::query_scalar::<_, i64>(tables)
            .fetch_one(&mut connection)
            .await
            .unwrap(),
        0
    );

    let url = format!("mysql://root@127.0.0.1:{}/mysql", server.port);
    let output = world
        .overdue(&["demo", "--shop", "mall", "--shop-database-url", &url])
        .await;
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(
        output.status.code() == Some(2) && errors.contains("has tables"),
        "{errors}"
    );
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_demo_without_a_database_starts_a_server_and_leaves_nothing_behind() {
    let world = World::bare(&[]).await;
    let folder = std::env::temp_dir().join(format!("overdue-{}", world.vhost));
    std::fs::create_dir(&folder).unwrap();
    play(&world, ("TMPDIR", folder.to_str().unwrap())).await;
    let left: Vec<_> = std::fs::read_dir(&folder)
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .collect();
    assert!(left.is_empty(), "{left:?}");
    std::fs::remove_dir(folder).unwrap();
    world.close().await;
}
