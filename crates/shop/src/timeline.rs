//! The history of an order, merged from its log, its trades, its refunds and its timers.

use order::{Deadline, OrderId, TimerState};
use outbox::{Timer, TimerFilter};
use sqlx::{PgConnection, Row as _};
use time::OffsetDateTime;

use crate::log::LogTuple;
use crate::show::show;
use crate::{LogRow, OrderError, TimelineEntry};

/// Maximum number of timers in a timeline.
const TIMERS_MAX: usize = 100;

/// Returns the history of an order, the oldest event first: its log, trades that a gateway did not find, refunds, and
/// the timers with its ID as the subject. Returns [`OrderError::Unknown`] if there is neither an event nor such an
/// order.
pub async fn timeline(connection: &mut PgConnection, id: &OrderId) -> Result<Vec<TimelineEntry>, OrderError> {
    let mut entries = log_entries(connection, id).await?;
    entries.extend(missing_trade_entries(connection, id).await?);
    entries.extend(refund_entries(connection, id).await?);
    entries.extend(timer_entries(connection, id).await?);

    if entries.is_empty() {
        // An order that the shop's own code created may have no log. `show` is called only for its error, which
        // distinguishes an unknown order from one without history.
        show(connection, id).await?;
    }

    // The sort is stable, so events with the same time stay in the order of the log.
    entries.sort_by_key(|entry| entry.at);
    Ok(entries)
}

async fn log_entries(connection: &mut PgConnection, id: &OrderId) -> Result<Vec<TimelineEntry>, sqlx::Error> {
    let log: Vec<LogTuple> = sqlx::query_as(
        "select at, from_status::text,
                case when starts_with(idempotency_key, 'unclassified:') then 'unclassified' else to_status::text end,
                reason, actor, operator_type, operator
         from order_log where order_id = $1 order by id",
    )
    .bind(id.as_str())
    .fetch_all(connection)
    .await?;

    Ok(log.into_iter().map(LogRow::from).map(log_entry).collect())
}

async fn missing_trade_entries(connection: &mut PgConnection, id: &OrderId) -> Result<Vec<TimelineEntry>, sqlx::Error> {
    let rows = sqlx::query(
        "select not_found_at, gateway, trade_no from payments where order_id = $1 and not_found_at is not null",
    )
    .bind(id.as_str())
    .fetch_all(connection)
    .await?;

    let mut entries = Vec::new();
    for row in rows {
        let not_found_at = row.try_get("not_found_at")?;
        let gateway = row.try_get("gateway")?;
        let trade_no: &str = row.try_get("trade_no")?;

        let detail = format!("the gateway did not find the trade {trade_no}");
        entries.push(entry(not_found_at, "trade not found", detail, gateway));
    }

    Ok(entries)
}

/// Returns an entry for the start and the end of each refund, and of each wait for an operator.
async fn refund_entries(connection: &mut PgConnection, id: &OrderId) -> Result<Vec<TimelineEntry>, sqlx::Error> {
    // `succeeded_at` is by the gateway's clock and in whole seconds, so it may precede the request of the refund.
    let rows = sqlx::query(
        "select refund_no, created_at, kind = 'refund' as is_refund,
                case when kind = 'refund' and gateway <> 'none' then gateway else 'overdue' end as gateway,
                case when kind = 'unmatched' then coalesce(cause, reason) else reason end as reason,
                case when succeeded_at is not null then updated_at end as ended_at,
                case when resolution is not null then coalesce(problem, resolution) end as resolution
         from refunds where order_id = $1 order by created_at",
    )
    .bind(id.as_str())
    .fetch_all(connection)
    .await?;

    let mut entries = Vec::new();
    for row in rows {
        let refund_no: String = row.try_get("refund_no")?;
        let gateway = row.try_get("gateway")?;
        let reason: &str = row.try_get("reason")?;
        let resolution: Option<&str> = row.try_get("resolution")?;

        let what = if row.try_get("is_refund")? {
            "refund recorded"
        } else {
            "entry opened"
        };
        let detail = format!("{refund_no}: {reason}");
        entries.push(entry(row.try_get("created_at")?, what, detail, gateway));

        if let Some(ended_at) = row.try_get("ended_at")? {
            entries.push(match resolution {
                Some(resolution) => entry(
                    ended_at,
                    "entry resolved",
                    format!("{refund_no}: {resolution}"),
                    "overdue",
                ),
                None => entry(ended_at, "refund succeeded", refund_no, gateway),
            });
        }
    }

    Ok(entries)
}

async fn timer_entries(connection: &mut PgConnection, id: &OrderId) -> Result<Vec<TimelineEntry>, sqlx::Error> {
    let filter = TimerFilter {
        subject: Some(id.to_string()),
        ..TimerFilter::default()
    };
    let timers = outbox::timers(connection, &filter, TIMERS_MAX).await?;

    Ok(timers.into_iter().map(timer_entry).collect())
}

fn log_entry(row: LogRow) -> TimelineEntry {
    let what = match (row.from_status.as_deref(), row.to_status.as_str()) {
        (None, _) => "created",
        (Some("pending"), "pending") => "deadline moved",
        (Some(_), status) => status,
    };
    let operator = row
        .operator
        .map(|name| [row.operator_type.unwrap_or_default(), name].join(" "));

    TimelineEntry {
        at: row.at,
        what: what.to_owned(),
        detail: row.reason,
        actor: row.actor,
        operator,
    }
}

fn timer_entry(timer: Timer) -> TimelineEntry {
    let due = Deadline::at(timer.due_at);
    let kind = timer.id.kind();
    let revision = timer.revision;
    let detail = match timer.state {
        TimerState::Armed => format!("{kind}, due at {due} (revision {revision})"),
        TimerState::Fired | TimerState::Cancelled => format!("{kind}, was due at {due} (revision {revision})"),
    };

    let at = timer.fired_at.unwrap_or(timer.changed_at);
    entry(at, &format!("timer {}", timer.state), detail, "timers")
}

fn entry(at: OffsetDateTime, what: &str, detail: String, actor: &str) -> TimelineEntry {
    TimelineEntry {
        at,
        what: what.to_owned(),
        detail,
        actor: actor.to_owned(),
        operator: None,
    }
}
