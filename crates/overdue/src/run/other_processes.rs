//! Processes that run with a shared setting that this process would change.

use std::time::{Duration, Instant};

use database::Client;
use store::{ProcessRow, Processes, StoreError};

/// Time between two readings of the heartbeats.
const READ_EVERY: Duration = Duration::from_millis(500);

/// Returns a process that runs while `differs` returns true, among those for which `counts` does. The heartbeat of one
/// that was killed stays for some seconds, so this waits until each has either sent another one or become silent.
/// Silent ones get the time `grace` to send one.
pub(super) async fn conflicting_process<F: Future<Output = Result<bool, StoreError>>>(
    client: &Client,
    grace: Duration,
    counts: fn(&ProcessRow) -> bool,
    differs: impl Fn() -> F,
) -> Result<Option<String>, StoreError> {
    let (processes, begun) = (Processes::new(client.clone()), Instant::now());
    let mut before: Option<Vec<ProcessRow>> = None;
    while differs().await? {
        let rows: Vec<ProcessRow> = processes.all().await?.into_iter().filter(counts).collect();
        if rows.is_empty() || rows.iter().all(ProcessRow::is_silent) && begun.elapsed() >= grace {
            break;
        }
        let before = before.get_or_insert_with(|| {
            tracing::info!("processes with other settings have not stopped cleanly; checking whether they still run");
            rows.clone()
        });
        let is_same =
            |row: &ProcessRow, old: &ProcessRow| (&row.heartbeat.id, row.seen_at) == (&old.heartbeat.id, old.seen_at);
        // The heartbeat may also be that of a process which has just made the same change.
        if let Some(row) = rows.iter().find(|row| !before.iter().any(|old| is_same(row, old)))
            && differs().await?
        {
            return Ok(Some(format!("process {} on {}", row.heartbeat.pid, row.heartbeat.host)));
        }
        tokio::time::sleep(READ_EVERY).await;
    }
    Ok(None)
}
