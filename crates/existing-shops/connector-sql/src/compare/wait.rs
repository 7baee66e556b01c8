//! Waits until the shop has closed the orders or recorded their payment, without holding locks.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use connector::{CompareRequest, CompareSubject};
use order::OrderId;
use shop_file::TableName;
use shop_types::ShopStatus;
use support::finding::{Code, Finding};

use super::activity::Activity;
use super::baseline::Baseline;
use super::scope::Scope;
use super::stop::Stop;
use crate::driver::Connection;
use crate::orders::{Schema, Snapshot, read};

pub(super) const POLL_EVERY: Duration = Duration::from_millis(250);

/// Observations during the wait.
pub(super) struct Ending {
    /// Tables that changed well before the first order ended, so that they have another writer.
    pub(super) busy_tables: BTreeSet<TableName>,
    /// Time from the file's deadline to the shop's close, for the first order that ended. `None` if it was deleted.
    pub(super) delay: Option<time::Duration>,
    /// True if a paid order has a trade that it did not have at the start.
    pub(super) has_new_trade: bool,
}

/// Polls the orders until the shop has ended all of them, and then waits for the grace period.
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
        has_new_trade: false,
    };
    let mut activity = Activity::new(scope);
    let mut first_trades = None;

    loop {
        let read_at = Instant::now();
        let snapshot = read(connection, schema, request.ids).await?;
        let remaining = still_waiting(&snapshot, request)?;
        first_trades.get_or_insert_with(|| snapshot.trades.clone());

        if remaining.len() == request.ids.len() {
            // No order has ended yet, so a change that is older than the grace period has another cause.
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
            return Err(timed_out(&remaining, request.subject));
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

    if request.subject == CompareSubject::Payment {
        let snapshot = read(connection, schema, request.ids).await?;
        require_paid(&snapshot, request.ids)?;

        let known = first_trades.unwrap_or_default();
        ending.has_new_trade = snapshot.trades.iter().any(|trade| !known.contains(trade));
    }

    Ok(ending)
}

async fn pause(connection: &mut Connection, baseline: &mut Baseline) -> Result<(), Stop> {
    tokio::time::sleep(POLL_EVERY).await;
    connection.ping().await?;
    Ok(baseline.keep_alive().await?)
}

fn still_waiting(snapshot: &Snapshot, request: CompareRequest<'_>) -> Result<Vec<OrderId>, Stop> {
    let mut waiting = Vec::new();

    for id in request.ids {
        match snapshot.rows.get(id) {
            Some(Ok(row)) if row.status == ShopStatus::Pending => waiting.push(id.clone()),
            Some(Ok(row)) if row.status == ShopStatus::Paid && request.subject == CompareSubject::Close => {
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

fn require_paid(snapshot: &Snapshot, ids: &[OrderId]) -> Result<(), Stop> {
    for id in ids {
        let outcome = match snapshot.valid_row(id).map(|row| row.status) {
            Some(ShopStatus::Paid) => continue,
            Some(ShopStatus::Closed) => "was cancelled instead of paid",
            Some(_) => "has changed its status, but does not meet `paid`",
            None => "was deleted or cannot be read",
        };

        let advice = "pay the next order before it times out; if this one is paid, correct `paid` or raise --grace";
        return Err(Stop::not_verified(format!("order {id} {outcome}"), advice));
    }

    Ok(())
}

fn timed_out(remaining: &[OrderId], subject: CompareSubject) -> Stop {
    let ids: Vec<_> = remaining.iter().map(OrderId::as_str).collect();
    let advice = match subject {
        CompareSubject::Close => {
            "start the shop's timeout job, name other orders, or raise --timeout; if the shop has closed them, \
             correct `waiting`"
        }
        CompareSubject::Payment => {
            "pay while the comparison waits, and check that the gateway can reach the shop; if the shop has recorded \
             the payment, correct `waiting`"
        }
    };

    Stop::not_verified(
        format!("these orders still met `waiting` at the time limit: {}", ids.join(", ")),
        advice,
    )
}
