//! Outages: kills Overdue, the shop's database and the broker at random moments, and starts them again.

use std::time::Duration;

use fastrand::Rng;
use tests::{MySqlServer, Process, run_script};
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

use crate::stage::Stage;

/// How often each program was killed.
#[derive(Debug, Default, Clone, Copy)]
pub(crate) struct Kills {
    pub(crate) overdue: usize,
    pub(crate) database: usize,
    pub(crate) broker: usize,
}

/// Causes outages until `end` is cancelled, and leaves all servers running. Also returns the current Overdue process.
pub(crate) async fn cause_outages(
    stage: &Stage,
    mut overdue: Process,
    server: &mut MySqlServer,
    seed: u64,
    end: &CancellationToken,
) -> (Kills, Process) {
    let mut kills = Kills::default();

    let overdue_outages = async {
        let mut rng = Rng::with_seed(seed);
        while sleep_unless_cancelled(end, rng.u64(500..9000)).await {
            assert_running(&mut overdue);
            let previous = std::mem::replace(&mut overdue, stage.start_overdue());
            previous.kill().await;
            kills.overdue += 1;
        }
    };

    let database_outages = async {
        let mut rng = Rng::with_seed(seed ^ 1);
        while sleep_unless_cancelled(end, rng.u64(4000..15_000)).await {
            server.kill().await;
            sleep(Duration::from_millis(rng.u64(..2000))).await;
            server.run(&stage.world).await;
            kills.database += 1;
        }
    };

    let broker_outages = async {
        let mut rng = Rng::with_seed(seed ^ 2);
        while sleep_unless_cancelled(end, rng.u64(8000..25_000)).await {
            run_script("local", &["kill-rabbitmq"]).await;
            run_script("local", &["up"]).await;
            kills.broker += 1;
        }
    };

    tokio::join!(overdue_outages, database_outages, broker_outages);
    (kills, overdue)
}

/// Sleeps for `ms` milliseconds. Returns false if `end` is cancelled first.
async fn sleep_unless_cancelled(end: &CancellationToken, ms: u64) -> bool {
    timeout(Duration::from_millis(ms), end.cancelled()).await.is_err()
}

/// Checks that a process still runs, and has not panicked.
pub(crate) fn assert_running(overdue: &mut Process) {
    let has_exited = overdue.has_exited();
    assert!(
        !has_exited && !overdue.log_text().contains("panicked"),
        "Overdue has failed: {}",
        overdue.log_text()
    );
}
