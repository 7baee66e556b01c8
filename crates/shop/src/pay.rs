use order::{OrderId, OrderStatus};
use outbox::{OrderPaid, announce_paid};
use sqlx::{Connection, PgConnection};
use time::OffsetDateTime;

use crate::OrderError;
use crate::error::explain_no_match;
use crate::log::{ACTOR, log};
use crate::stock::release;
use crate::view_locks::lock_behind_views;

/// Marks a pending order as paid, and its stock as sold.
///
/// # Errors
/// [`OrderError::NotPending`], [`OrderError::Overdue`] (after the deadline, only an order with an amount of zero can be
/// paid) or [`OrderError::Unknown`].
pub async fn pay(connection: &mut PgConnection, id: &OrderId, transaction_id: Option<&str>) -> Result<(), OrderError> {
    let mut transaction = connection.begin().await?;
    pay_in(&mut transaction, id, transaction_id).await?;
    Ok(transaction.commit().await?)
}

/// Marks an order as paid in the caller's transaction.
pub async fn pay_in(
    transaction: &mut PgConnection,
    id: &OrderId,
    transaction_id: Option<&str>,
) -> Result<(), OrderError> {
    lock_behind_views(transaction, id).await?;

    // `orders` may be a view over a shop's table that shows an ID twice. The count in the statement ensures that
    // nothing is changed then, and `explain_no_match` reports the reason.
    let paid: Option<(OffsetDateTime, i64, String)> = sqlx::query_as(
        "update orders set status = 'paid', paid_at = clock_timestamp(), transaction_id = $2
         where id = $1 and status = 'pending'
           and (payment_deadline > clock_timestamp() or amount_minor <= 0 or overdue_is_payable(id, payment_deadline))
           and 1 = (select count(*) from orders where id = $1)
         returning paid_at, amount_minor::bigint, currency::text",
    )
    .bind(id.as_str())
    .bind(transaction_id)
    .fetch_optional(&mut *transaction)
    .await?;
    let Some((paid_at, amount_minor, currency)) = paid else {
        return Err(explain_no_match(transaction, id).await);
    };

    release(transaction, id, OrderStatus::Paid).await?;
    log(
        transaction,
        id,
        Some(OrderStatus::Pending),
        OrderStatus::Paid,
        "paid",
        None,
    )
    .await?;

    let event = OrderPaid {
        order: id,
        paid_at,
        transaction_id,
        amount_minor,
        currency: &currency,
        actor: ACTOR,
    };
    announce_paid(transaction, &event).await?;

    Ok(())
}
