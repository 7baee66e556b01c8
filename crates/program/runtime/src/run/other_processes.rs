//! Search for a running process that disagrees with this one about a setting that all must share: the mode, or the rule
//! for late payments.

use std::time::{Duration, Instant};

use database::Client;
use store::StoreError;
use store::monitoring::{ProcessRow, Processes};

/// Interval between readings of the heartbeats.
const READ_EVERY: Duration = Duration::from_millis(500);

/// Returns the name of a running process that prevents a change of the setting. `differs` returns true while the stored
/// value differs from that of this process, and `uses_setting` selects the processes that matter.
///
/// The row of a killed process stays, so only a heartbeat that arrives during the search proves that a process runs.
/// The search returns `None` once no heartbeat is recent and `grace` has passed.
pub(super) async fn conflicting_process<F: Future<Output = Result<bool, StoreError>>>(
    client: &Client,
    grace: Duration,
    uses_setting: fn(&ProcessRow) -> bool,
    differs: impl Fn() -> F,
) -> Result<Option<String>, StoreError> {
    let processes = Processes::new(client.clone());
    let started = Instant::now();
    let mut initial_rows: Option<Vec<ProcessRow>> = None;

    while differs().await? {
        let rows: Vec<ProcessRow> = processes.all().await?.into_iter().filter(uses_setting).collect();
        let have_stopped = rows.iter().all(ProcessRow::is_silent) && started.elapsed() >= grace;
        if rows.is_empty() || have_stopped {
            break;
        }

        let initial_rows = initial_rows.get_or_insert_with(|| {
            tracing::info!("processes with other settings have not stopped cleanly; checking whether they still run");
            rows.clone()
        });

        // `differs` is called again, because the new heartbeat may come from a process that has just stored the same
        // value as this process wants.
        if let Some(row) = rows.iter().find(|row| has_new_heartbeat(row, initial_rows))
            && differs().await?
        {
            return Ok(Some(format!("process {} on {}", row.heartbeat.pid, row.heartbeat.host)));
        }

        tokio::time::sleep(READ_EVERY).await;
    }

    Ok(None)
}

fn has_new_heartbeat(row: &ProcessRow, initial_rows: &[ProcessRow]) -> bool {
    !initial_rows
        .iter()
        .any(|initial| initial.heartbeat.id == row.heartbeat.id && initial.seen_at == row.seen_at)
}
