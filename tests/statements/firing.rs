//! The statements that load, lock and fire timers.

use database::Purpose;
use order::{Deadline, TimerId};
use store::{FireRequest, ItemReply, TimerCommand, Timers};
use tests::{World, read_by};
use time::OffsetDateTime;

use crate::rows::{arrange, texts};

/// Due time of the timers, in seconds since 1970.
const DUE: i64 = 1_700_000_000;

fn due() -> Deadline {
    Deadline::at(OffsetDateTime::from_unix_timestamp(DUE).unwrap())
}

fn sms(subject: &str) -> TimerId {
    TimerId::new("sms", subject).unwrap()
}

#[tokio::test]
async fn only_a_timer_that_is_named_and_as_it_was_loaded_fires() {
    let world = World::without_broker().await;
    let timers = format!(
        "insert into timers (kind, subject, state, revision, due_at)
         select column1, column2, column3, column4, to_timestamp({DUE} + column5) from (values
             ('sms', 'unchanged', 'armed', 1, 0), ('mail', 'unchanged', 'armed', 1, 0), ('sms', 'not-named', 'armed', 1, 0),
             ('sms', 'cancelled', 'cancelled', 1, 0), ('sms', 'armed-again', 'armed', 2, 0),
             ('sms', 'deleted-and-armed-again', 'armed', 1, 60)) cases"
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
    assert!(
        subjects[1..]
            .iter()
            .all(|subject| reply.items[&sms(subject)] == ItemReply::Changed),
        "{reply:?}"
    );
    assert_eq!(
        texts(
            &world,
            "select kind || ':' || subject from timers where state = 'fired'"
        )
        .await,
        ["sms:unchanged"]
    );
    world.close().await;
}

#[tokio::test]
async fn a_load_and_a_command_read_no_other_timer_of_their_kind() {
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
    let (rows, entries) = read_by(&client, "timers", work).await;
    assert!(rows + entries < 100, "{rows} rows and {entries} entries of indexes");
    world.close().await;
}
