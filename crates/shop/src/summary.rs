//! Totals for the report of the demo. Each function counts only the orders whose IDs, or the timers whose subjects,
//! start with a given prefix.

use std::time::Duration;

use order::OrderStatus;
use sqlx::{PgConnection, Row as _};

/// Results of a set of orders.
#[derive(Debug, Clone, Copy, PartialEq, Default)]
pub struct Summary {
    /// Number of orders by status.
    pub counts: Counts,
    /// Lateness of the closes.
    pub lateness: Lateness,
    /// Number of sold units.
    pub sold: i64,
}

/// Number of orders by status.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Counts {
    /// Pending orders.
    pub pending: i64,
    /// Paid orders.
    pub paid: i64,
    /// Cancelled orders.
    pub cancelled: i64,
    /// Closed orders.
    pub closed: i64,
    /// Refunds that have arrived.
    pub refunded: i64,
}

/// Time from the deadline to the close, by the database's clock.
#[derive(Debug, Clone, Copy, PartialEq, Default)]
pub struct Lateness {
    /// Median.
    pub p50: Duration,
    /// 99th percentile.
    pub p99: Duration,
}

/// Results of a set of timers.
#[derive(Debug, Clone, Copy, PartialEq, Default)]
pub struct TimerSummary {
    /// Number of armed timers.
    pub armed: i64,
    /// Number of fired timers.
    pub fired: i64,
    /// Number of cancelled timers.
    pub cancelled: i64,
    /// Median of the lateness.
    pub p50: Duration,
    /// 99th percentile of the lateness.
    pub p99: Duration,
}

/// Returns the results of timers whose subjects start with `prefix`.
pub async fn timer_summary(connection: &mut PgConnection, prefix: &str) -> Result<TimerSummary, sqlx::Error> {
    let row = sqlx::query(
        "select count(*) filter (where state = 'armed') as armed,
                count(*) filter (where state = 'fired') as fired,
                count(*) filter (where state = 'cancelled') as cancelled,
                coalesce(percentile_cont(0.5) within group (order by late_s), 0) as p50,
                coalesce(percentile_cont(0.99) within group (order by late_s), 0) as p99
         from (select state, extract(epoch from fired_at - due_at)::float8 as late_s
               from timers where starts_with(subject, $1)) matching",
    )
    .bind(prefix)
    .fetch_one(connection)
    .await?;

    Ok(TimerSummary {
        armed: row.try_get("armed")?,
        fired: row.try_get("fired")?,
        cancelled: row.try_get("cancelled")?,
        p50: seconds(row.try_get("p50")?),
        p99: seconds(row.try_get("p99")?),
    })
}

/// Returns the number of orders by status whose IDs start with `prefix`.
pub async fn counts(connection: &mut PgConnection, prefix: &str) -> Result<Counts, sqlx::Error> {
    let rows: Vec<(String, i64)> =
        sqlx::query_as("select status::text, count(*) from orders where starts_with(id, $1) group by status")
            .bind(prefix)
            .fetch_all(&mut *connection)
            .await?;

    let refunded = sqlx::query_scalar(
        "select count(*) from refunds where starts_with(order_id, $1) and state = 'succeeded' and resolution is null",
    )
    .bind(prefix)
    .fetch_one(connection)
    .await?;

    let count_of = |status: OrderStatus| {
        rows.iter()
            .find(|(name, _)| name == status.as_str())
            .map_or(0, |(_, count)| *count)
    };
    Ok(Counts {
        pending: count_of(OrderStatus::Pending),
        paid: count_of(OrderStatus::Paid),
        cancelled: count_of(OrderStatus::Cancelled),
        closed: count_of(OrderStatus::Closed),
        refunded,
    })
}

/// Returns the number of orders whose IDs start with `prefix`, and that a late payment has revived.
pub async fn revived(connection: &mut PgConnection, prefix: &str) -> Result<i64, sqlx::Error> {
    sqlx::query_scalar(
        "select count(*) from order_log
         where starts_with(order_id, $1) and from_status = 'closed' and starts_with(idempotency_key, 'payment:')",
    )
    .bind(prefix)
    .fetch_one(connection)
    .await
}

/// Returns the results of orders whose IDs start with `prefix`.
pub async fn summary(connection: &mut PgConnection, prefix: &str) -> Result<Summary, sqlx::Error> {
    let (p50, p99): (f64, f64) = sqlx::query_as(
        "with closed as (
             select extract(epoch from closed_at - payment_deadline)::float8 as late_s
             from orders where status = 'closed' and starts_with(id, $1)
         )
         select coalesce(percentile_cont(0.5) within group (order by late_s), 0),
                coalesce(percentile_cont(0.99) within group (order by late_s), 0)
         from closed",
    )
    .bind(prefix)
    .fetch_one(&mut *connection)
    .await?;

    let sold = sqlx::query_scalar(
        "select coalesce(sum(i.quantity), 0)::bigint from order_items i join orders o on o.id = i.order_id
         where o.status = 'paid' and starts_with(o.id, $1)",
    )
    .bind(prefix)
    .fetch_one(&mut *connection)
    .await?;

    let lateness = Lateness {
        p50: seconds(p50),
        p99: seconds(p99),
    };

    Ok(Summary {
        counts: counts(connection, prefix).await?,
        lateness,
        sold,
    })
}

/// Converts seconds to a duration. A negative value becomes zero.
fn seconds(value: f64) -> Duration {
    Duration::try_from_secs_f64(value).unwrap_or_default()
}
