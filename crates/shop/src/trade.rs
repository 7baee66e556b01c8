//! Records of trades in the table `payments`, with which the worker compares a gateway's responses. Prepay is the
//! shop's call that creates a trade at the gateway. An order may have several trades, because a customer may start
//! again at the same gateway or at another.
//!
//! The column `prepay` follows that call: `expect_payment` writes `none` when the order is created, `begin_prepay`
//! writes `attempted` before the call, and `prepay_created` writes `created` after it.

use order::OrderId;
use sqlx::{Connection as _, PgConnection};

use crate::OrderError;
use crate::error::{explain_no_match, has_code};

/// Records that an order is to be paid at a gateway, which is then queried before the order closes. Call it in the
/// transaction that creates the order. The trade number at the gateway is the order's ID.
///
/// # Errors
/// [`OrderError::NothingToPay`], [`OrderError::BadTradeNo`], [`OrderError::BadCurrency`], [`OrderError::NotPending`] or
/// [`OrderError::Database`]. The transaction cannot continue after an error.
pub async fn expect_payment(transaction: &mut PgConnection, order: &OrderId, gateway: &str) -> Result<(), OrderError> {
    sqlx::query("insert into payments (order_id, gateway, prepay) values ($1, $2, 'none')")
        .bind(order.as_str())
        .bind(gateway)
        .execute(&mut *transaction)
        .await
        .map_err(payment_error)?;

    Ok(())
}

/// Records that a trade may exist. Call it before the call that creates the trade at the gateway, for the first trade
/// of an order and for each further one. Fails if the order is not pending or is past its deadline, because no payment
/// may start then. `trade_no` is the trade's number at the gateway; `None` means the order's ID.
///
/// # Errors
/// [`OrderError::NotPending`], [`OrderError::Overdue`], [`OrderError::Unknown`], [`OrderError::NothingToPay`],
/// [`OrderError::BadTradeNo`], [`OrderError::BadCurrency`] or [`OrderError::Database`]. Do not call the gateway after
/// an error.
pub async fn begin_prepay(
    connection: &mut PgConnection,
    order: &OrderId,
    gateway: &str,
    trade_no: Option<&str>,
) -> Result<(), OrderError> {
    let query = sqlx::query("select overdue_begin_payment($1, $2, $3)")
        .bind(order.as_str())
        .bind(gateway)
        .bind(trade_no);

    // Without a savepoint, an error would abort the caller's transaction, and its reason could not be read.
    let result = if connection.is_in_transaction() {
        let mut savepoint = connection.begin().await?;
        let result = query.execute(&mut *savepoint).await;
        if result.is_ok() {
            savepoint.commit().await?;
        }
        result
    } else {
        query.execute(&mut *connection).await
    };

    match result {
        Ok(_) => Ok(()),
        Err(error) if has_code(&error, ENDED) => Err(explain_no_match(connection, order).await),
        Err(error) => Err(payment_error(error)),
    }
}

/// Records that the gateway has created the trade. If a later query does not find the trade, an operator must decide.
pub async fn prepay_created(
    connection: &mut PgConnection,
    order: &OrderId,
    gateway: &str,
    trade_no: Option<&str>,
) -> Result<(), sqlx::Error> {
    sqlx::query(
        "update payments set prepay = 'created'
         where order_id = overdue_order_id($1) and gateway = $2
           and trade_no in (coalesce($3, $1), coalesce($3, order_id))",
    )
    .bind(order.as_str())
    .bind(gateway)
    .bind(trade_no)
    .execute(connection)
    .await?;
    Ok(())
}

/// Ends all trades and refunds of some orders without calling their gateways, for test systems whose simulated gateway
/// was removed. `orders` is a regular expression for order IDs.
pub async fn write_off_trades(connection: &mut PgConnection, orders: &str) -> Result<(), sqlx::Error> {
    sqlx::query("update payments set state = 'closed' where state = 'open' and order_id ~ $1")
        .bind(orders)
        .execute(&mut *connection)
        .await?;

    sqlx::query(
        "with open as materialized (
             select refund_no from refunds where state <> 'succeeded' and order_id ~ $1 for update
         )
         select overdue_end_entry(refund_no, 'resolved', 'written off') from open",
    )
    .bind(orders)
    .execute(connection)
    .await?;

    Ok(())
}

/// SQLSTATE codes with which the database rejects a payment. The functions in `migrations/functions` raise them.
const ENDED: &str = "OV001";
const NOTHING_TO_PAY: &str = "OV002";
const BAD_TRADE_NO: &str = "OV003";
const BAD_CURRENCY: &str = "OV005";

/// Converts the error of a statement that records a payment.
fn payment_error(error: sqlx::Error) -> OrderError {
    match error.as_database_error() {
        Some(_) if has_code(&error, NOTHING_TO_PAY) => OrderError::NothingToPay,
        Some(raised) if has_code(&error, BAD_TRADE_NO) => OrderError::BadTradeNo(raised.message().to_owned()),
        Some(raised) if has_code(&error, BAD_CURRENCY) => OrderError::BadCurrency(raised.message().to_owned()),
        _ => OrderError::Database(error),
    }
}
