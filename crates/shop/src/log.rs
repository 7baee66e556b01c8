//! The table `order_log`, in which every change of an order's status or deadline is recorded with its reason.

use order::{Operator, OrderId, OrderStatus};
use sqlx::PgConnection;
use time::OffsetDateTime;

use crate::LogRow;

/// Name of this service as the actor of changes.
pub(crate) const ACTOR: &str = "order-service";

/// Writes a log row.
pub(crate) async fn log(
    transaction: &mut PgConnection,
    id: &OrderId,
    from: Option<OrderStatus>,
    to: OrderStatus,
    reason: &str,
    operator: Option<&Operator>,
) -> Result<(), sqlx::Error> {
    log_with_key(transaction, id, from, to, reason, operator, None).await
}

/// Writes a log row whose idempotency key names the type of the change.
pub(crate) async fn log_with_key(
    transaction: &mut PgConnection,
    id: &OrderId,
    from: Option<OrderStatus>,
    to: OrderStatus,
    reason: &str,
    operator: Option<&Operator>,
    key: Option<&str>,
) -> Result<(), sqlx::Error> {
    sqlx::query(
        "insert into order_log
             (order_id, from_status, to_status, reason, actor, operator_type, operator, idempotency_key)
         values ($1, $2, $3, $4, $5, $6, $7, $8)",
    )
    .bind(id.as_str())
    .bind(from.map(OrderStatus::as_str))
    .bind(to.as_str())
    .bind(reason)
    .bind(ACTOR)
    .bind(operator.map(|operator| &operator.kind))
    .bind(operator.map(|operator| &operator.name))
    .bind(key)
    .execute(transaction)
    .await?;

    Ok(())
}

/// Disables the log row and the timeout that the trigger `order_moved` writes for manual changes of `orders`, until the
/// transaction ends. Call it if the caller logs the change itself.
pub(crate) async fn suppress_log_trigger(transaction: &mut PgConnection) -> Result<(), sqlx::Error> {
    sqlx::query("select set_config('overdue.writes_log', 'on', true)")
        .execute(transaction)
        .await
        .map(drop)
}

/// Row of `order_log`. It is a tuple, because `show` reads it as an anonymous record, which has no column names.
pub(crate) type LogTuple = (
    OffsetDateTime, // at
    Option<String>, // from_status
    String,         // to_status
    String,         // reason
    String,         // actor
    Option<String>, // operator_type
    Option<String>, // operator
);

impl From<LogTuple> for LogRow {
    fn from((at, from_status, to_status, reason, actor, operator_type, operator): LogTuple) -> Self {
        Self {
            at,
            from_status,
            to_status,
            reason,
            actor,
            operator_type,
            operator,
        }
    }
}
