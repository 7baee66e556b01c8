use order::{Deadline, OrderId, OrderStatus, compare_clocks};
use sqlx::postgres::PgRow;
use sqlx::{PgConnection, Row as _};
use time::OffsetDateTime;

/// Failure to create or change an order. Nothing was changed then.
#[derive(Debug, thiserror::Error)]
pub enum OrderError {
    /// An order with this ID exists.
    #[error("order {0} exists already")]
    Exists(OrderId),
    /// No order has this ID.
    #[error("there is no order {0}")]
    Unknown(OrderId),
    /// No order in this database has this ID, but the shop's own database or service may have one.
    #[error(
        "order {0} has not been seen here: Overdue queries the shop when its message is due. If it was overdue \
         before the first start, see `overdue doctor`"
    )]
    Unseen(OrderId),
    /// The order has no items.
    #[error("an order needs at least one item")]
    NoItems,
    /// A quantity is below 1, or the sum of quantities does not fit into 64 bits.
    #[error("the quantity of {0} must be at least 1 and fit into 64 bits")]
    BadQuantity(String),
    /// The amount or the currency is invalid.
    #[error(
        "the amount must not be negative, or above that of the payment, and the currency must have three capital \
         letters, such as CNY"
    )]
    BadAmount,
    /// The amount is zero, but the order is to be paid at a gateway.
    #[error("an order with the amount 0 cannot be paid at a gateway: create it without one")]
    NothingToPay,
    /// The gateway does not accept the trade number.
    #[error("{0}")]
    BadTradeNo(String),
    /// The payment timeout is zero or too long.
    #[error("the payment timeout must be between a millisecond and ten years")]
    BadTimeout,
    /// The new deadline is not later than the current one.
    #[error("order {id} already has the deadline {deadline}: extend it to a later time")]
    NotLater {
        /// ID of the order.
        id: OrderId,
        /// Current deadline.
        deadline: Deadline,
    },
    /// `orders` is a view that computes the deadline from other columns, or whose trigger has not stored it.
    #[error(
        "the view orders computes payment_deadline or does not store it, so it cannot be set here: create the order \
         or change it in the shop's own table, as docs/reference/own-tables.md describes"
    )]
    DeadlineComputed,
    /// The inventory does not have the SKU.
    #[error("there is no SKU {0}: add its stock first")]
    UnknownSku(String),
    /// The available stock is less than the order needs.
    #[error("not enough stock of {sku}: {wanted} wanted, {available} available")]
    NotEnoughStock {
        /// SKU without enough stock.
        sku: String,
        /// Ordered quantity.
        wanted: i64,
        /// Available quantity.
        available: i64,
    },
    /// The order has ended: it is paid, cancelled or closed.
    #[error("order {id} is {status} already")]
    NotPending {
        /// ID of the order.
        id: OrderId,
        /// Status of the order.
        status: OrderStatus,
    },
    /// The order has a status that only the shop uses, such as `shipped`.
    #[error("order {id} is {status:?}, and not pending")]
    OtherStatus {
        /// ID of the order.
        id: OrderId,
        /// Status of the order.
        status: String,
    },
    /// A view over a shop's own tables shows several rows for one key.
    #[error(
        "{relation} has more than one row for {key}, so nothing was changed; docs/reference/own-tables.md explains how \
         to write the view"
    )]
    DuplicateRows {
        /// Name of the view: `orders` or `inventory`.
        relation: &'static str,
        /// Order ID or SKU.
        key: String,
    },
    /// The order is not closed, so it cannot be opened again.
    #[error("order {id} is {status}; only an order that was closed can be opened again")]
    NotClosed {
        /// ID of the order.
        id: OrderId,
        /// Status of the order.
        status: OrderStatus,
    },
    /// The order has a trade at a gateway, which cannot be paid again.
    #[error("the trade of order {id} at {gateway} can no longer be paid: create a new order")]
    TradeGone {
        /// ID of the order.
        id: OrderId,
        /// Name of the gateway.
        gateway: String,
    },
    /// The order is pending past its deadline.
    #[error("the deadline of order {id} was {deadline}: it will close unless it has a payment")]
    Overdue {
        /// ID of the order.
        id: OrderId,
        /// Deadline of the order.
        deadline: Deadline,
    },
    /// The gateway does not accept the currency.
    #[error("{0}")]
    BadCurrency(String),
    /// No payment of the order needs a decision.
    #[error("no payment of order {0} needs a decision")]
    NoWaitingPayment(OrderId),
    /// Several payments of the order need a decision.
    #[error("several payments of order {id} need attention; name one of them: {}", payments.join(", "))]
    SeveralWaitingPayments {
        /// ID of the order.
        id: OrderId,
        /// Refund numbers of the payments.
        payments: Vec<String>,
    },
    /// The gateway did not report the transaction or the amount, or has refunded a part, or the payment also pays
    /// another order, so that the refund cannot be requested.
    #[error(
        "the gateway did not report everything about this payment of order {id}, or has refunded a part of it, or it \
         also pays another order: refund it at the gateway, then run `overdue refunds resolve {refund_no}`"
    )]
    IncompletePayment {
        /// ID of the order.
        id: OrderId,
        /// Refund number of the payment.
        refund_no: String,
    },
    /// The database failed or rejected the change.
    #[error("database: {0}")]
    Database(#[from] sqlx::Error),
}

impl OrderError {
    /// Replaces `Unknown` with `Unseen`. Call it if orders are in the shop's own database or service, because an order
    /// may then exist without a row in this database.
    #[must_use]
    pub fn for_remote_orders(self) -> Self {
        match self {
            Self::Unknown(id) => Self::Unseen(id),
            error => error,
        }
    }
}

/// Converts the error of a statement that sets a deadline.
pub(crate) fn deadline_error(error: sqlx::Error) -> OrderError {
    // `feature_not_supported`: "cannot update column … of view", "cannot insert into column … of view".
    if has_code(&error, "0A000") {
        OrderError::DeadlineComputed
    } else {
        error.into()
    }
}

pub(crate) fn has_code(error: &sqlx::Error, code: &str) -> bool {
    error
        .as_database_error()
        .and_then(|error| error.code())
        .is_some_and(|found| found == code)
}

/// Finds out why a statement that needs a pending order before its deadline has matched no row: reads the order again,
/// and returns the error for its state. An order that is still pending must have been past its deadline.
pub(crate) async fn explain_no_match(transaction: &mut PgConnection, id: &OrderId) -> OrderError {
    // The deadline is limited to the years 2000 to 9000, because a shop's own table may have `infinity`. A second row
    // shows that a view has the ID twice.
    let rows = sqlx::query(
        "select coalesce(status::text, '') as status,
                greatest(least(payment_deadline, '9000-01-01Z'), '2000-01-01Z') as deadline,
                clock_timestamp() as database_time
         from orders where id = $1 limit 2",
    )
    .bind(id.as_str())
    .fetch_all(transaction)
    .await;
    let rows = match rows {
        Ok(rows) => rows,
        Err(error) => return error.into(),
    };

    match rows.as_slice() {
        [] => OrderError::Unknown(id.clone()),
        [row] => error_for_state(id, row).unwrap_or_else(OrderError::Database),
        _ => OrderError::DuplicateRows {
            relation: "orders",
            key: id.to_string(),
        },
    }
}

fn error_for_state(id: &OrderId, row: &PgRow) -> Result<OrderError, sqlx::Error> {
    let id = id.clone();
    let status: String = row.try_get("status")?;
    let deadline = Deadline::at(row.try_get("deadline")?);
    let database_time = row.try_get("database_time")?;

    match status.parse() {
        Ok(OrderStatus::Pending) => {
            // If the clocks of database and process differ, the order may not be overdue at all. That is reported as a
            // database error, because clients retry those. `Encode` only carries the message.
            compare_clocks(database_time, OffsetDateTime::now_utc())
                .map_err(|skew| sqlx::Error::Encode(skew.into()))?;

            Ok(OrderError::Overdue { id, deadline })
        }
        Ok(status) => Ok(OrderError::NotPending { id, status }),
        Err(_) => Ok(OrderError::OtherStatus { id, status }),
    }
}
