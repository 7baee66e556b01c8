//! A refund as a worker claims it.

use std::time::Duration;

use order::{Money, OrderId};
use tokio_postgres::Row;

use crate::money::RefundStep;
use crate::sql::seconds;

/// Refund whose next step is due.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DueRefund {
    /// Refund number, which all attempts share.
    pub refund_no: String,
    /// Order whose payment is refunded.
    pub order_id: OrderId,
    /// Name of the gateway.
    pub gateway: String,
    /// Number of the trade at the gateway.
    pub trade_no: String,
    /// Transaction that is refunded.
    pub transaction_id: String,
    /// Amount of the refund.
    pub amount: Money,
    /// Reason of the refund.
    pub reason: String,
    /// Next step.
    pub step: RefundStep,
    /// Attempts without a result since the last progress.
    pub attempts: u32,
    /// Time since the refund was created, or since an operator last retried it.
    pub age: Duration,
}

/// Returns the refund of a row, or `None` if the row has no valid order ID.
pub(super) fn due_refund(row: &Row) -> Result<Option<DueRefund>, tokio_postgres::Error> {
    let Ok(order_id) = OrderId::new(row.try_get("order_id")?) else {
        return Ok(None);
    };

    let step = match row.try_get("state")? {
        "requested" => RefundStep::Request,
        _ => RefundStep::Query,
    };

    Ok(Some(DueRefund {
        refund_no: row.try_get("refund_no")?,
        order_id,
        gateway: row.try_get("gateway")?,
        trade_no: row.try_get("trade_no")?,
        transaction_id: row.try_get("transaction_id")?,
        amount: Money {
            minor: row.try_get("amount_minor")?,
            currency: row.try_get("currency")?,
        },
        reason: row.try_get("reason")?,
        step,
        attempts: u32::try_from(row.try_get::<_, i32>("attempts")?).unwrap_or(0),
        age: seconds(row.try_get("age_s")?),
    }))
}
