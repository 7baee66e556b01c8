use order::{Deadline, OrderId};
use sqlx::PgConnection;
use trace::TraceParent;
use tracing::Span;

/// Arms the payment timeout of an order, so that Overdue closes the order if it is still unpaid at `deadline`.
///
/// Call it with the connection of the transaction that creates the order or makes its deadline earlier: the timeout
/// then exists if and only if that transaction commits. The message is sent after the commit, so the worker always
/// finds the order. The order may live in any table, because only its ID and deadline are stored.
///
/// # Errors
/// Database errors. The transaction must be rolled back after one.
pub async fn arm(transaction: &mut PgConnection, order: &OrderId, deadline: Deadline) -> Result<(), sqlx::Error> {
    let traceparent = trace::onward(&Span::current(), &[]);

    sqlx::query("insert into outbox (order_id, due_at, traceparent) values ($1, $2, $3)")
        .bind(order.as_str())
        .bind(deadline.instant())
        .bind(traceparent.as_ref().map(TraceParent::as_str))
        .execute(transaction)
        .await?;

    Ok(())
}
