use order::{Deadline, OrderId, TimerState};
use outbox::{Timer, TimerFilter};
use sqlx::PgConnection;
use time::OffsetDateTime;

use crate::log::LogTuple;
use crate::show::show;
use crate::{LogRow, OrderError, TimelineEntry};

/// Maximum number of timers in a timeline.
const TIMERS_MAX: usize = 100;

/// Number, gateway, reason, start, end and resolution of a row of `refunds`.
type RefundRow = (
    String,
    String,
    String,
    OffsetDateTime,
    Option<OffsetDateTime>,
    Option<String>,
);

/// Returns the history of an order, the oldest event first: its log, trades that a gateway did not find, refunds, and
/// the timers with its ID as the subject. Returns [`OrderError::Unknown`] if there is neither an event nor such an
/// order.
pub async fn timeline(connection: &mut PgConnection, id: &OrderId) -> Result<Vec<TimelineEntry>, OrderError> {
    let log: Vec<LogTuple> = sqlx::query_as(
        "select at, from_status::text, to_status::text, reason, actor, operator_type, operator
         from order_log where order_id = $1 order by id",
    )
    .bind(id.as_str())
    .fetch_all(&mut *connection)
    .await?;
    let mut entries: Vec<TimelineEntry> = log.into_iter().map(LogRow::from).map(of_log).collect();
    let missing_trades: Vec<(OffsetDateTime, String, String)> = sqlx::query_as(
        "select not_found_at, gateway, trade_no from payments where order_id = $1 and not_found_at is not null",
    )
    .bind(id.as_str())
    .fetch_all(&mut *connection)
    .await?;
    for (at, gateway, trade_no) in missing_trades {
        let detail = format!("the gateway did not find the trade {trade_no}");
        entries.push(of_gateway(at, "trade not found", detail, &gateway));
    }
    let refunds: Vec<RefundRow> = sqlx::query_as(
        // `succeeded_at` is by the gateway's clock and in whole seconds, so it may precede the request of the refund.
        "select refund_no, gateway, reason, created_at, case when succeeded_at is not null then updated_at end,
                case when resolution is not null then coalesce(problem, resolution) end
         from refunds where order_id = $1 order by created_at",
    )
    .bind(id.as_str())
    .fetch_all(&mut *connection)
    .await?;
    for (refund_no, gateway, reason, created_at, succeeded_at, resolution) in refunds {
        entries.push(of_gateway(
            created_at,
            "refund recorded",
            format!("{refund_no}: {reason}"),
            &gateway,
        ));
        entries.extend(succeeded_at.map(|at| match resolution {
            Some(how) => of_gateway(at, "entry resolved", format!("{refund_no}: {how}"), "overdue"),
            None => of_gateway(at, "refund succeeded", refund_no, &gateway),
        }));
    }
    let filter = TimerFilter {
        subject: Some(id.to_string()),
        ..TimerFilter::default()
    };
    entries.extend(
        outbox::timers(connection, &filter, TIMERS_MAX)
            .await?
            .into_iter()
            .map(of_timer),
    );
    if entries.is_empty() {
        // An order that the shop's own code created may have no log. `show` is called only for its error, which
        // distinguishes an unknown order from one without history.
        show(connection, id).await?;
    }
    // The sort is stable, so events with the same time stay in the order of the log.
    entries.sort_by_key(|entry| entry.at);
    Ok(entries)
}

fn of_log(row: LogRow) -> TimelineEntry {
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

fn of_timer(timer: Timer) -> TimelineEntry {
    let due = Deadline::at(timer.due_at);
    let (kind, revision) = (timer.id.kind(), timer.revision);
    let detail = match timer.state {
        TimerState::Armed => format!("{kind}, due at {due} (revision {revision})"),
        TimerState::Fired | TimerState::Cancelled => format!("{kind}, was due at {due} (revision {revision})"),
    };
    let (what, actor) = (format!("timer {}", timer.state), "timers".to_owned());
    TimelineEntry {
        at: timer.fired_at.unwrap_or(timer.changed_at),
        what,
        detail,
        actor,
        operator: None,
    }
}

fn of_gateway(at: OffsetDateTime, what: &str, detail: String, gateway: &str) -> TimelineEntry {
    TimelineEntry {
        at,
        what: what.to_owned(),
        detail,
        actor: gateway.to_owned(),
        operator: None,
    }
}
