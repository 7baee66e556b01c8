//! Changes of the deadline of pending orders.

use std::time::Duration;

use order::{Deadline, Operator, OrderId, OrderStatus};
use outbox::arm;
use sqlx::{Connection as _, PgConnection};
use time::OffsetDateTime;

use crate::OrderError;
use crate::error::{deadline_error, explain_no_match};
use crate::log::{log_with_key, suppress_log_trigger};

/// Longest time that a customer may have to pay: ten years.
const PAYMENT_TIMEOUT_MAX: Duration = Duration::from_hours(24 * 3653);

/// Coarsest precision with which a shop's table may store a deadline, that of `timestamp(0)`.
const PRECISION: Duration = Duration::from_secs(1);

/// Moves the deadline to a later time, in the caller's transaction, and returns the new deadline. The message that
/// arrives at the old deadline is forwarded to the new one.
///
/// # Errors
/// [`OrderError::NotLater`], [`OrderError::BadTimeout`] (more than ten years), [`OrderError::NotPending`],
/// [`OrderError::Overdue`] (the order is about to be closed), [`OrderError::Unknown`] or
/// [`OrderError::DeadlineComputed`].
pub async fn extend_in(
    transaction: &mut PgConnection,
    id: &OrderId,
    to: Deadline,
    reason: &str,
    operator: Option<&Operator>,
) -> Result<Deadline, OrderError> {
    let (deadline, now) = lock_pending(transaction, id).await?;
    if deadline.is_past(now) && !is_payable(transaction, id, deadline).await? {
        return Err(OrderError::Overdue {
            id: id.clone(),
            deadline,
        });
    }
    if to <= deadline {
        return Err(OrderError::NotLater {
            id: id.clone(),
            deadline,
        });
    }
    if to.remaining(now) > PAYMENT_TIMEOUT_MAX {
        return Err(OrderError::BadTimeout);
    }

    let to = move_deadline(transaction, id, to).await?;
    if to <= deadline {
        return Err(OrderError::DeadlineComputed);
    }

    // The key keeps the end of a pause from returning the time since the old deadline.
    let key = (deadline.is_past(now) && !to.is_past(now)).then(|| format!("late-extension:{id}:{deadline}"));
    let reason = format!("extended from {deadline} to {to}: {reason}");
    let pending = OrderStatus::Pending;
    log_with_key(
        transaction,
        id,
        Some(pending),
        pending,
        &reason,
        operator,
        key.as_deref(),
    )
    .await?;

    Ok(to)
}

/// Moves the deadline to a later time, in its own transaction.
pub async fn extend(
    connection: &mut PgConnection,
    id: &OrderId,
    to: Deadline,
    reason: &str,
    operator: Option<&Operator>,
) -> Result<Deadline, OrderError> {
    let mut transaction = connection.begin().await?;
    let deadline = extend_in(&mut transaction, id, to, reason, operator).await?;
    transaction.commit().await?;

    Ok(deadline)
}

/// Makes an order due immediately, in its own transaction.
pub async fn make_due(
    connection: &mut PgConnection,
    id: &OrderId,
    reason: &str,
    operator: Option<&Operator>,
) -> Result<(), OrderError> {
    let mut transaction = connection.begin().await?;
    make_due_in(&mut transaction, id, reason, operator).await?;
    Ok(transaction.commit().await?)
}

/// Makes an order due immediately, in the caller's transaction. The order gets a new timeout and closes like any order
/// at its deadline.
///
/// # Errors
/// [`OrderError::NotPending`], [`OrderError::Unknown`] or, if the deadline has not passed yet,
/// [`OrderError::DeadlineComputed`].
pub async fn make_due_in(
    transaction: &mut PgConnection,
    id: &OrderId,
    reason: &str,
    operator: Option<&Operator>,
) -> Result<(), OrderError> {
    let (deadline, now) = lock_pending(transaction, id).await?;

    // A deadline that has passed stays as it is, and only the request is logged.
    let due = deadline.min(Deadline::at(now));
    if due != deadline {
        move_deadline(transaction, id, due).await?;
    }

    // The key keeps a late payment from reviving the order.
    let key = format!("close-request:{id}:{}", Deadline::at(now));
    let reason = format!("to be closed at once (was due {deadline}): {reason}");
    let pending = OrderStatus::Pending;
    log_with_key(transaction, id, Some(pending), pending, &reason, operator, Some(&key)).await?;

    arm(transaction, id, due).await?;
    Ok(())
}

/// Checks the time that a customer has to pay, and returns it in microseconds.
pub(crate) fn timeout_us(payment_timeout: Duration) -> Result<i64, OrderError> {
    if !(Duration::from_millis(1)..=PAYMENT_TIMEOUT_MAX).contains(&payment_timeout) {
        return Err(OrderError::BadTimeout);
    }

    i64::try_from(payment_timeout.as_micros()).map_err(|_| OrderError::BadTimeout)
}

/// Locks a pending order. Returns its deadline and the database's time.
async fn lock_pending(transaction: &mut PgConnection, id: &OrderId) -> Result<(Deadline, OffsetDateTime), OrderError> {
    // `orders` may be a view over a shop's table that shows an ID twice, and the count ensures that no row is found
    // then. The deadline is limited to the years 2000 to 9000, because such a table may have `infinity`, which
    // `OffsetDateTime` cannot hold.
    let row: Option<(OffsetDateTime, OffsetDateTime)> = sqlx::query_as(
        "select greatest(least(payment_deadline, '9000-01-01Z'), '2000-01-01Z'), clock_timestamp()
         from orders
         where id = $1 and status = 'pending' and 1 = (select count(*) from orders where id = $1) for no key update",
    )
    .bind(id.as_str())
    .fetch_optional(&mut *transaction)
    .await?;

    match row {
        Some((deadline, now)) => Ok((Deadline::at(deadline), now)),
        None => Err(explain_no_match(transaction, id).await),
    }
}

/// Returns true if a pause leaves the customer time to pay beyond this deadline.
async fn is_payable(transaction: &mut PgConnection, id: &OrderId, deadline: Deadline) -> Result<bool, sqlx::Error> {
    sqlx::query_scalar("select overdue_is_payable($1, $2)")
        .bind(id.as_str())
        .bind(deadline.instant())
        .fetch_one(transaction)
        .await
}

/// Sets the deadline, and returns it as it was stored.
async fn move_deadline(transaction: &mut PgConnection, id: &OrderId, to: Deadline) -> Result<Deadline, OrderError> {
    suppress_log_trigger(transaction).await?;

    sqlx::query("update orders set payment_deadline = $2 where id = $1")
        .bind(id.as_str())
        .bind(to.instant())
        .execute(&mut *transaction)
        .await
        .map_err(deadline_error)?;

    stored_deadline(transaction, id, to).await
}

/// Reads a deadline back, and fails unless it is the one that was `written`. A `returning` clause cannot show that,
/// because it has the row that the trigger of a view returns, whatever the trigger has stored.
pub(crate) async fn stored_deadline(
    transaction: &mut PgConnection,
    id: &OrderId,
    written: Deadline,
) -> Result<Deadline, OrderError> {
    let read = "select greatest(least(payment_deadline, '9000-01-01Z'), '2000-01-01Z') from orders where id = $1";
    let stored: Option<OffsetDateTime> = sqlx::query_scalar(read)
        .bind(id.as_str())
        .fetch_optional(transaction)
        .await?;

    match stored {
        Some(stored) if (stored - written.instant()).abs() < PRECISION => Ok(Deadline::at(stored)),
        _ => Err(OrderError::DeadlineComputed),
    }
}
