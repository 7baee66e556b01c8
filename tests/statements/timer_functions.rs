//! `timers.sql`: repeated and invalid calls of `overdue_arm` and `overdue_cancel`.

use tests::World;

use crate::rows::{arrange, assert_table, query_strings};

const TIMERS: &str = "select subject, state, revision from timers";

#[tokio::test]
async fn rearming_a_fired_timer_increments_its_revision_only_if_time_or_data_differ() {
    let world = World::without_broker().await;
    let rows = "
        insert into timers (kind, subject, revision, due_at, state, fired_at)
        select 'trial', *, '2020-01-01Z', 'fired', now()
        from (values ('other-time', 10), ('other-data', 20), ('same', 30), ('same-too', 40)) cases";
    arrange(&world, rows).await;

    for (arguments, revision) in [
        ("'same', '2020-01-01Z'", 30),
        ("'same-too', '2020-01-01Z'", 40),
        ("'other-time', '2020-01-02Z'", 11),
        ("'other-data', '2020-01-01Z', '{}'", 21),
    ] {
        let arm = format!("select overdue_arm('trial', {arguments})");
        assert_eq!(world.query_i64(&arm).await, revision, "{arguments}");
    }

    let expected = [
        ["other-data", "armed", "21"],
        ["other-time", "armed", "11"],
        ["same", "fired", "30"],
        ["same-too", "fired", "40"],
    ];
    assert_table(&world, TIMERS, &expected).await;
    world.close().await;
}

#[tokio::test]
async fn versioned_cancellation_is_recorded_only_for_a_valid_kind_and_subject() {
    let world = World::without_broker().await;

    for (kind, subject, is_recorded) in [
        ("trial", "u-1", "true"),
        ("Trial", "u-1", "false"),
        ("payment", "u-1", "false"),
        ("trial", " u-1", "false"),
    ] {
        let cancel = format!("select overdue_cancel('{kind}', '{subject}', 1)");
        assert_eq!(query_strings(&world, &cancel).await, [is_recorded], "{cancel}");
    }

    assert_table(&world, TIMERS, &[["u-1", "cancelled", "1"]]).await;
    world.close().await;
}
