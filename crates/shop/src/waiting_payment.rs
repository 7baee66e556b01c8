//! Payments that wait for an operator's decision, which are stored as rows of `refunds`.

use order::OrderId;
use sqlx::postgres::PgRow;
use sqlx::{PgConnection, Row as _};

use crate::OrderError;

/// Payment that needs an operator.
pub(crate) struct WaitingPayment {
    pub(crate) refund_no: String,
    pub(crate) gateway: String,
    pub(crate) trade_no: String,
    pub(crate) transaction_id: Option<String>,
    pub(crate) amount_minor: Option<i64>,
    pub(crate) currency: Option<String>,
    /// True if the gateway has refunded a part.
    pub(crate) is_partly_refunded: bool,
    /// True if it is a joint payment with which another order is paid.
    pub(crate) pays_other_order: bool,
    /// True if the payment has a refund, which is held.
    pub(crate) is_held: bool,
    /// True if it is held because the state of its order or other payment is unknown.
    pub(crate) is_unverified: bool,
    /// True if the transaction is for several trades or orders.
    combined: bool,
}

/// Decision for which a payment is looked up.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Purpose {
    Accept,
    Refund,
}

impl WaitingPayment {
    /// Finds and locks the payment that a decision is about. `waiting_payment.sql` describes the arguments.
    pub(crate) async fn find(
        transaction: &mut PgConnection,
        id: &OrderId,
        number: Option<&str>,
        purpose: Purpose,
    ) -> Result<Self, OrderError> {
        let mut rows = sqlx::query(include_str!("waiting_payment.sql"))
            .bind(id.as_str())
            .bind(number)
            .bind(purpose == Purpose::Accept)
            .fetch_all(transaction)
            .await?;

        // Beside other entries, a held refund must be named.
        let is_entry = |row: &PgRow| matches!(row.try_get("is_held"), Ok(false));
        if rows.iter().any(is_entry) {
            rows.retain(is_entry);
        }

        match rows.as_slice() {
            [] => Err(OrderError::NoWaitingPayment(id.clone())),
            [row] => Ok(Self {
                refund_no: row.try_get("refund_no")?,
                gateway: row.try_get("gateway")?,
                trade_no: row.try_get("trade_no")?,
                transaction_id: row.try_get("transaction_id")?,
                amount_minor: row.try_get("amount_minor")?,
                currency: row.try_get("currency")?,
                is_partly_refunded: row.try_get("went_back")?,
                pays_other_order: row.try_get("pays_other_order")?,
                is_unverified: row.try_get("is_unverified")?,
                is_held: row.try_get("is_held")?,
                combined: row.try_get("combined")?,
            }),
            rows => {
                let payments = rows
                    .iter()
                    .map(|row| row.try_get("refund_no"))
                    .collect::<Result<_, _>>()?;
                Err(OrderError::SeveralWaitingPayments {
                    id: id.clone(),
                    payments,
                })
            }
        }
    }

    /// Checks an amount that an operator has entered as the rest of the payment.
    pub(crate) fn check_rest(&self, rest_minor: Option<i64>) -> Result<(), OrderError> {
        match rest_minor {
            Some(rest) if rest <= 0 || self.amount_minor.is_some_and(|paid| rest > paid) => Err(OrderError::BadAmount),
            _ => Ok(()),
        }
    }

    /// Ends the row as accepted.
    pub(crate) async fn accept(&self, transaction: &mut PgConnection, note: &str) -> Result<(), sqlx::Error> {
        sqlx::query("select overdue_end_entry($1, 'accepted', 'accepted by hand: ' || $2)")
            .bind(&self.refund_no)
            .bind(note)
            .execute(transaction)
            .await
            .map(drop)
    }

    /// Requests a held refund in spite of its hold.
    pub(crate) async fn override_hold(&self, transaction: &mut PgConnection, note: &str) -> Result<(), sqlx::Error> {
        sqlx::query("select overdue_retry_refund(refund_no, obstacle, $2) from refunds where refund_no = $1")
            .bind(&self.refund_no)
            .bind(note)
            .execute(transaction)
            .await
            .map(drop)
    }

    /// Records the trade as paid or, without a transaction ID, as closed, so that it is not queried again.
    pub(crate) async fn record_trade(&self, transaction: &mut PgConnection, id: &OrderId) -> Result<(), sqlx::Error> {
        sqlx::query(
            "insert into payments (order_id, gateway, trade_no, prepay, state, transaction_id, combined)
             values ($1, $2, $3, 'created', case when $4::text is null then 'closed' else 'paid' end, $4, $5)
             on conflict (order_id, gateway, trade_no) do update
             set state = excluded.state, transaction_id = excluded.transaction_id, combined = excluded.combined
             where payments.state <> 'paid'",
        )
        .bind(id.as_str())
        .bind(&self.gateway)
        .bind(&self.trade_no)
        .bind(&self.transaction_id)
        .bind(self.combined)
        .execute(transaction)
        .await
        .map(drop)
    }
}
