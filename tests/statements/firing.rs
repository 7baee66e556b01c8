//! The statements that load, lock and fire timers.

use database::Purpose;
use order::{Deadline, TimerId};
use store::orders::ItemReply;
use tests::{World, read_by};
use time::OffsetDateTime;
use worker::timers::{FireRequest, TimerCommand, Timers};

use crate::rows::{arrange, assert_rows};

/// Due time of the timers, in seconds since 1970.
const DUE: i64 = 1_700_000_000;

fn due() -> Deadline {
    Deadline::at(OffsetDateTime::from_unix_timestamp(DUE).unwrap())
}

fn sms(subject: &str) -> TimerId {
    TimerId::new("sms", subject).unwrap()
}

#[tokio::test]
async fn only_requested_timers_that_are_unchanged_since_loading_fire() {
    let world = World::without_broker().await;
    let timers = format!(
        "insert into timers (kind, subject, state, revision, due_at)
         select kind, subject, state, revision, to_timestamp({DUE} + later_s) from (values
             ('sms', 'unchanged', 'armed', 1, 0),
             ('mail', 'unchanged', 'armed', 1, 0),
             ('sms', 'not-requested', 'armed', 1, 0),
             ('sms', 'cancelled', 'cancelled', 1, 0),
             ('sms', 'armed-again', 'armed', 2, 0),
             ('sms', 'deleted-and-armed-again', 'armed', 1, 60)
         ) cases (kind, subject, state, revision, later_s)"
    );
    arrange(&world, &timers).await;

    let subjects = ["unchanged", "cancelled", "armed-again", "deleted-and-armed-again"];
    let requests = subjects.map(|subject| FireRequest {
        id: sms(subject),
        due: due(),
        revision: 1,
    });
    let reply = Timers::new(world.client(1, Purpose::Settle))
        .fire(&requests, None)
        .await
        .unwrap();

    for changed in ["cancelled", "armed-again", "deleted-and-armed-again"] {
        assert_eq!(reply.items[&sms(changed)], ItemReply::Changed, "{changed}");
    }

    let query = "select kind || ':' || subject from timers where state = 'fired'";
    assert_rows(&world, query, &["sms:unchanged"]).await;
    world.close().await;
}

#[tokio::test]
async fn loading_and_changing_a_timer_does_not_scan_other_timers() {
    let world = World::without_broker().await;
    let timers = "insert into timers (kind, subject, due_at) select 'sms', n, now() from generate_series(1, 2000) n";
    arrange(&world, &format!("{timers}; analyze timers")).await;

    let client = world.client(1, Purpose::Settle);
    let timers = Timers::new(client.clone());
    let work = async {
        timers.load(&[sms("7")]).await.unwrap();

        let command = TimerCommand {
            id: sms("7"),
            due: Some(due()),
            data: None,
            version: None,
        };
        timers.command(&[command], None).await.unwrap();
    };
    let reads = read_by(&client, "timers", work).await;

    assert!(reads.total() < 100, "read {reads:?}");
    world.close().await;
}
