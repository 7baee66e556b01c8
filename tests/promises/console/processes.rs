//! The data that processes record for the console: heartbeats, and the steps in an order's history (the trail).

use std::time::{Duration, Instant};

use database::{Client, Purpose};
use sqlx::AssertSqlSafe;
use store::monitoring::{CircuitState, CircuitTarget, Heartbeat, Lateness, OrderStep, Processes, StepLog};
use tests::{World, eventually};
use time::OffsetDateTime;
use tokio_util::sync::CancellationToken;

use super::stage::{TestConsole, status_of};

const PROCESS_A: &str = "00000000-0000-0000-0000-000000000001";
const PROCESS_B: &str = "00000000-0000-0000-0000-000000000002";

/// Index of the last bucket in the lateness histogram.
const LAST_BUCKET: usize = 14;

/// The numbers in a heartbeat. Orders are counted since the start of the process.
#[derive(Clone, Copy, Default)]
struct Work {
    closed_on_time: u64,
    closed_late: u64,
    lateness_max_ms: u64,
    rescued: u64,
}

/// Returns a worker's heartbeat with two paid orders per closed one.
fn heartbeat(id: &str, work: Work) -> Heartbeat {
    let closed = work.closed_on_time + work.closed_late;
    let mut counts = vec![0; LAST_BUCKET + 1];
    counts[0] = work.closed_on_time;
    counts[LAST_BUCKET] = work.closed_late;

    Heartbeat {
        id: id.to_owned(),
        host: "a".to_owned(),
        pid: 1,
        version: "1".to_owned(),
        roles: vec!["worker".to_owned()],
        started_at: OffsetDateTime::now_utc(),
        is_first: true,
        follows_mode: false,
        delayed_loops: Some(Vec::new()),
        startup: None,
        sweep_leader: false,
        held_orders: 3,
        counters: [("closed".to_owned(), closed)].into(),
        circuits: Vec::new(),
        paid: 2 * closed,
        lateness: Lateness {
            counts,
            max: Duration::from_millis(work.lateness_max_ms),
        },
        fired: 0,
        rescued: work.rescued,
    }
}

fn one_close() -> Work {
    Work {
        closed_on_time: 1,
        lateness_max_ms: 3,
        ..Work::default()
    }
}

/// Returns the lateness histogram of all processes, and asserts that paid orders were counted in step with it.
async fn total_lateness(client: &Client) -> Lateness {
    let minutes = store::monitoring::totals(client, Duration::from_mins(1), 5)
        .await
        .unwrap();
    let mut total = Lateness::default();
    for minute in &minutes {
        total.add(&minute.lateness);
    }

    let paid: u64 = minutes.iter().filter_map(|minute| minute.paid).sum();
    assert_eq!(paid, 2 * total.count());

    total
}

async fn stored_heartbeat(processes: &Processes, id: &str) -> Heartbeat {
    let all = processes.all().await.unwrap();
    let process = all.into_iter().find(|process| process.heartbeat.id == id);
    process.unwrap().heartbeat
}

fn record_step(step_log: &StepLog, step: OrderStep, order_id: &str, detail: &str) {
    step_log.record(step, Instant::now(), "worker", [order_id].into_iter(), detail);
}

#[tokio::test(flavor = "multi_thread")]
async fn repeated_heartbeats_count_once() {
    let world = World::without_broker().await;
    let client = world.client(2, Purpose::Shop);
    let processes = Processes::new(client.clone());

    // Process A sends each of its counts twice, as it does after a lost response.
    let first = Work {
        closed_on_time: 5,
        lateness_max_ms: 9,
        ..Work::default()
    };
    let second = Work {
        closed_on_time: 8,
        closed_late: 1,
        lateness_max_ms: 8_000_000,
        rescued: 2,
    };
    let idle = Work {
        lateness_max_ms: 0,
        ..second
    };
    for work in [first, first, second, idle] {
        processes.record_heartbeat(&heartbeat(PROCESS_A, work)).await.unwrap();
    }
    let other_process = heartbeat(PROCESS_B, one_close());
    processes.record_heartbeat(&other_process).await.unwrap();

    let total = total_lateness(&client).await;
    assert_eq!(total.counts[0], 8 + 1);
    assert_eq!(total.counts[LAST_BUCKET], 1);
    assert_eq!(total.max, Duration::from_millis(8_000_000));
    let rescued = processes.rescued_by_hour().await.unwrap();
    assert_eq!(rescued.iter().map(|(_, count)| count).sum::<u64>(), 2);

    // If the row of a running process is deleted, its next heartbeat only sets a new baseline.
    assert!(processes.remove(PROCESS_A).await.unwrap());
    for closed_on_time in [9, 10] {
        let work = Work {
            closed_on_time,
            lateness_max_ms: 7,
            ..second
        };
        let mut later = heartbeat(PROCESS_A, work);
        later.is_first = false;
        processes.record_heartbeat(&later).await.unwrap();
    }
    assert_eq!(total_lateness(&client).await.count(), total.count() + 1);

    assert!(
        !processes.remove_silent(PROCESS_A).await.unwrap(),
        "the process is alive"
    );
    assert_eq!(processes.all().await.unwrap().len(), 2);
    let stored = stored_heartbeat(&processes, PROCESS_A).await;
    assert_eq!(stored.held_orders, 3);
    assert_eq!(stored.counters["closed"], 10 + 1);

    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn heartbeat_returns_the_probes_that_an_operator_has_requested() {
    let world = World::without_broker().await;
    let processes = Processes::new(world.client(2, Purpose::Shop));
    let heartbeat = heartbeat(PROCESS_A, one_close());
    processes.record_heartbeat(&heartbeat).await.unwrap();

    processes
        .request_probe(CircuitTarget::Gateway, "wechat", "alice")
        .await
        .unwrap();
    let probes = processes.record_heartbeat(&heartbeat).await.unwrap();

    assert_eq!(probes.len(), 1);
    assert_eq!(probes[0].target, CircuitTarget::Gateway);
    assert_eq!(probes[0].name, "wechat");

    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn nul_byte_in_a_gateway_error_does_not_break_the_heartbeat() {
    let world = World::without_broker().await;
    let processes = Processes::new(world.client(2, Purpose::Shop));
    let mut heartbeat = heartbeat(PROCESS_A, one_close());
    processes.record_heartbeat(&heartbeat).await.unwrap();

    let circuit = CircuitState {
        failures: 0,
        failing_since: None,
        answered_at: None,
        target: CircuitTarget::Gateway,
        name: "wechat".to_owned(),
        call: "query".to_owned(),
        open_since: None,
        next_probe: None,
        fault: Some("a\0b \\u0000".to_owned()),
        fault_at: None,
        in_flight: 0,
        calls_per_second_max: None,
    };
    heartbeat.circuits.push(circuit);
    processes.record_heartbeat(&heartbeat).await.unwrap();

    let stored = stored_heartbeat(&processes, PROCESS_A).await;
    assert_eq!(stored.circuits[0].fault.as_deref(), Some("ab \\u0000"));

    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn cleanup_deletes_dead_processes_and_old_minutes() {
    let world = World::without_broker().await;
    let processes = Processes::new(world.client(2, Purpose::Shop));
    for id in [PROCESS_A, PROCESS_B] {
        processes.record_heartbeat(&heartbeat(id, one_close())).await.unwrap();
    }
    let backdate = format!(
        "update processes set seen_at = now() - interval '2 hours' where id = '{PROCESS_A}';
         update process_minutes set minute = minute - interval '2 days'"
    );
    world.execute(&backdate).await;

    processes.tidy().await.unwrap();

    assert_eq!(processes.all().await.unwrap().len(), 1);
    assert_eq!(world.query_i64("select count(*) from process_minutes").await, 0);

    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn stopped_process_deregisters_and_killed_process_is_reported() {
    let world = World::new().await;
    world.add_stock("tea", 50).await;
    let console = TestConsole::start_with(&world, &["run", "--only", "console,sweep"], &[]).await;
    console
        .wait_for_text("/console", "role relay: no process runs it")
        .await;

    let mut relay = world.start(&["run", "--only", "relay"]);
    let worker = world.start(&["run", "--only", "worker"]);
    console.wait_for_text("/console", "Nothing needs attention").await;

    for _ in 0..20 {
        world.create_order("tea", Duration::from_millis(500)).await;
    }
    // The console shows the count of the worker, which is another process.
    let closed = "select coalesce(sum((select sum(n) from unnest(late) n)), 0)::bigint from process_minutes";
    eventually("the closes are counted", async || world.query_i64(closed).await == 20).await;
    console
        .wait_for_text("/console/system", "<td class=\"n\" data-label=\"Closed\">20</td>")
        .await;

    relay.terminate().await;
    assert!(relay.wait_for_exit().await.success());
    let relays = "select count(*) from processes where roles = '{relay}'";
    assert_eq!(world.query_i64(relays).await, 0);
    console
        .wait_for_text("/console", "role relay: no process runs it")
        .await;

    worker.kill().await;
    world
        .execute("update processes set seen_at = seen_at - interval '1 minute' where roles = '{worker}'")
        .await;
    console.wait_for_text("/console", "has sent no heartbeat for").await;
    console.wait_for_text("/console/processes", "no heartbeat").await;

    let output = world.run_cli(&["doctor"]).await;
    let report = String::from_utf8_lossy(&output.stdout).into_owned();
    assert!(report.contains("role relay: no process"), "{report}");
    assert!(report.contains("role worker: no process"), "{report}");
    assert!(report.contains("has sent no heartbeat for"), "{report}");

    console.stop().await;
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn step_keeps_its_time_if_its_insert_is_delayed() {
    let world = World::new().await;
    let step_log = StepLog::default();
    let stop = CancellationToken::new();
    let writer = step_log
        .writer(world.client(1, Purpose::Shop))
        .expect("the only writer");
    let writing = tokio::spawn(writer.run(stop.clone()));
    let wait_until_stored = async |order_id: &str| {
        let steps = format!("select count(*) from order_trail where subject = '{order_id}'");
        eventually("the step is stored", async || world.query_i64(&steps).await > 0).await;
    };

    // A first step prepares the statement, so that the lock blocks its execution and not its preparation.
    record_step(&step_log, OrderStep::GatewayQueried, "A-0", "closed");
    wait_until_stored("A-0").await;

    let mut locked = world.connection().await;
    sqlx::raw_sql("begin; lock table order_trail in access exclusive mode")
        .execute(&mut *locked)
        .await
        .unwrap();
    record_step(&step_log, OrderStep::GatewayQueried, "A-1", "closed");

    let from_blocked_insert = "
        from pg_stat_activity
        where datname = current_database() and wait_event_type = 'Lock' and query like 'insert into order_trail%'
          and query_start < clock_timestamp() - interval '0.5 s'";
    let blocked = format!("select count(*) {from_blocked_insert}");
    eventually("the insert is blocked", async || world.query_i64(&blocked).await > 0).await;
    let start_time = format!("select xact_start {from_blocked_insert}");
    let insert_started_at: OffsetDateTime = sqlx::query_scalar(AssertSqlSafe(start_time))
        .fetch_one(&mut *locked)
        .await
        .unwrap();
    sqlx::raw_sql("rollback").execute(&mut *locked).await.unwrap();
    drop(locked);

    // The step happened before its insert started, and must be dated accordingly.
    wait_until_stored("A-1").await;
    let late = format!("select count(*) from order_trail where subject = 'A-1' and at >= '{insert_started_at}'");
    assert_eq!(world.query_i64(&late).await, 0);

    stop.cancel();
    writing.await.unwrap();
    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn step_recorded_during_the_last_write_is_stored_before_shutdown() {
    let world = World::without_broker().await;
    let step_log = StepLog::default();
    let stop = CancellationToken::new();
    let writer = step_log
        .writer(world.client(1, Purpose::Shop))
        .expect("the only writer");
    let writing = tokio::spawn(writer.run(stop.clone()));

    let mut locked = world.pool.begin().await.unwrap();
    sqlx::raw_sql("lock table order_trail in access exclusive mode")
        .execute(&mut *locked)
        .await
        .unwrap();
    record_step(&step_log, OrderStep::Refund, "A-1", "requested");
    eventually("the first step waits", async || world.lock_waiter_count().await > 0).await;
    record_step(&step_log, OrderStep::Refund, "A-2", "requested");

    stop.cancel();
    locked.rollback().await.unwrap();
    writing.await.unwrap();

    let second_step = "select count(*) from order_trail where subject = 'A-2'";
    assert_eq!(world.query_i64(second_step).await, 1);

    world.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn locked_trail_blocks_neither_closes_nor_heartbeats() {
    let world = World::new().await;
    world.add_stock("tea", 50).await;
    let console = TestConsole::start(&world).await;
    let mut locked = world.connection().await;
    sqlx::raw_sql("begin; lock table order_trail in access exclusive mode")
        .execute(&mut *locked)
        .await
        .unwrap();

    for _ in 0..5 {
        let order = world.create_order("tea", Duration::from_millis(300)).await;
        world.wait_for_status(&order.id, "closed").await;
    }
    assert!(status_of(console.get_anonymously("/readyz")).await.is_success());

    let last_heartbeat = "select extract(epoch from max(seen_at))::bigint from processes";
    for _ in 0..2 {
        let before = world.query_i64(last_heartbeat).await;
        eventually("the next heartbeat", async || {
            world.query_i64(last_heartbeat).await > before
        })
        .await;
    }

    console
        .process
        .wait_for_log("the history of published orders cannot be recorded")
        .await;

    sqlx::raw_sql("rollback").execute(&mut *locked).await.unwrap();
    drop(locked);
    console.stop().await;
    world.close().await;
}
