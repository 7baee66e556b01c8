//! Payments that need a follow-up:
//!
//! - undecided payments,
//! - payments that an operator has accepted for a pending remote order, and that must be passed to the shop,
//! - refunded payments whose order the shop may still mark as paid, or whose refund may still fail.

use std::time::Duration;

use database::Client;
use order::{Money, OrderId, ReportedPayment};
use tokio_postgres::Row;

use crate::StoreError;
use crate::money::OperatorReason;
use crate::orders::ReceivedPayment;
use crate::sql::accepted_clock_range;

/// Queries for payments that need a follow-up.
#[derive(Clone)]
pub struct FollowUps {
    client: Client,
}

/// Row of `refunds` that is to be compared with its order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Recheck {
    /// Number of the row.
    pub refund_no: String,
    /// Payment of the row.
    pub payment: ReceivedPayment,
    /// True if an operator has accepted the payment, and false if it is refunded.
    pub is_accepted: bool,
    /// Orders of the payment, which has several if it is a joint one.
    pub orders: Vec<OrderId>,
}

impl FollowUps {
    pub(super) fn new(client: Client) -> Self {
        Self { client }
    }

    /// Returns payments that were not decided in time. Their ID is `None` if no such order exists.
    ///
    /// Also makes the sweep query the trades of payments whose time is about to end. The gateway may repeat its
    /// notification too late for that, and the order may have no message before its deadline.
    pub async fn undecided(&self, count_max: i64) -> Result<Vec<ReceivedPayment>, StoreError> {
        let rows = self.client.query(include_str!("undecided.sql"), &[&count_max]).await?;
        Ok(rows.iter().map(received_payment).collect::<Result<_, _>>()?)
    }

    /// Returns the rechecks that are due, and schedules the next one of each.
    pub async fn claim_rechecks(&self, count_max: i64) -> Result<Vec<Recheck>, StoreError> {
        let statement = include_str!("claim_rechecks.sql");
        let rows = self
            .client
            .query(statement, &[&count_max, &accepted_clock_range()])
            .await?;

        let recheck = |row: &Row| {
            let orders: Vec<&str> = row.try_get("orders")?;
            Ok(Recheck {
                orders: orders.into_iter().filter_map(|id| OrderId::new(id).ok()).collect(),
                refund_no: row.try_get("refund_no")?,
                payment: received_payment(row)?,
                is_accepted: row.try_get("is_accepted")?,
            })
        };
        rows.iter().map(recheck).collect()
    }

    /// Returns the numbers of succeeded refunds that are due for another query, and schedules the next one of each.
    pub async fn claim_confirmations(
        &self,
        gateway: &str,
        reversible_for: Duration,
        count_max: i64,
    ) -> Result<Vec<String>, StoreError> {
        let claim = include_str!("claim_confirmations.sql");
        let seconds = reversible_for.as_secs_f64();

        let rows = self
            .client
            .query(claim, &[&gateway, &count_max, &seconds, &accepted_clock_range()])
            .await?;
        rows.iter().map(|row| Ok(row.try_get("refund_no")?)).collect()
    }

    /// Completes an acceptance if the shop has recorded the payment, and returns whether it has.
    pub async fn finish_acceptance(&self, refund_no: &str) -> Result<bool, StoreError> {
        let finish = "
            select overdue_schedule_recheck(refund_no, null)
            from refunds r,
                 overdue_payment_outcome(r.trade_no, split_part(r.gateway, '@', 1), r.transaction_id, '0') current
            where refund_no = $1 and (current.outcome = 'applied' or exists (
                select from received_payments m
                where (m.trade_no, m.gateway, m.transaction_id, m.outcome)
                    = (r.trade_no, split_part(r.gateway, '@', 1), r.transaction_id, 'applied')))";

        Ok(self.client.execute(finish, &[&refund_no]).await? == 1)
    }

    /// Returns an accepted payment to the operator, because the shop has not recorded it. `reason` replaces the
    /// original one. If it allows the shop to record the payment later, the entry then ends by itself.
    pub async fn reopen_accepted(
        &self,
        refund_no: &str,
        reason: Option<OperatorReason>,
        problem: &str,
    ) -> Result<(), StoreError> {
        let stays_accepted = reason.is_some_and(OperatorReason::awaits_shop);
        let code = reason.map(OperatorReason::code);

        let reopen = "select overdue_reopen_entry($1, $2, $3, $4)";
        self.client
            .execute(reopen, &[&refund_no, &code, &problem, &stays_accepted])
            .await?;
        Ok(())
    }

    /// Stores the refunded amount that a notification reports for a received payment.
    pub async fn note_refunded(&self, gateway: &str, trade_no: &str, refunded_minor: i64) -> Result<(), StoreError> {
        let note = "update received_payments set refunded_minor = greatest(refunded_minor, $3)
                    where gateway = split_part($1, '@', 1) and trade_no = $2";

        self.client
            .execute(note, &[&gateway, &trade_no, &refunded_minor])
            .await?;
        Ok(())
    }

    /// Returns true if a worker has yet to pass this accepted payment to the shop.
    pub async fn is_acceptance_pending(&self, refund_no: &str) -> Result<bool, StoreError> {
        let find = "select exists (select from refunds where refund_no = $1 and recheck_at is not null)";
        Ok(self.client.query_value(find, &[&refund_no]).await?)
    }
}

fn received_payment(row: &Row) -> Result<ReceivedPayment, tokio_postgres::Error> {
    let minor: Option<i64> = row.try_get("amount_minor")?;
    let money = ReportedPayment {
        transaction_id: row.try_get("transaction_id")?,
        paid_at: row.try_get("paid_at")?,
        amount: minor
            .zip(row.try_get("currency")?)
            .map(|(minor, currency)| Money { minor, currency }),
        said: Vec::new(),
    };

    Ok(ReceivedPayment {
        id: row
            .try_get::<_, Option<&str>>("order_id")?
            .and_then(|id| OrderId::new(id).ok()),
        gateway: row.try_get("gateway")?,
        trade_no: row.try_get("trade_no")?,
        money,
        other_ids: Vec::new(),
    })
}
