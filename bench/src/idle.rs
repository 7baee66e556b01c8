//! Resource usage of an idle deployment.

use std::time::Duration;

use anyhow::{Context, Result};

use crate::calibration::Calibration;
use crate::results::{Measurement, Run};
use crate::servers::Servers;
use crate::stage::Stage;

// Keys in `Run::extra`.
pub(crate) const CPU: &str = "CPU (% of a core)";
pub(crate) const MEMORY: &str = "memory (MB)";
pub(crate) const CONNECTIONS: &str = "database connections";
const TRANSACTIONS: &str = "transactions per second";

const DURATION: Duration = Duration::from_secs(20);

/// Measures a process that runs all roles and has no orders.
pub(crate) async fn measure(servers: &Servers, calibration: &Calibration, runs: usize) -> Result<Measurement> {
    let run = async || {
        let stage = Stage::new(servers).await;
        let arguments = ["--only", "relay,worker,sweep,api", "--listen", "127.0.0.1:0"];
        let running = stage.start_quietly(&arguments, "consuming").await?;
        running.processes[0].wait_for_log("sweeping").await;
        // Wait until all connections are open.
        tokio::time::sleep(Duration::from_secs(5)).await;

        let transactions = "select xact_commit from pg_stat_database where datname = current_database()";
        let cpu_before = stage.cpu_used(&running)?;
        let commits_before = stage.world.query_i64(transactions).await;
        tokio::time::sleep(DURATION).await;

        let used = stage.cpu_used(&running)?.since(cpu_before);
        let commits = stage.world.query_i64(transactions).await - commits_before;
        let kilobytes = resident_kilobytes(running.processes[0].id())?;

        let mut run = Run {
            cpu: Some(used),
            ..Run::default()
        };
        run.extra.insert(CPU, used.overdue / DURATION.as_secs_f64() * 100.0);
        run.extra.insert(MEMORY, kilobytes / 1024.0);
        run.extra.insert(TRANSACTIONS, commits as f64 / DURATION.as_secs_f64());

        let connections = "select count(*) from pg_stat_activity
                           where datname = current_database() and application_name like 'overdue%'";
        run.extra
            .insert(CONNECTIONS, stage.world.query_i64(connections).await as f64);

        stage.close(Some(running)).await?;
        Ok(run)
    };
    let runs = calibration.repeat(runs, run).await?;

    let description = format!(
        "idle: relay, worker, sweep and API in one process, for {} s",
        DURATION.as_secs()
    );
    Ok(Measurement::new("idle", description, runs))
}

fn resident_kilobytes(process_id: u32) -> Result<f64> {
    let status = std::fs::read_to_string(format!("/proc/{process_id}/status"))?;
    let resident = status
        .lines()
        .find_map(|line| line.strip_prefix("VmRSS:"))
        .context("VmRSS")?;

    Ok(resident.trim().trim_end_matches(" kB").parse()?)
}
