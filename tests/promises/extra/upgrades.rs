//! During an upgrade, processes of two versions work on one database.

use std::time::Duration;

use tests::World;

/// What a later version does to the schema: a migration that this program does not know, and who may run on it.
async fn is_migrated_by_a_later_version(world: &World, oldest_program: &str) {
    let applied = format!(
        "delete from overdue_migrations where version = 9001;
         insert into overdue_migrations (version, description, success, checksum, execution_time, oldest_program)
             values (9001, 'of a later version', true, '', 0, {oldest_program})"
    );
    world.execute(&applied).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_program_works_on_a_newer_schema_that_lets_it() {
    let world = World::new().await;
    assert!(world.run_cli(&["migrate"]).await.status.success());
    let known = world.query_i64("select max(version) from overdue_migrations").await;
    let oldest = world
        .query_i64("select oldest_program from overdue_migrations order by version desc limit 1")
        .await;
    assert!((18..=known).contains(&oldest), "{oldest}");
    world.add_stock("tea", 5).await;
    world.execute("alter table orders add column gift boolean").await;
    is_migrated_by_a_later_version(&world, &known.to_string()).await;
    // A process that is started anew, as after an eviction, and what a person types meanwhile.
    let roles = world.start(&["run"]);
    roles.wait_for_log("running").await;
    let order = world.create_order("tea", Duration::from_secs(1)).await;
    world.wait_for_status(&order.id, "closed").await;
    // A release that is rolled back brings its own `migrate`.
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
        "nothing is taken back"
    );
    roles.kill().await;

    // What needs a newer program, and what says nothing of programs.
    for oldest in ["9001", "null"] {
        is_migrated_by_a_later_version(&world, oldest).await;
        for command in ["run", "migrate", "audit"] {
            let refused = world.run_cli(&[command]).await;
            let said = String::from_utf8_lossy(&refused.stderr).into_owned();
            assert_eq!(refused.status.code(), Some(4), "{command}: {said}");
            assert!(
                said.contains("ahead: it has version 9001") && said.contains("run a newer overdue"),
                "{said}"
            );
        }
    }
    world.close().await;
}
