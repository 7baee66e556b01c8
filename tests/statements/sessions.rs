//! `sessions.sql`: search paths, restored dumps and valid IDs.

use tests::World;

use crate::rows::texts;

#[tokio::test]
async fn only_functions_of_overdue_that_need_a_search_path_and_lack_it_are_changed() {
    let world = World::without_broker().await;
    world
        .execute(
            "alter function overdue_arm reset search_path;
             alter function overdue_cancel set search_path = renamed;
             create function shops_own() returns int language sql as 'select 1'",
        )
        .await;
    assert_eq!(world.query_i64("select overdue_find_tables()").await, 2);
    let with_path = "select proname from pg_proc where 'search_path=public, pg_temp' = any(proconfig)
                     and proname in ('overdue_arm', 'overdue_cancel', 'overdue_is_id', 'shops_own')";
    assert_eq!(texts(&world, with_path).await, ["overdue_arm", "overdue_cancel"]);
    world.close().await;
}

#[tokio::test]
async fn a_timer_gets_its_timeout_unless_the_session_has_both_settings_of_a_dump() {
    let world = World::without_broker().await;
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
    assert_eq!(
        texts(&world, "select order_id from outbox").await,
        ["trial:all-rows", "trial:unchecked"]
    );
    world.close().await;
}

#[tokio::test]
async fn an_id_is_one_short_line_without_a_space_at_either_end() {
    let world = World::without_broker().await;
    let (longest, too_long) = ("a".repeat(128), "a".repeat(129));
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
