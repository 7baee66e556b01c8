//! `timers.sql`: repeated and invalid calls of `overdue_arm` and `overdue_cancel`.

use tests::World;

use crate::rows::{arrange, texts};

const TIMERS: &str = "select concat_ws(' ', subject, state, revision) from timers";

#[tokio::test]
async fn arming_a_fired_timer_again_changes_it_only_if_the_call_differs_and_returns_its_own_revision() {
    let world = World::without_broker().await;
    arrange(
        &world,
        "insert into timers (kind, subject, revision, due_at, state, fired_at)
         select 'trial', *, '2020-01-01Z', 'fired', now()
         from (values ('other-time', 10), ('other-data', 20), ('same', 30), ('same-too', 40)) cases",
    )
    .await;
    for (arguments, revision) in [
        ("'same', '2020-01-01Z'", 30),
        ("'same-too', '2020-01-01Z'", 40),
        ("'other-time', '2020-01-02Z'", 11),
        ("'other-data', '2020-01-01Z', '{}'", 21),
    ] {
        assert_eq!(
            world
                .query_i64(&format!("select overdue_arm('trial', {arguments})"))
                .await,
            revision,
            "{arguments}"
        );
    }
    let expected = [
        "other-data armed 21",
        "other-time armed 11",
        "same fired 30",
        "same-too fired 40",
    ];
    assert_eq!(texts(&world, TIMERS).await, expected);
    world.close().await;
}

#[tokio::test]
async fn a_cancellation_with_a_version_is_recorded_only_for_a_timer_that_can_exist() {
    let world = World::without_broker().await;
    for (kind, subject, is_recorded) in [
        ("trial", "u-1", "true"),
        ("Trial", "u-1", "false"),
        ("payment", "u-1", "false"),
        ("trial", " u-1", "false"),
    ] {
        let cancel = format!("select overdue_cancel('{kind}', '{subject}', 1)");
        assert_eq!(texts(&world, &cancel).await, [is_recorded], "{cancel}");
    }
    assert_eq!(texts(&world, TIMERS).await, ["u-1 cancelled 1"]);
    world.close().await;
}
