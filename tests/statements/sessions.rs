//! `sessions.sql`: search paths, restored dumps and valid IDs.

use tests::World;

use crate::rows::assert_rows;

#[tokio::test]
async fn search_path_is_repaired_only_for_overdue_functions_that_need_it() {
    let world = World::without_broker().await;

    let statements = "
        alter function overdue_arm reset search_path;
        alter function overdue_cancel set search_path = renamed;
        create function shops_own() returns int language sql as 'select 1'";
    world.execute(statements).await;

    let repaired_count = world.query_i64("select overdue_find_tables()").await;

    assert_eq!(repaired_count, 2);

    let with_path = "
        select proname from pg_proc where 'search_path=public, pg_temp' = any(proconfig)
            and proname in ('overdue_arm', 'overdue_cancel', 'overdue_is_id', 'shops_own')";
    assert_rows(&world, with_path, &["overdue_arm", "overdue_cancel"]).await;
    world.close().await;
}

#[tokio::test]
async fn inserted_timer_gets_a_timeout_unless_a_dump_is_being_restored() {
    let world = World::without_broker().await;

    // A restore is recognized by the two settings that `pg_dump` turns off.
    for (subject, checks, security) in [
        ("dump", "off", "off"),
        ("unchecked", "off", "on"),
        ("all-rows", "on", "off"),
    ] {
        let arm = format!(
            "begin; set local check_function_bodies = {checks}; set local row_security = {security};
             insert into timers (kind, subject, due_at) values ('trial', '{subject}', now()); commit"
        );
        world.execute(&arm).await;
    }

    let query = "select order_id from outbox";
    assert_rows(&world, query, &["trial:all-rows", "trial:unchecked"]).await;
    world.close().await;
}

#[tokio::test]
async fn an_id_is_one_short_line_without_a_space_at_either_end() {
    let world = World::without_broker().await;

    let longest = "a".repeat(128);
    let too_long = "a".repeat(129);
    let valid = ["o-1", "订单 1", &longest];
    let invalid = ["", &too_long, "o\n1", " o-1", "o-1 ", "\u{3000}订单", "订单\u{a0}"];

    for id in valid.into_iter().chain(invalid) {
        let is_id: bool = sqlx::query_scalar("select overdue_is_id($1)")
            .bind(id)
            .fetch_one(&world.pool)
            .await
            .unwrap();
        assert_eq!(is_id, valid.contains(&id), "{id:?}");
    }
    world.close().await;
}
