//! Payments that need a follow-up:
//!
//! - undecided payments,
//! - payments that an operator has accepted for a pending remote order, and that must be passed to the shop,
//! - refunded payments whose order the shop may still mark as paid, or whose refund may still fail.

use std::time::Duration;

use database::Client;
use order::{Money, OrderId, ReportedPayment};
use tokio_postgres::Row;

use crate::sql::accepted_clock_range;
use crate::{ReceivedPayment, StoreError};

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
}

impl FollowUps {
    pub(super) fn new(client: Client) -> Self {
        Self { client }
    }

    /// Returns payments that were not decided in time. Their ID is `None` if no such order exists.
    pub async fn undecided(&self, count_max: i64) -> Result<Vec<ReceivedPayment>, StoreError> {
        let find = "
            select (select o.id::text from orders o
                    where o.id = (select m.order_id collate \"default\") limit 1) as order_id,
                   account as gateway, trade_no, nullif(transaction_id, '') as transaction_id, amount_minor,
                   currency, paid_at
            from received_payments m where decide_by <= statement_timestamp() order by decide_by limit $1";

        let rows = self.client.query(find, &[&count_max]).await?;
        Ok(rows.iter().map(received_payment).collect::<Result<_, _>>()?)
    }

    /// Makes the sweep query the trades of payments that are about to go to an operator as undecided. The gateway may
    /// repeat its notification too late for that, and the order may have no message before its deadline.
    pub async fn query_undecided_soon(&self) -> Result<(), StoreError> {
        let statement = include_str!("query_undecided_soon.sql");
        self.client.execute(statement, &[]).await?;
        Ok(())
    }

    /// Returns the rechecks that are due, and schedules the next one of each.
    pub async fn claim_rechecks(&self, count_max: i64) -> Result<Vec<Recheck>, StoreError> {
        let statement = include_str!("claim_rechecks.sql");
        let rows = self
            .client
            .query(statement, &[&count_max, &accepted_clock_range()])
            .await?;

        let recheck = |row: &Row| {
            Ok(Recheck {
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

    /// Creates an entry for an operator about a refund whose order is paid, unless another payment pays the order.
    /// Returns true if this call has created it.
    pub async fn report_paid_order(&self, refund_no: &str) -> Result<bool, StoreError> {
        let insert = include_str!("paid_after_refund.sql");
        Ok(self.client.execute(insert, &[&refund_no]).await? == 1)
    }

    /// Records that an accepted payment was passed to the shop.
    pub async fn finish_acceptance(&self, refund_no: &str) -> Result<(), StoreError> {
        let statement = "update refunds set recheck_at = null where refund_no = $1";
        self.client.execute(statement, &[&refund_no]).await?;
        Ok(())
    }

    /// Returns an accepted payment to the operator, because it could not be recorded at the shop.
    pub async fn fail_acceptance(&self, refund_no: &str, problem: &str) -> Result<(), StoreError> {
        let reopen = "update refunds
                      set state = 'needs_person', resolution = null, succeeded_at = null, recheck_at = null,
                          problem = $2, updated_at = clock_timestamp()
                      where refund_no = $1 and recheck_at is not null";

        self.client.execute(reopen, &[&refund_no, &problem]).await?;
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
