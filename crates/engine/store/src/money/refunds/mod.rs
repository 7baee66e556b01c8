//! Refunds. Workers claim them and record each request or query; operators list and retry them.

mod due_refund;
mod progress;

use std::time::Duration;

use database::{Arguments, Client};
use support::rejection::Rejection;
use time::OffsetDateTime;

pub use self::due_refund::DueRefund;
use self::due_refund::due_refund;
use self::progress::RefundUpdate;
pub use self::progress::{RefundProgress, RefundStep};
use super::group::Groups;
use super::refund_record::records;
use crate::StoreError;
use crate::money::{Entries, FollowUps, OperatorReason, RefundRecord};
use crate::sql::accepted_clock_range;

/// Refunds of payments that do not pay an order.
#[derive(Clone)]
pub struct Refunds {
    client: Client,
}

/// Result of retrying one refund.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Retry {
    /// The refund is requested if its payment is still surplus.
    Verified,
    /// The refund is requested in spite of this hold.
    Overriding(OperatorReason),
}

/// Result of retrying all refunds.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BulkRetry {
    /// Number of refunds that were retried.
    pub retried: usize,
    /// Refunds that are held, or that a retry cannot fix.
    pub skipped: Vec<RefundRecord>,
}

impl Refunds {
    /// Returns the refunds of this database.
    #[must_use]
    pub fn new(client: Client) -> Self {
        Self { client }
    }

    /// Returns the payments of the same database that need a follow-up.
    #[must_use]
    pub fn follow_ups(&self) -> FollowUps {
        FollowUps::new(self.client.clone())
    }

    /// Returns the entries for an operator in the same database.
    #[must_use]
    pub fn entries(&self) -> Entries {
        Entries::new(self.client.clone())
    }

    /// Returns the groups of orders and payments in the same database.
    #[must_use]
    pub fn groups(&self) -> Groups {
        Groups::new(self.client.clone())
    }

    /// Claims refunds at these gateways whose next step is due. No other process claims them until the lease ends.
    pub async fn claim(
        &self,
        gateways: &[String],
        count_max: i64,
        lease: Duration,
    ) -> Result<Vec<DueRefund>, StoreError> {
        let statement = include_str!("claim_refunds.sql");
        let rows = self
            .client
            .query(
                statement,
                &[&gateways, &count_max, &lease.as_secs_f64(), &accepted_clock_range()],
            )
            .await?;

        Ok(rows
            .iter()
            .filter_map(|row| due_refund(row).transpose())
            .collect::<Result<_, _>>()?)
    }

    /// Records the result of a step, and returns true if it was recorded. `record_refund.sql` has the conditions.
    pub async fn record(&self, refund_no: &str, progress: &RefundProgress) -> Result<bool, StoreError> {
        let update = RefundUpdate::new(progress);
        let arguments: Arguments<'_> = &[
            &refund_no,
            &update.state,
            &update.attempts,
            &update.problem,
            &update.wait.as_secs_f64(),
            &update.succeeded_at,
            &accepted_clock_range(),
            &update.blocker.map(OperatorReason::code),
            &update.failure,
            &update.rejection.map(Rejection::code),
        ];

        let recorded = self.client.query(include_str!("record_refund.sql"), arguments).await?;
        Ok(!recorded.is_empty())
    }

    /// Returns refunds, the newest first. A refund that an operator has resolved was not made, and is left out.
    pub async fn recent(&self, count_max: i64) -> Result<Vec<RefundRecord>, StoreError> {
        let condition = "kind = 'refund' and resolution is null order by created_at desc, refund_no limit $1";
        records(&self.client, condition, &[&count_max]).await
    }

    /// Returns refunds and open entries, the newest first. `None` means any state.
    pub async fn list(&self, state: Option<&str>, count_max: i64) -> Result<Vec<RefundRecord>, StoreError> {
        let condition = "($1::text is null or state = $1) and (state <> 'succeeded' or resolution is null)
                         order by created_at desc, refund_no limit $2";
        records(&self.client, condition, &[&state, &count_max]).await
    }

    /// Returns all rows, including resolved ones, the newest first.
    pub async fn list_stored(&self, count_max: i64) -> Result<Vec<RefundRecord>, StoreError> {
        records(
            &self.client,
            "true order by created_at desc, refund_no limit $1",
            &[&count_max],
        )
        .await
    }

    /// Returns the refunds and entries of an order, the oldest first.
    pub async fn of_order(&self, id: &str) -> Result<Vec<RefundRecord>, StoreError> {
        records(
            &self.client,
            "order_id = $1 order by created_at, refund_no limit 100",
            &[&id],
        )
        .await
    }

    /// Returns a refund or entry.
    pub async fn get(&self, refund_no: &str) -> Result<Option<RefundRecord>, StoreError> {
        Ok(records(&self.client, "refund_no = $1", &[&refund_no]).await?.pop())
    }

    /// Returns a refund that needs an operator to the workers, which request it under the same number. Returns `None`
    /// if there is no such refund.
    pub async fn retry(&self, refund_no: &str) -> Result<Option<Retry>, StoreError> {
        self.retry_as_of(refund_no, None).await
    }

    /// As [`Self::retry`], but returns `None` if the refund has changed since it had this time of its last update.
    pub async fn retry_as_of(
        &self,
        refund_no: &str,
        updated_at: Option<OffsetDateTime>,
    ) -> Result<Option<Retry>, StoreError> {
        let rows = self
            .client
            .query(include_str!("retry_refund.sql"), &[&refund_no, &updated_at])
            .await?;
        let Some(row) = rows.first() else { return Ok(None) };

        let hold = row
            .try_get::<_, Option<&str>>("hold")?
            .and_then(|code| code.parse().ok());
        Ok(Some(hold.map_or(Retry::Verified, Retry::Overriding)))
    }

    /// Immediately retries the refunds that wait for their next request, or whose failure a retry can fix, for example
    /// after the merchant has deposited funds at the gateway. It overrides no hold.
    pub async fn retry_all(&self) -> Result<BulkRetry, StoreError> {
        let retried = self
            .client
            .replanning()
            .query(include_str!("retry_refunds.sql"), &[])
            .await?;
        let numbers: Vec<&str> = retried
            .iter()
            .map(|row| row.try_get("refund_no"))
            .collect::<Result<_, _>>()?;

        let others = "kind = 'refund' and state = 'needs_person' and refund_no <> all($1) order by created_at";
        Ok(BulkRetry {
            retried: numbers.len(),
            skipped: records(&self.client, others, &[&numbers]).await?,
        })
    }
}
