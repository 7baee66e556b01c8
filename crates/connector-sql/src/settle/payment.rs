//! Records a payment that the shop has missed in its tables, with the statements under `[payment]` in the shop file.

use connector::MissedPayment;
use order::OrderId;
use shop_file::{Catalog, ORDER_ID, PaymentRecord, Plan, Query, Row, Value};
use time::OffsetDateTime;

use super::job::Job;
use super::locked_rows::LockedRows;
use super::locking::Locking;
use super::runner::run;
use crate::database::Database;
use crate::driver::{Connection, Fetch as _, SqlError};
use crate::orders::{Columns, OrderRow, Schema, lock_orders, read};

/// Records a payment for those orders of its trade that still wait, and returns them.
pub(crate) async fn record_payment(database: &Database, payment: &MissedPayment) -> Result<Vec<OrderId>, SqlError> {
    let PaymentRecord::Statements(settlement) = &database.file.payment else {
        return Ok(Vec::new());
    };

    let plan = Plan::sequential(settlement);

    database
        .pool
        .call(async |connection| {
            let schema = database.schema(connection).await?;
            connection.begin().await?;

            let ids = lock_trade(payment, connection, schema).await?;
            let values = payment_parameters(payment, connection, schema.columns).await?;
            let job = Job {
                schema,
                settlement,
                plan: &plan,
                catalog: &Catalog::new(),
                payment: Some(&values),
                locking: &Locking::always_wait(),
                locked_rows: &LockedRows::default(),
            };

            run(connection, job, std::slice::from_ref(&ids), None).await?;

            connection.commit().await?;
            Ok(ids)
        })
        .await
}

/// Locks the paid order and the others of its trade, and returns those that still wait once they are locked.
async fn lock_trade(
    payment: &MissedPayment,
    connection: &mut Connection,
    schema: Schema<'_>,
) -> Result<Vec<OrderId>, SqlError> {
    let snapshot = read(connection, schema, std::slice::from_ref(&payment.id)).await?;
    let mut ids: Vec<OrderId> = snapshot
        .trades
        .into_iter()
        .filter(|(_, trade)| *trade == payment.trade)
        .map(|(id, _)| id)
        .collect();

    ids.push(payment.id.clone());
    ids.sort_unstable();
    ids.dedup();

    let values: Vec<Value> = ids.iter().filter_map(|id| schema.columns.id(id)).collect();
    lock_orders(connection, schema.file, &values).await?;

    let locked = read(connection, schema, &ids).await?;
    ids.retain(|id| locked.valid_row(id).is_some_and(OrderRow::is_waiting));
    Ok(ids)
}

/// Returns the values of the parameters. Times are in the session's time zone.
pub(crate) async fn payment_parameters(
    payment: &MissedPayment,
    connection: &mut Connection,
    columns: Columns,
) -> Result<Row, SqlError> {
    let local = local_time(payment.paid_at.unwrap_or_else(OffsetDateTime::now_utc), connection).await?;

    let text = |text: &str| Value::Text(text.to_owned());
    let values = [
        (ORDER_ID, columns.id(&payment.id).unwrap_or(Value::Null)),
        ("gateway", text(&payment.trade.gateway)),
        ("trade_no", text(&payment.trade.trade_no)),
        ("transaction_id", text(&payment.transaction_id)),
        ("paid_at", local),
        ("amount_minor", Value::Int(payment.amount_minor)),
    ];

    Ok(Row(values.map(|(name, value)| (name.to_owned(), value)).to_vec()))
}

/// Returns a time as a parameter in the session's zone.
pub(crate) async fn local_time(time: OffsetDateTime, connection: &mut Connection) -> Result<Value, SqlError> {
    let mut query = Query::new("select ");
    connection.dialect().add_local_time(time, &mut query);
    Ok(query.row(connection).await?.at(0).clone())
}
