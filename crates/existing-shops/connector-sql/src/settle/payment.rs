//! Records a payment that the shop has missed in its tables, with the statements under `[payment]` in the shop file.

use connector::ErrorKind;
use order::OrderId;
use shop_file::{Catalog, ORDER_ID, Plan, Query, Row, Settlement, Value};
use shop_types::{MissedPayment, Recording};
use time::OffsetDateTime;

use super::job::Job;
use super::locked_rows::LockedRows;
use super::locking::Locking;
use super::runner::run;
use super::transaction::{BUSY_PAUSE, BUSY_RETRIES};
use crate::database::Database;
use crate::driver::{Connection, Fetch as _, SqlError};
use crate::orders::{Columns, OrderRow, Schema, excluded, lock_orders, read};
use crate::recording_signal::announce_recording;

/// Records a payment for those orders of its trade that still wait. The transaction is restarted after a deadlock,
/// because the shop's callback may lock the same rows in another order.
pub(crate) async fn record_payment(database: &Database, payment: &MissedPayment) -> Result<Recording, SqlError> {
    let Some(settlement) = database.file.payment.statements() else {
        let text = format!("{} has no SQL under [payment]", database.file.name);
        return Err(SqlError::misconfigured(text));
    };

    let ids = orders_of_trade(database, payment).await?;
    let mut retries = 0;

    loop {
        let attempt = database.pool.call(async |connection| {
            let schema = database.schema(connection).await?;

            connection.begin().await?;
            let recording = pay_waiting(connection, schema, settlement, payment, ids.clone()).await?;
            connection.commit().await?;
            Ok(recording)
        });

        match attempt.await {
            Err(error) if error.kind == ErrorKind::Busy && retries < BUSY_RETRIES => {
                retries += 1;
                tokio::time::sleep(BUSY_PAUSE * retries).await;
            }
            result => return result,
        }
    }
}

/// Returns the paid order and the others of its trade. This needs a transaction of its own: with REPEATABLE READ, a
/// read before the lock would hide the changes that the shop commits in between.
async fn orders_of_trade(database: &Database, payment: &MissedPayment) -> Result<Vec<OrderId>, SqlError> {
    let paid = std::slice::from_ref(&payment.id);
    let snapshot = database
        .read_at_primary(async |connection, schema| read(connection, schema, paid).await)
        .await?;

    let gateway = payment.trade.gateway_without_account();
    let trade_no = &payment.trade.trade_no;

    let mut ids: Vec<OrderId> = snapshot
        .trades
        .into_iter()
        .filter(|(_, trade)| trade.gateway == gateway && trade.trade_no == *trade_no)
        .map(|(id, _)| id)
        .collect();

    ids.push(payment.id.clone());
    ids.sort_unstable();
    ids.dedup();
    Ok(ids)
}

/// Locks the orders, and runs the statements for those that still wait, unless `only` excludes one of them.
async fn pay_waiting(
    connection: &mut Connection,
    schema: Schema<'_>,
    settlement: &Settlement,
    payment: &MissedPayment,
    mut ids: Vec<OrderId>,
) -> Result<Recording, SqlError> {
    let keys: Vec<Value> = ids.iter().filter_map(|id| schema.columns.id(id)).collect();
    lock_orders(connection, schema.file, &keys).await?;

    let locked = read(connection, schema, &ids).await?;
    ids.retain(|id| locked.valid_row(id).is_some_and(OrderRow::is_waiting));
    if !excluded(connection, schema, &ids).await?.is_empty() {
        return Ok(Recording::Excluded);
    }
    if !ids.is_empty() {
        announce_recording(connection).await?;
    }

    let values = payment_parameters(payment, connection, schema.columns).await?;
    let job = Job {
        schema,
        settlement,
        plan: &Plan::sequential(settlement),
        catalog: &Catalog::new(),
        payment: Some(&values),
        locking: &Locking::always_wait(),
        locked_rows: &LockedRows::default(),
    };

    run(connection, job, std::slice::from_ref(&ids), None).await?;
    Ok(Recording::Paid(ids))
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

    Ok(Row(values.map(|(name, value)| (name.into(), value)).to_vec()))
}

/// Returns a time as a parameter in the session's zone.
pub(crate) async fn local_time(time: OffsetDateTime, connection: &mut Connection) -> Result<Value, SqlError> {
    let mut query = Query::new("select ");
    connection.dialect().add_local_time(time, &mut query);
    Ok(query.row(connection).await?.at(0).clone())
}
