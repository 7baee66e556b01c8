//! Work of the leader of the sweep: corrects the stock of orders that the shop's own SQL has deleted or reopened, and
//! deletes old rows.

use std::time::{Duration, Instant};

use database::Client;
use store::{Mode, OperatorActions, Processes, StoreError};
use tokio_util::task::AbortOnDropHandle;
use trace::Throttle;
use worker::WorkerMetrics;

/// Interval between searches for orders that the shop's own SQL has deleted or reopened, and whose stock is to be
/// settled.
const SETTLE_INTERVAL: Duration = Duration::from_secs(1);

/// The pause after a search is at least this many times its duration, because adding up the stock of a million pending
/// orders is slow, and must not keep the database busy.
const REST_FACTOR: u32 = 20;

/// Number of searches between two deletions of old rows, which thus happen about once a minute.
const SEARCHES_PER_DELETION: u32 = 60;

/// Pause between two deletions, for other users of the database.
const PAUSE: Duration = Duration::from_millis(50);

/// Starts the work, which ends when the returned handle is dropped. `metrics` show whether this process leads the
/// sweep. The stock is not corrected during a watch.
pub(super) fn start(client: Client, metrics: WorkerMetrics, mode: Mode) -> AbortOnDropHandle<()> {
    AbortOnDropHandle::new(tokio::spawn(run(client, metrics, mode)))
}

async fn run(client: Client, metrics: WorkerMetrics, mode: Mode) {
    let warnings = Throttle::default();
    let mut last_duration = Duration::ZERO;

    for round in 1_u32.. {
        tokio::time::sleep(SETTLE_INTERVAL.max(last_duration * REST_FACTOR)).await;
        if metrics.sweep_leader.get() == 0 {
            continue;
        }

        let started = Instant::now();
        let result = if mode == Mode::Closing {
            settle_stock(&client).await
        } else {
            Ok(())
        };
        last_duration = started.elapsed();

        if let Err(error) = result
            && let Some(more) = warnings.lets_through("stock")
        {
            tracing::warn!(%error, more, "cannot settle the stock of orders that were changed by SQL");
        }

        if round.is_multiple_of(SEARCHES_PER_DELETION)
            && let Err(error) = delete_old_rows(&client).await
            && let Some(more) = warnings.lets_through("tidy")
        {
            tracing::warn!(%error, more, "cannot delete old rows");
        }
    }
}

async fn settle_stock(client: &Client) -> Result<(), StoreError> {
    store::settle_reopened_stock(client).await?;
    store::return_freed_stock(client).await
}

/// Deletes old heartbeats, operators' actions, notes about orders without reserved stock, and entries of the step log.
async fn delete_old_rows(client: &Client) -> Result<(), StoreError> {
    // If the clocks of process and database differ, recent rows could seem old.
    if store::clock_difference(client).await?.is_some() {
        return Ok(());
    }

    Processes::new(client.clone()).tidy().await?;
    OperatorActions::new(client.clone()).tidy().await?;
    store::tidy_unreserved_orders(client).await?;

    while store::delete_old_steps(client).await? {
        tokio::time::sleep(PAUSE).await;
    }
    Ok(())
}
