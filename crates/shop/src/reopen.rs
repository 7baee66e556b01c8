use std::collections::BTreeMap;
use std::time::Duration;

use order::{Deadline, Operator, OrderId, OrderStatus};
use outbox::arm;
use sqlx::{Connection, PgConnection};
use time::OffsetDateTime;

use crate::deadline::{stored_deadline, timeout_us};
use crate::error::{deadline_error, explain_no_match};
use crate::log::{log, suppress_log_trigger};
use crate::stock::reserve;
use crate::view_locks::lock_behind_views;
use crate::{Order, OrderError};

/// Opens a closed order again, with a deadline `payment_timeout` from now. Reserves its stock again, and writes a log
/// row and a new timeout, so that the order closes like any other.
///
/// # Errors
/// [`OrderError::NotClosed`], [`OrderError::TradeGone`] (the order has a trade at a gateway, which cannot be paid
/// again), [`OrderError::NotEnoughStock`], [`OrderError::UnknownSku`], [`OrderError::BadTimeout`],
/// [`OrderError::Unknown`] or [`OrderError::DeadlineComputed`].
pub async fn reopen(
    connection: &mut PgConnection,
    id: &OrderId,
    payment_timeout: Duration,
    reason: &str,
    operator: Option<&Operator>,
) -> Result<Order, OrderError> {
    let timeout_us = timeout_us(payment_timeout)?;

    let mut transaction = connection.begin().await?;
    suppress_log_trigger(&mut transaction).await?;
    let deadline = set_pending(&mut transaction, id, timeout_us).await?;
    check_trades(&mut transaction, id).await?;

    let quantities: Vec<(String, i64)> = sqlx::query_as(
        "select sku_id, sum(quantity)::bigint from order_items where order_id = $1 and quantity > 0 group by sku_id",
    )
    .bind(id.as_str())
    .fetch_all(&mut *transaction)
    .await?;
    let quantities: BTreeMap<&str, i64> = quantities.iter().map(|(sku, count)| (sku.as_str(), *count)).collect();
    reserve(&mut transaction, &quantities).await?;

    let reason = format!("opened again, to be paid by {deadline}: {reason}");
    log(
        &mut transaction,
        id,
        Some(OrderStatus::Closed),
        OrderStatus::Pending,
        &reason,
        operator,
    )
    .await?;
    arm(&mut transaction, id, deadline).await?;
    transaction.commit().await?;

    Ok(Order {
        id: id.clone(),
        status: OrderStatus::Pending,
        deadline,
    })
}

async fn set_pending(transaction: &mut PgConnection, id: &OrderId, timeout_us: i64) -> Result<Deadline, OrderError> {
    lock_behind_views(transaction, id).await?;

    // `orders` may be a view over a shop's table that shows an ID twice. The count in the statement ensures that
    // nothing is changed then, and `explain_no_match` reports the reason.
    let deadline: Option<OffsetDateTime> = sqlx::query_scalar(
        "update orders
         set status = 'pending', closed_at = null, payment_deadline = clock_timestamp() + $2 * interval '1 microsecond'
         where id = $1 and status = 'closed' and 1 = (select count(*) from orders where id = $1)
         returning payment_deadline",
    )
    .bind(id.as_str())
    .bind(timeout_us)
    .fetch_optional(&mut *transaction)
    .await
    .map_err(deadline_error)?;

    match deadline {
        Some(deadline) => stored_deadline(transaction, id, Deadline::at(deadline)).await,
        // `explain_no_match` is written for changes that need a pending order, so it reports any pending order as
        // `Overdue`. Here the problem is that the order is not closed.
        None => Err(match explain_no_match(transaction, id).await {
            OrderError::Overdue { id, .. } => OrderError::NotClosed {
                id,
                status: OrderStatus::Pending,
            },
            OrderError::NotPending { id, status } => OrderError::NotClosed { id, status },
            other => other,
        }),
    }
}

/// Fails if the order has a trade at a gateway: a closed trade cannot be paid again, and an open one may still be paid.
///
/// A trade that the gateway did not find (`not_found_at`) and has never reported (`seen_at`) does not count. The first
/// statement resets it, so that the customer can start it again.
async fn check_trades(transaction: &mut PgConnection, id: &OrderId) -> Result<(), OrderError> {
    sqlx::query(
        "update payments
         set state = 'open', prepay = 'none', created_at = clock_timestamp(), payable_until = null, not_found_at = null
         where order_id = $1 and state <> 'paid' and not_found_at is not null and seen_at is null",
    )
    .bind(id.as_str())
    .execute(&mut *transaction)
    .await?;

    let gateway: Option<String> = sqlx::query_scalar(
        "select gateway from payments
         where order_id = $1 and gateway <> 'none' and (prepay <> 'none' or state <> 'open') limit 1",
    )
    .bind(id.as_str())
    .fetch_optional(transaction)
    .await?;

    match gateway {
        Some(gateway) => Err(OrderError::TradeGone {
            id: id.clone(),
            gateway,
        }),
        None => Ok(()),
    }
}
