//! During an upgrade, processes of two versions work on one database.

use std::time::Duration;

use tests::World;

/// Records migration 9001, which this binary does not know. `oldest_program` is an SQL value: the schema version that
/// a binary must know in order to run on the migrated database.
async fn record_future_migration(world: &World, oldest_program: &str) {
    let statements = format!(
        "delete from overdue_migrations where version = 9001;
         insert into overdue_migrations (version, description, success, checksum, execution_time, oldest_program)
             values (9001, 'of a later version', true, '', 0, {oldest_program})"
    );
    world.execute(&statements).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn binary_runs_on_a_newer_schema_that_is_compatible() {
    let world = World::new().await;
    assert!(world.run_cli(&["migrate"]).await.status.success());
    let current_version = world.query_i64("select max(version) from overdue_migrations").await;
    let oldest = world
        .query_i64("select oldest_program from overdue_migrations order by version desc limit 1")
        .await;
    assert!((18..=current_version).contains(&oldest), "{oldest}");

    world.add_stock("tea", 5).await;
    world.execute("alter table orders add column gift boolean").await;
    record_future_migration(&world, &current_version.to_string()).await;

    // The older binary restarts, as after a pod eviction.
    let process = world.start(&["run"]);
    process.wait_for_log("running").await;
    let order = world.create_order("tea", Duration::from_secs(1)).await;
    world.wait_for_status(&order.id, "closed").await;

    // Its commands work too, including the `migrate` that a rollback runs.
    for arguments in [
        &["migrate"][..],
        &["audit"],
        &["order", "show", order.id.as_str()],
        &["refunds", "list"],
    ] {
        let output = world.run_cli(arguments).await;
        assert!(output.status.success(), "{arguments:?}: {output:?}");
    }
    assert_eq!(
        world.query_i64("select max(version) from overdue_migrations").await,
        9001,
        "the newer migration is not reverted"
    );

    process.kill().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn binary_rejects_a_newer_schema_that_is_not_compatible() {
    let world = World::new().await;
    assert!(world.run_cli(&["migrate"]).await.status.success());

    // The migration either requires a newer binary, or does not declare which ones it supports.
    for oldest in ["9001", "null"] {
        record_future_migration(&world, oldest).await;
        for command in ["run", "migrate", "audit"] {
            let output = world.run_cli(&[command]).await;
            let stderr = String::from_utf8_lossy(&output.stderr).into_owned();
            assert_eq!(output.status.code(), Some(4), "{command}: {stderr}");
            assert!(stderr.contains("ahead: it has version 9001"), "{stderr}");
            assert!(stderr.contains("run a newer overdue"), "{stderr}");
        }
    }

    world.close().await;
}
