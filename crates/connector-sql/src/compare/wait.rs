//! Waits until the shop has ended the orders, without holding locks.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use connector::{CompareRequest, ShopStatus};
use order::OrderId;
use shop_file::TableName;
use support::finding::{Code, Finding};

use super::activity::Activity;
use super::baseline::Baseline;
use super::scope::Scope;
use super::stop::Stop;
use crate::driver::Connection;
use crate::orders::{Schema, Snapshot, read};

const POLL_EVERY: Duration = Duration::from_millis(250);

/// Observations during the wait.
pub(super) struct Ending {
    /// Tables that changed well before the first order ended, so that the close is not their only writer.
    pub(super) busy_tables: BTreeSet<TableName>,
    /// Time from the file's deadline to the shop's close, for the first order that ended. `None` if it was deleted.
    pub(super) delay: Option<time::Duration>,
}

/// Polls the orders until the shop has closed or deleted all of them, and then waits for the grace period.
pub(super) async fn until_ended(
    connection: &mut Connection,
    baseline: &mut Baseline,
    scope: &Scope,
    schema: Schema<'_>,
    request: CompareRequest<'_>,
) -> Result<Ending, Stop> {
    let started = Instant::now();
    let mut ending = Ending {
        busy_tables: BTreeSet::new(),
        delay: None,
    };
    let mut activity = Activity::new(scope);

    loop {
        let read_at = Instant::now();
        let snapshot = read(connection, schema, request.ids).await?;
        let remaining = still_waiting(&snapshot, request.ids)?;

        if remaining.len() == request.ids.len() {
            // No order has ended yet, so a change that is older than the grace period is not part of a close.
            for (table, touched_at) in &activity.touched_at {
                if read_at - *touched_at >= request.grace {
                    ending.busy_tables.insert(table.clone());
                }
            }
        } else if ending.delay.is_none() {
            let first_ended = request
                .ids
                .iter()
                .filter(|id| !remaining.contains(id))
                .find_map(|id| snapshot.valid_row(id));

            ending.delay = first_ended.map(|row| snapshot.now - row.times.deadline.instant());
        }

        if remaining.is_empty() {
            break;
        }
        if started.elapsed() >= request.timeout {
            return Err(timed_out(&remaining));
        }

        activity.update(connection, baseline).await?;
        (request.on_wait)(&remaining, started.elapsed());
        pause(connection, baseline).await?;
    }

    // The shop may make further changes after it has set the status.
    let ended = Instant::now();
    while ended.elapsed() < request.grace {
        pause(connection, baseline).await?;
    }

    Ok(ending)
}

async fn pause(connection: &mut Connection, baseline: &mut Baseline) -> Result<(), Stop> {
    tokio::time::sleep(POLL_EVERY).await;
    connection.ping().await?;
    Ok(baseline.keep_alive().await?)
}

fn still_waiting(snapshot: &Snapshot, ids: &[OrderId]) -> Result<Vec<OrderId>, Stop> {
    let mut waiting = Vec::new();

    for id in ids {
        match snapshot.rows.get(id) {
            Some(Ok(row)) if row.status == ShopStatus::Pending => waiting.push(id.clone()),
            Some(Ok(row)) if row.status == ShopStatus::Paid => {
                let advice = "leave the next order unpaid; if this one is unpaid, correct `paid`";
                return Err(Stop::not_verified(format!("order {id} now meets `paid`"), advice));
            }
            Some(Err(problem)) => {
                return Err(Stop::Failed(vec![Finding::new(
                    Code::OrderUnusable,
                    format!("order {id}"),
                    problem,
                    "correct the file",
                )]));
            }
            Some(Ok(_)) | None => {}
        }
    }

    Ok(waiting)
}

fn timed_out(remaining: &[OrderId]) -> Stop {
    let ids: Vec<_> = remaining.iter().map(OrderId::as_str).collect();
    let advice = "start the shop's timeout job, name other orders, or raise --timeout; if the shop has closed them, \
                  correct `waiting`";

    Stop::not_verified(
        format!("these orders still met `waiting` at the time limit: {}", ids.join(", ")),
        advice,
    )
}
