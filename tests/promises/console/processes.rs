//! Who is at work, and what they say of themselves.

use std::time::{Duration, Instant};

use database::Purpose;
use sqlx::AssertSqlSafe;
use store::{CircuitState, CircuitTarget, Heartbeat, Lateness, OrderStep, Processes, StepLog};
use tests::{Process, World, eventually};
use time::OffsetDateTime;
use tokio_util::sync::CancellationToken;

use super::stage::Stage;

fn beat(id: &str, late: Vec<u64>, max_ms: u64, rescued: u64) -> Heartbeat {
    Heartbeat {
        id: id.to_owned(),
        host: "a".to_owned(),
        pid: 1,
        version: "1".to_owned(),
        roles: vec!["worker".to_owned()],
        started_at: OffsetDateTime::now_utc(),
        is_first: true,
        follows_mode: false,
        sweep_leader: false,
        held_orders: 3,
        counters: [("closed".to_owned(), late.iter().sum())].into(),
        circuits: Vec::new(),
        paid: 2 * late.iter().sum::<u64>(),
        lateness: Lateness {
            counts: late,
            max: Duration::from_millis(max_ms),
        },
        fired: 0,
        rescued,
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn what_a_process_says_twice_counts_once() {
    let world = World::without_broker().await;
    let client = world.client(2, Purpose::Shop);
    let processes = Processes::new(client.clone());
    let totals = async || {
        let (minutes, mut all) = (
            store::totals(&client, Duration::from_mins(1), 5).await.unwrap(),
            Lateness::default(),
        );
        minutes.iter().for_each(|minute| all.add(&minute.lateness));
        assert_eq!(
            minutes.iter().filter_map(|minute| minute.paid).sum::<u64>(),
            2 * all.count()
        );
        all
    };
    let (one, other) = (
        "00000000-0000-0000-0000-000000000001",
        "00000000-0000-0000-0000-000000000002",
    );
    let counts = |first, last| [vec![first], vec![0; 13], vec![last]].concat();
    processes
        .record_heartbeat(&beat(one, counts(5, 0), 9, 0))
        .await
        .unwrap();
    // Its answer was lost, so it is said again; then there is more.
    processes
        .record_heartbeat(&beat(one, counts(5, 0), 9, 0))
        .await
        .unwrap();
    processes
        .record_heartbeat(&beat(one, counts(8, 1), 8_000_000, 2))
        .await
        .unwrap();
    processes
        .record_heartbeat(&beat(one, counts(8, 1), 0, 2))
        .await
        .unwrap();
    processes
        .record_heartbeat(&beat(other, counts(1, 0), 3, 0))
        .await
        .unwrap();
    let all = totals().await;
    assert_eq!(
        (all.counts[0], all.counts[14], all.max),
        (9, 1, Duration::from_millis(8_000_000))
    );
    assert_eq!(
        processes
            .rescued_by_hour()
            .await
            .unwrap()
            .iter()
            .map(|(_, count)| count)
            .sum::<u64>(),
        2
    );
    // A row that is gone is no reason to count all of it anew.
    assert!(processes.remove(one).await.unwrap());
    processes
        .record_heartbeat(&Heartbeat {
            is_first: false,
            ..beat(one, counts(9, 1), 7, 2)
        })
        .await
        .unwrap();
    processes
        .record_heartbeat(&Heartbeat {
            is_first: false,
            ..beat(one, counts(10, 1), 7, 2)
        })
        .await
        .unwrap();
    assert_eq!(totals().await.count(), all.count() + 1);
    assert!(!processes.remove_silent(one).await.unwrap(), "it is at work");
    let known = processes.all().await.unwrap();
    let said = &known
        .iter()
        .find(|process| process.heartbeat.id == one)
        .unwrap()
        .heartbeat;
    assert_eq!((known.len(), said.held_orders, said.counters["closed"]), (2, 3, 11));
    // What an operator wants tried, everybody is told.
    processes
        .request_probe(CircuitTarget::Gateway, "wechat", "alice")
        .await
        .unwrap();
    let told = processes
        .record_heartbeat(&beat(other, counts(1, 0), 0, 0))
        .await
        .unwrap();
    assert_eq!(
        (told.len(), told[0].target, told[0].name.as_str()),
        (1, CircuitTarget::Gateway, "wechat")
    );
    // Whatever a gateway says of its fault, the process can say that it is at work.
    let circuit = CircuitState {
        failures: 0,
        answered_at: None,
        target: CircuitTarget::Gateway,
        name: "wechat".to_owned(),
        call: "query".to_owned(),
        open_since: None,
        next_probe: None,
        fault: Some("a\0b \\u0000".to_owned()),
        fault_at: None,
        in_flight: 0,
    };
    processes
        .record_heartbeat(&Heartbeat {
            circuits: vec![circuit],
            ..beat(other, counts(1, 0), 0, 0)
        })
        .await
        .unwrap();
    let known = processes.all().await.unwrap();
    let said = &known
        .iter()
        .find(|process| process.heartbeat.id == other)
        .unwrap()
        .heartbeat;
    assert_eq!(said.circuits[0].fault.as_deref(), Some("ab \\u0000"));
    world
        .execute("update processes set seen_at = now() - interval '2 hours' where id::text like '%1'")
        .await;
    world
        .execute("update process_minutes set minute = minute - interval '2 days'")
        .await;
    processes.tidy().await.unwrap();
    assert_eq!(
        (
            processes.all().await.unwrap().len(),
            world.query_i64("select count(*) from process_minutes").await
        ),
        (1, 0)
    );
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_process_that_stops_says_so_and_one_that_dies_is_missed() {
    let world = World::new().await;
    world.add_stock("tea", 50).await;
    let stage = Stage::with(&world, &["run", "--only", "console,sweep"], &[]).await;
    stage.shows("/console", "role relay: no process runs it").await;
    let mut relay = world.start(&["run", "--only", "relay"]);
    let worker: Process = world.start(&["run", "--only", "worker"]);
    stage.shows("/console", "No problems").await;
    for _ in 0..20 {
        world.create_order("tea", Duration::from_millis(500)).await;
    }
    // Counted, though another process shows it.
    let closed = "select coalesce(sum((select sum(n) from unnest(late) n)), 0)::bigint from process_minutes";
    eventually("the closes are counted", async || world.query_i64(closed).await == 20).await;
    stage
        .shows("/console", "<td class=\"n\" data-label=\"Closed\">20</td>")
        .await;
    relay.terminate().await;
    assert!(relay.wait_for_exit().await.success());
    assert_eq!(
        world
            .query_i64("select count(*) from processes where roles = '{relay}'")
            .await,
        0,
        "it has said so"
    );
    stage.shows("/console", "role relay: no process runs it").await;
    worker.kill().await;
    world
        .execute("update processes set seen_at = seen_at - interval '1 minute' where roles = '{worker}'")
        .await;
    stage.shows("/console", "has sent no heartbeat for").await;
    stage.shows("/console/processes", "no heartbeat").await;
    let output = world.run_cli(&["doctor"]).await;
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    assert!(
        text.contains("role relay: no process") && text.contains("role worker: no process"),
        "{text}"
    );
    assert!(text.contains("has sent no heartbeat for"), "{text}");
    stage.end().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_step_that_waited_to_be_written_down_is_as_old_as_it_is() {
    let world = World::new().await;
    let (step_log, stop) = (StepLog::default(), CancellationToken::new());
    let writer = step_log.writer(world.client(1, Purpose::Shop)).expect("the first");
    let writing = tokio::spawn(writer.run(stop.clone()));
    let tell = |subject| {
        step_log.record(
            OrderStep::GatewayQueried,
            Instant::now(),
            "worker",
            [subject].into_iter(),
            "closed",
        )
    };
    let written = async |subject: &str| {
        let query = format!("select count(*) from order_trail where subject = '{subject}'");
        eventually("the step is written down", async || world.query_i64(&query).await > 0).await;
        query
    };
    // What waits is the statement itself, and not its preparation.
    tell("A-0");
    written("A-0").await;
    let mut locked = world.connection().await;
    sqlx::raw_sql("begin; lock table order_trail in access exclusive mode")
        .execute(&mut *locked)
        .await
        .unwrap();
    tell("A-1");
    let waits = "from pg_stat_activity
                 where datname = current_database() and wait_event_type = 'Lock' and query like 'insert into order_trail%'
                   and query_start < clock_timestamp() - interval '0.5 s'";
    let query = format!("select count(*) {waits}");
    eventually("the step waits for long", async || world.query_i64(&query).await > 0).await;
    let came: OffsetDateTime = sqlx::query_scalar(AssertSqlSafe(format!("select xact_start {waits}")))
        .fetch_one(&mut *locked)
        .await
        .unwrap();
    sqlx::raw_sql("rollback").execute(&mut *locked).await.unwrap();
    drop(locked);
    // It was told before its statement came, and the statement came before it had to wait.
    let late = format!("{} and at >= '{came}'", written("A-1").await);
    assert_eq!(world.query_i64(&late).await, 0);
    stop.cancel();
    writing.await.unwrap();
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_step_that_is_recorded_during_the_last_write_is_stored_before_the_stop() {
    let world = World::without_broker().await;
    let (step_log, stop) = (StepLog::default(), CancellationToken::new());
    let writer = step_log.writer(world.client(1, Purpose::Shop)).expect("the first");
    let writing = tokio::spawn(writer.run(stop.clone()));
    let mut locked = world.pool.begin().await.unwrap();
    sqlx::raw_sql("lock table order_trail in access exclusive mode")
        .execute(&mut *locked)
        .await
        .unwrap();
    step_log.record(
        OrderStep::Refund,
        Instant::now(),
        "worker",
        ["A-1"].into_iter(),
        "requested",
    );
    eventually("the first step waits", async || world.lock_waiter_count().await > 0).await;
    step_log.record(
        OrderStep::Refund,
        Instant::now(),
        "worker",
        ["A-2"].into_iter(),
        "requested",
    );
    stop.cancel();
    locked.rollback().await.unwrap();
    writing.await.unwrap();
    assert_eq!(
        world
            .query_i64("select count(*) from order_trail where subject = 'A-2'")
            .await,
        1
    );
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn whoever_locks_the_trail_holds_up_nothing_that_matters() {
    let world = World::new().await;
    world.add_stock("tea", 50).await;
    let stage = Stage::new(&world).await;
    let mut locked = world.connection().await;
    sqlx::raw_sql("begin; lock table order_trail in access exclusive mode")
        .execute(&mut *locked)
        .await
        .unwrap();
    let mut orders = Vec::new();
    for _ in 0..5 {
        orders.push(world.create_order("tea", Duration::from_millis(300)).await);
        world.wait_for_status(&orders[orders.len() - 1].id, "closed").await;
    }
    assert!(
        stage
            .client
            .get(format!("{}/readyz", stage.base))
            .send()
            .await
            .unwrap()
            .status()
            .is_success()
    );
    // It goes on saying that it is at work.
    let seen = "select extract(epoch from max(seen_at))::bigint from processes";
    for _ in 0..2 {
        let before = world.query_i64(seen).await;
        eventually("its next heartbeat", async || world.query_i64(seen).await > before).await;
    }
    stage
        .process
        .wait_for_log("the history of published orders cannot be recorded")
        .await;
    sqlx::raw_sql("rollback").execute(&mut *locked).await.unwrap();
    drop(locked);
    stage.end().await;
    world.close().await;
}
