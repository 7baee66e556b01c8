//! Outages: kills Overdue, the shop's database and the broker at random moments, and starts them again.

use std::time::Duration;

use fastrand::Rng;
use tests::{MySqlServer, Process, script};
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

use crate::stage::Stage;

/// Number of kills.
#[derive(Debug, Default, Clone, Copy)]
pub(crate) struct Kills {
    pub(crate) overdue: usize,
    pub(crate) database: usize,
    pub(crate) broker: usize,
}

/// Causes outages until `end`. Then all servers run again. Returns the kills, and the process of Overdue that runs.
pub(crate) async fn cause_outages(
    stage: &Stage,
    mut overdue: Process,
    server: &mut MySqlServer,
    seed: u64,
    end: &CancellationToken,
) -> (Kills, Process) {
    let mut kills = Kills::default();
    let processes = async {
        let mut dice = Rng::with_seed(seed);
        while goes_on(end, dice.u64(500..9000)).await {
            check(&mut overdue);
            std::mem::replace(&mut overdue, stage.overdue()).kill().await;
            kills.overdue += 1;
        }
    };
    let database = async {
        let mut dice = Rng::with_seed(seed ^ 1);
        while goes_on(end, dice.u64(4000..15_000)).await {
            server.kill().await;
            sleep(Duration::from_millis(dice.u64(..2000))).await;
            server.run(&stage.world).await;
            kills.database += 1;
        }
    };
    let broker = async {
        let mut dice = Rng::with_seed(seed ^ 2);
        while goes_on(end, dice.u64(8000..25_000)).await {
            script("local", &["kill-rabbitmq"]).await;
            script("local", &["up"]).await;
            kills.broker += 1;
        }
    };
    tokio::join!(processes, database, broker);
    (kills, overdue)
}

/// Waits so long. Returns false if `end` comes before.
async fn goes_on(end: &CancellationToken, ms: u64) -> bool {
    timeout(Duration::from_millis(ms), end.cancelled()).await.is_err()
}

/// Checks that a process still runs, and has not panicked.
pub(crate) fn check(overdue: &mut Process) {
    let ended = overdue.has_ended();
    assert!(
        !ended && !overdue.log_text().contains("panicked"),
        "Overdue has failed: {}",
        overdue.log_text()
    );
}
