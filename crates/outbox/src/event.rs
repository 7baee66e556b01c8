//! The event `order.paid`, for payments that the order service records without Overdue's worker.

use order::{EventKind, OrderId};
use sqlx::PgConnection;
use time::OffsetDateTime;
use trace::TraceParent;
use tracing::Span;

/// Payment of an order that the order service itself has recorded.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OrderPaid<'a> {
    /// ID of the order.
    pub order: &'a OrderId,
    /// Time of the payment.
    pub paid_at: OffsetDateTime,
    /// ID of the payment at its gateway, if it was made at one.
    pub transaction_id: Option<&'a str>,
    /// Amount in the smallest unit of the currency, such as cents or fen.
    pub amount_minor: i64,
    /// ISO 4217 code of the currency: three capital letters.
    pub currency: &'a str,
    /// Operator or service that recorded the payment, such as `order-service`.
    pub actor: &'a str,
}

/// Publishes the event `order.paid`. Call it with the connection of the transaction that marks the order as paid: the
/// event is sent if and only if that commits.
///
/// # Errors
/// Database errors. The transaction must be rolled back after one.
pub async fn announce_paid(transaction: &mut PgConnection, paid: &OrderPaid<'_>) -> Result<(), sqlx::Error> {
    announce(transaction, paid, None).await
}

/// As [`announce_paid`], for a payment at this gateway.
///
/// # Errors
/// Database errors. The transaction must be rolled back after one.
pub async fn announce_gateway_payment(
    transaction: &mut PgConnection,
    paid: &OrderPaid<'_>,
    gateway: &str,
) -> Result<(), sqlx::Error> {
    announce(transaction, paid, Some(gateway)).await
}

async fn announce(
    transaction: &mut PgConnection,
    paid: &OrderPaid<'_>,
    gateway: Option<&str>,
) -> Result<(), sqlx::Error> {
    let traceparent = trace::onward(&Span::current(), &[]);

    // `overdue_event` (`migrations/functions/events.sql`) builds the row. Its third argument is the ID of the event,
    // `payment:ORDER:TRANSACTION`. A replaced merchant account is named `gateway@account`, and the event gets only the
    // gateway.
    sqlx::query(
        "insert into outbox (order_id, due_at, traceparent, event, event_id, data)
         select e.* from overdue_event($1, $2, concat_ws(':', 'payment', $2::text, $3::text), $4, $5, $6, $7,
             fact_at => $4, transaction_id => $3, gateway => split_part($9, '@', 1), actor => $8) e",
    )
    .bind(EventKind::OrderPaid.as_str())
    .bind(paid.order.as_str())
    .bind(paid.transaction_id)
    .bind(paid.paid_at)
    .bind(traceparent.as_ref().map(TraceParent::as_str))
    .bind(paid.amount_minor)
    .bind(paid.currency)
    .bind(paid.actor)
    .bind(gateway)
    .execute(transaction)
    .await?;

    Ok(())
}
