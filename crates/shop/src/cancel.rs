use order::{OrderId, OrderStatus};
use sqlx::{Connection, PgConnection};

use crate::OrderError;
use crate::error::explain_no_match;
use crate::log::log;
use crate::stock::release;
use crate::view_locks::lock_behind_views;

/// Cancels a pending order and returns its stock.
///
/// # Errors
/// [`OrderError::NotPending`] or [`OrderError::Unknown`].
pub async fn cancel(connection: &mut PgConnection, id: &OrderId) -> Result<(), OrderError> {
    let mut transaction = connection.begin().await?;
    cancel_in(&mut transaction, id).await?;
    Ok(transaction.commit().await?)
}

/// Cancels an order in the caller's transaction.
pub async fn cancel_in(transaction: &mut PgConnection, id: &OrderId) -> Result<(), OrderError> {
    lock_behind_views(transaction, id).await?;

    // `orders` may be a view over a shop's table that shows an ID twice. The count in the statement ensures that
    // nothing is changed then, and `explain_no_match` reports the reason.
    let cancelled = sqlx::query(
        "update orders set status = 'cancelled'
         where id = $1 and status = 'pending' and 1 = (select count(*) from orders where id = $1)",
    )
    .bind(id.as_str())
    .execute(&mut *transaction)
    .await?;
    if cancelled.rows_affected() == 0 {
        return Err(explain_no_match(transaction, id).await);
    }

    release(transaction, id, OrderStatus::Cancelled).await?;
    log(
        transaction,
        id,
        Some(OrderStatus::Pending),
        OrderStatus::Cancelled,
        "cancelled",
        None,
    )
    .await?;

    Ok(())
}
