use order::{LatePayments, OrderId, ReminderTimes};
use sqlx::PgConnection;

/// Settings of one order. `None` means the setting of the deployment.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct OrderOptions {
    /// Times before the deadline at which reminders are sent. An empty list means that the order gets no reminder.
    pub remind_before: Option<ReminderTimes>,
    /// Treatment of a payment that arrives after the close.
    pub late_payments: Option<LatePayments>,
}

/// Replaces the settings of an order. Call it in the transaction that creates the order.
pub async fn set_options(
    connection: &mut PgConnection,
    id: &OrderId,
    options: &OrderOptions,
) -> Result<(), sqlx::Error> {
    // `$2` has seconds. PostgreSQL casts a number to an interval only by way of text.
    sqlx::query(
        "insert into order_options (order_id, remind_before, late_payments)
         values ($1, $2::int[]::text[]::interval[], $3)
         on conflict (order_id) do update
         set remind_before = excluded.remind_before, late_payments = excluded.late_payments",
    )
    .bind(id.as_str())
    .bind(options.remind_before.as_ref().map(ReminderTimes::seconds))
    .bind(options.late_payments.map(LatePayments::as_str))
    .execute(connection)
    .await?;

    Ok(())
}
