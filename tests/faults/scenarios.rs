//! The fault scenarios. Each takes a number of rounds, and returns how many faults it injected and the final report.

use std::future::Future;
use std::hash::{BuildHasher, Hasher, RandomState};
use std::pin::Pin;
use std::time::{Duration, Instant};

use lapin::BasicProperties;
use sqlx::{Connection, PgConnection};
use tests::{Cluster, env, eventually, run_script};

use crate::neighbours;
use crate::shop::{Report, subscribe_to_events};
use crate::stage::{RELAYS, ROLES, ScenarioResult, Stage, WEBHOOKS, WORKERS, sleep_secs};

type ScenarioFuture = Pin<Box<dyn Future<Output = ScenarioResult>>>;

/// A named fault scenario.
pub(crate) struct Scenario {
    pub(crate) name: &'static str,
    pub(crate) run: fn(u32) -> ScenarioFuture,
}

macro_rules! scenarios {
    ($($name:literal => $run:path),* $(,)?) => {
        pub(crate) const SCENARIOS: &[Scenario] =
            &[$(Scenario { name: $name, run: |rounds| Box::pin($run(rounds)) }),*];
    };
}

scenarios! {
    "everything killed once (-9)" => everything_killed_once,
    "worker killed (-9)" => worker_killed,
    "relay killed (-9)" => relay_killed,
    "sweep leader killed (-9)" => sweep_leader_killed,
    "webhooks killed (-9)" => webhooks_killed,
    "one of each killed at random" => killed_at_random,
    "broker stopped and started" => broker_stopped,
    "broker killed (-9) and started" => broker_killed,
    "queue away while its lane runs out" => queue_away,
    "PostgreSQL killed (-9) and started" => postgres_killed,
    "network to the broker cut" => broker_cut,
    "network to the broker half-open" => broker_frozen,
    "network to PostgreSQL cut" => database_cut,
    "network to PostgreSQL half-open" => database_frozen,
    "network delayed" => delayed,
    "broker out of disk (connection blocked)" => disk_alarm,
    "PostgreSQL takes no more connections" => connections_exhausted,
    "clock of the roles' host four minutes off" => clock_off,
    "message bodies fuzzed" => fuzzed,
    "queue leader killed in a three-node cluster" => queue_leader_killed,
    "beside: a trigger that raises" => neighbours::raising_trigger,
    "beside: a SKU that stays locked" => neighbours::locked_sku,
    "beside: a poison message each second" => neighbours::poison,
    "beside: a policy, set and removed" => neighbours::policy,
    "beside: a hasty broker and a slow gateway" => neighbours::short_consumer_timeout,
    "beside: a checkout with odd traces" => neighbours::invalid_outbox_rows,
    "beside: a standby, promoted" => neighbours::standby_promoted,
}

/// Kills one process of each role, then PostgreSQL, then RabbitMQ.
async fn everything_killed_once(rounds: u32) -> ScenarioResult {
    let mut stage = Stage::new().await;
    let mut kills = 0;

    for _ in 0..rounds {
        for index in (0..ROLES.len()).step_by(2) {
            stage.kill(index).await;
            stage.shop.wait_for_orders(10).await;
            stage.start(index).await;
        }

        run_script("local", &["kill-postgres"]).await;
        run_script("local", &["up"]).await;
        stage.shop.wait_for_orders(20).await;
        kill_broker(&stage).await;
        kills += ROLES.len() as u32 / 2 + 2;
    }

    ScenarioResult::new(kills, stage.finish().await)
}

async fn worker_killed(rounds: u32) -> ScenarioResult {
    kill_each(rounds, WORKERS).await
}

async fn relay_killed(rounds: u32) -> ScenarioResult {
    kill_each(rounds, RELAYS).await
}

async fn webhooks_killed(rounds: u32) -> ScenarioResult {
    kill_each(rounds, WEBHOOKS).await
}

/// Kills both processes of a role in turn, and restarts them only after both are down.
async fn kill_each(rounds: u32, processes: [usize; 2]) -> ScenarioResult {
    let mut stage = Stage::new().await;

    for _ in 0..rounds {
        for index in processes {
            stage.kill(index).await;
            stage.shop.wait_for_orders(20).await;
        }

        for index in processes {
            stage.start(index).await;
        }
        stage.shop.wait_for_orders(20).await;
    }

    ScenarioResult::new(2 * rounds, stage.finish().await)
}

async fn sweep_leader_killed(rounds: u32) -> ScenarioResult {
    let mut stage = Stage::new().await;
    // Without workers, only the sweep closes orders.
    for index in WORKERS {
        stage.kill(index).await;
    }

    for _ in 0..rounds {
        while stage.leader().is_none() {
            sleep_secs(0.1).await;
        }
        let leader = stage.leader().expect("a leader");

        stage.shop.wait_for_orders(40).await;
        stage.kill(leader).await;
        stage.shop.wait_for_orders(40).await;
        stage.start(leader).await;
    }

    // Let the sweep work before the workers restart.
    sleep_secs(5.0).await;
    ScenarioResult::new(rounds, stage.finish().await)
}

/// Keeps killing and restarting random processes: for ten seconds, or five minutes if there are several rounds.
async fn killed_at_random(rounds: u32) -> ScenarioResult {
    let mut stage = Stage::new().await;
    let seconds = if rounds > 1 { 300 } else { 10 };
    let end = Instant::now() + Duration::from_secs(seconds);
    let mut kills = 0;

    while Instant::now() < end {
        let index = (random() % ROLES.len() as u64) as usize;
        stage.kill(index).await;
        kills += 1;
        sleep_secs((random() % 1000) as f64 / 1000.0).await;
        stage.start(index).await;
        sleep_secs((random() % 500) as f64 / 1000.0).await;
    }

    ScenarioResult::new(kills, stage.finish().await)
}

async fn broker_stopped(rounds: u32) -> ScenarioResult {
    restart_server(rounds, "stop-rabbitmq").await
}

async fn broker_killed(rounds: u32) -> ScenarioResult {
    let stage = Stage::new().await;
    for _ in 0..rounds {
        kill_broker(&stage).await;
    }
    ScenarioResult::new(rounds, stage.finish().await)
}

/// A quorum queue that RabbitMQ cannot recover in time after a crash loses its bindings, and its events are dropped.
/// Subscribers therefore bind their queue on every connect. The test's subscriber does so before the roles reconnect.
async fn kill_broker(stage: &Stage) {
    stage.to_broker.cut();
    run_script("local", &["kill-rabbitmq"]).await;
    sleep_secs(3.0).await;

    run_script("local", &["up"]).await;
    subscribe_to_events(&stage.world).await;
    stage.to_broker.restore();
    stage.shop.wait_for_orders(40).await;
}

async fn postgres_killed(rounds: u32) -> ScenarioResult {
    restart_server(rounds, "kill-postgres").await
}

async fn restart_server(rounds: u32, stop_command: &str) -> ScenarioResult {
    let stage = Stage::new().await;

    for _ in 0..rounds {
        run_script("local", &[stop_command]).await;
        sleep_secs(3.0).await;
        run_script("local", &["up"]).await;
        stage.shop.wait_for_orders(40).await;
    }

    ScenarioResult::new(rounds, stage.finish().await)
}

async fn broker_cut(rounds: u32) -> ScenarioResult {
    let stage = Stage::new().await;

    for _ in 0..rounds {
        stage.to_broker.cut();
        sleep_secs(3.0).await;
        stage.to_broker.restore();
        stage.shop.wait_for_orders(40).await;
    }

    ScenarioResult::new(rounds, stage.finish().await)
}

/// Open connections stop passing data for good. Detecting that takes two heartbeats of fifteen seconds.
async fn broker_frozen(rounds: u32) -> ScenarioResult {
    let stage = Stage::new().await;

    for _ in 0..rounds {
        stage.to_broker.freeze();
        stage.shop.wait_for_orders(100).await;
    }

    ScenarioResult::new(rounds, stage.finish().await)
}

async fn database_cut(rounds: u32) -> ScenarioResult {
    let stage = Stage::new().await;

    for _ in 0..rounds {
        stage.to_database.cut();
        sleep_secs(3.0).await;
        stage.to_database.restore();
        stage.shop.wait_for_orders(40).await;
    }

    ScenarioResult::new(rounds, stage.finish().await)
}

async fn database_frozen(rounds: u32) -> ScenarioResult {
    let stage = Stage::with_environment(&[("OVERDUE_STATEMENT_TIMEOUT", "2s")]).await;

    for _ in 0..rounds {
        stage.to_database.freeze();
        stage.shop.wait_for_orders(100).await;
    }

    ScenarioResult::new(rounds, stage.finish().await)
}

/// Adds 250 ms of latency in each direction.
async fn delayed(rounds: u32) -> ScenarioResult {
    let stage = Stage::new().await;

    for _ in 0..rounds {
        stage.to_broker.delay(Duration::from_millis(250));
        stage.to_database.delay(Duration::from_millis(250));
        stage.shop.wait_for_orders(100).await;

        stage.to_broker.delay(Duration::ZERO);
        stage.to_database.delay(Duration::ZERO);
        stage.shop.wait_for_orders(20).await;
    }

    ScenarioResult::new(rounds, stage.finish().await)
}

async fn disk_alarm(rounds: u32) -> ScenarioResult {
    let stage = Stage::new().await;
    // This worker is idle, so only its readiness check can detect the alarm.
    let idle = stage
        .world
        .start(&["run", "--only", "worker", "--listen", "127.0.0.1:0"]);
    let ready_url = format!("{}/readyz", idle.http_base().await);
    let readiness = async || {
        tests::http::get(&ready_url)
            .await
            .expect("a response")
            .text()
            .await
            .expect("a string")
    };

    for _ in 0..rounds {
        eventually("the worker is ready", async || readiness().await == "ready\n").await;
        run_script("local", &["rabbitmqctl", "--quiet", "set_disk_free_limit", "9000GB"]).await;
        stage.shop.wait_for_orders(60).await;
        eventually("the worker is not ready", async || {
            readiness().await.contains("blocks publishers")
        })
        .await;

        let mut doctor = stage.world.command(&["doctor", "--json"]);
        doctor.env("OVERDUE_MANAGEMENT_URL", env("OVERDUE_MANAGEMENT_URL"));
        let report = tokio::time::timeout(Duration::from_secs(60), doctor.output()).await;
        let report = report.expect("doctor finishes in time").expect("doctor runs");
        let report = String::from_utf8_lossy(&report.stdout).into_owned();
        assert!(report.contains("has its disk alarm on"), "{report}");

        run_script("local", &["rabbitmqctl", "--quiet", "set_disk_free_limit", "50MB"]).await;
        stage.shop.wait_for_orders(20).await;
        eventually("the worker is ready again", async || readiness().await == "ready\n").await;
    }

    idle.kill().await;
    ScenarioResult::new(rounds, stage.finish().await)
}

/// An endpoint's queue is unavailable while events leave their retry lane, as can happen while a broker starts.
async fn queue_away(rounds: u32) -> ScenarioResult {
    let stage = Stage::new().await;
    let server = format!("{{'{}_overdue.v1.webhook.listener', node()}}", stage.world.vhost);
    let control_queue = async |function: &str| {
        let call = format!("ra:{function}(quorum_queues, {server}).");
        let output = run_script("local", &["rabbitmqctl", "--quiet", "eval", &call]).await;
        assert_eq!(output.trim(), "ok", "{function}");
    };

    for _ in 0..rounds {
        // Stop the queue before anything has left that lane. That is the hard case, because RabbitMQ's dead-letter
        // publisher only notices the return of a queue that it has reached before.
        stage.shop.wait_for_orders(40).await;
        control_queue("stop_server").await;
        sleep_secs(10.0).await;
        control_queue("restart_server").await;
        stage.shop.wait_for_orders(20).await;
    }

    ScenarioResult::new(rounds, stage.finish().await)
}

/// Terminates Overdue's database connections, and occupies all free ones so that it cannot reconnect.
async fn connections_exhausted(rounds: u32) -> ScenarioResult {
    let stage = Stage::new().await;

    for _ in 0..rounds {
        let mut connections = Vec::new();
        let terminate = sqlx::query(
            "select pg_terminate_backend(pid) from pg_stat_activity
             where application_name = 'overdue' and datname = current_database()",
        );
        let mut admin = PgConnection::connect(&stage.world.database_url)
            .await
            .expect("a connection");
        terminate.execute(&mut admin).await.expect("terminated");

        while let Ok(connection) = PgConnection::connect(&stage.world.database_url).await {
            connections.push(connection);
        }
        assert!(
            connections.len() > 50,
            "the server took no more than {}",
            connections.len()
        );

        sleep_secs(4.0).await;
        drop(connections);
        stage.shop.wait_for_orders(20).await;
    }

    ScenarioResult::new(rounds, stage.finish().await)
}

/// The roles' clock is four minutes ahead, then behind: just under the five at which a process stops settling.
async fn clock_off(rounds: u32) -> ScenarioResult {
    let library = run_script("unpacked", &["libfaketime", "/usr/lib/*/faketime/libfaketime.so.1"]).await;
    let mut total = Report::default();

    for round in 0..2 * rounds {
        let offset = if round % 2 == 0 { "+240" } else { "-240" };
        let environment = [
            ("LD_PRELOAD", library.trim()),
            ("FAKETIME", offset),
            ("FAKETIME_DONT_FAKE_MONOTONIC", "1"),
            ("DONT_FAKE_MONOTONIC", "1"),
        ];
        let stage = Stage::with_environment(&environment).await;
        stage.shop.wait_for_orders(60).await;

        let early = stage
            .world
            .query_i64("select count(*) from orders where status = 'closed' and closed_at < payment_deadline")
            .await;
        let mut report = stage.finish().await;
        if early > 0 {
            report.problems.push(format!("{early} orders were closed early"));
        }
        accumulate(&mut total, report);
    }

    ScenarioResult::new(2 * rounds, total)
}

/// Publishes random bytes, and valid messages with one byte changed or the end cut off.
async fn fuzzed(rounds: u32) -> ScenarioResult {
    let stage = Stage::new().await;
    let amqp = stage.world.amqp_client().await;
    let valid = br#"{"v":1,"orders":[{"id":"o-1","due":"2026-11-22T08:30:00Z"},{"id":"o-2"}]}"#;
    let count = 200 * rounds;

    for _ in 0..count {
        let body: Vec<u8> = match random() % 3 {
            0 => (0..random() % 200).map(|_| random() as u8).collect(),
            1 => {
                let mut body = valid.to_vec();
                let at = (random() % body.len() as u64) as usize;
                body[at] = random() as u8;
                body
            }
            _ => valid[..(random() % valid.len() as u64) as usize].to_vec(),
        };

        let routing_key = if random().is_multiple_of(2) {
            "30m.payment"
        } else {
            "30m.gateway"
        };
        amqp.publish("overdue.due", routing_key, &body, BasicProperties::default())
            .await;
    }

    stage.shop.wait_for_orders(40).await;
    ScenarioResult::new(count, stage.finish().await)
}

/// Kills the queues' current leader in each round. Node 2 leads at first, and the roles connect to node 1.
async fn queue_leader_killed(rounds: u32) -> ScenarioResult {
    let cluster = Cluster::start("2").await;
    let stage = Stage::with_broker(cluster.amqp_url("1"), &[]).await;

    for _ in 0..rounds {
        let leader = cluster.leader(&stage.world).await;
        cluster.kill(leader).await;
        stage.shop.wait_for_orders(60).await;
        cluster.restart(leader).await;
        stage.shop.wait_for_orders(20).await;
    }

    let report = stage.finish().await;
    cluster.stop().await;
    ScenarioResult::new(rounds, report)
}

fn accumulate(total: &mut Report, report: Report) {
    total.orders += report.orders;
    total.closed += report.closed;
    total.paid += report.paid;
    total.cancelled += report.cancelled;
    total.rescued += report.rescued;
    total.timers += report.timers;
    total.events += report.events;
    total.delivered += report.delivered;
    total.lost += report.lost;
    total.late_max_s = total.late_max_s.max(report.late_max_s);
    total.problems.extend(report.problems);
}

/// Returns a non-cryptographic random number.
fn random() -> u64 {
    RandomState::new().build_hasher().finish()
}
