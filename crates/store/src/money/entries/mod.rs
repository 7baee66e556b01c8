//! Entries for an operator: payments that need a decision, and refunds that are held or have failed. Workers review
//! them while they wait. The crate `shop` has the decisions to accept or return a payment.

use database::{Arguments, Client};
use time::OffsetDateTime;

use super::refund_record::records;
use crate::sql::accepted_clock_range;
use crate::{OperatorReason, RefundRecord, StoreError};

/// Entries that wait for an operator.
#[derive(Clone)]
pub struct Entries {
    client: Client,
}

/// Change of an entry after a review. No variant leads to a refund.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum EntryChange {
    /// The entry gets this reason, and this problem if one is given.
    Advise(OperatorReason, Option<String>),
    /// The gateway has refunded some or all of the payment. The entry gets this reason, and the rest if it is known.
    Reduce(OperatorReason, Option<i64>),
    /// The entry ends, because the shop has refunded the payment and no order needs it.
    EndReturned,
    /// The order of an accepted payment is paid now, so a worker records the payment.
    RepeatAcceptance,
}

impl Entries {
    /// Returns the entries of this database.
    #[must_use]
    pub fn new(client: Client) -> Self {
        Self { client }
    }

    /// Ends an entry that an operator has settled outside Overdue. Returns false if no such entry is open.
    pub async fn resolve(&self, number: &str, note: &str) -> Result<bool, StoreError> {
        let end = "overdue_end_entry(refund_no, 'resolved', 'resolved by hand: ' || $3)";
        self.call_if_open(number, None, end, &[&note]).await
    }

    /// Returns the entries at these gateways that are due for a review, and schedules the next one of each.
    pub async fn claim_reviews(&self, gateways: &[String], count_max: i64) -> Result<Vec<RefundRecord>, StoreError> {
        let claim = include_str!("claim_reviews.sql");
        let rows = self
            .client
            .query(claim, &[&gateways, &count_max, &accepted_clock_range()])
            .await?;
        if rows.is_empty() {
            return Ok(Vec::new());
        }

        let numbers: Vec<&str> = rows
            .iter()
            .map(|row| row.try_get("refund_no"))
            .collect::<Result<_, _>>()?;
        records(&self.client, "refund_no = any($1) order by refund_no", &[&numbers]).await
    }

    /// Applies the result of a review. Returns false if the entry has changed since it was read.
    pub async fn apply(&self, entry: &RefundRecord, change: &EntryChange) -> Result<bool, StoreError> {
        let (calls, values): (&str, Arguments<'_>) = match change {
            EntryChange::Advise(reason, problem) => (
                "overdue_revise_entry(refund_no, nullif($3, 'refund_failed'), $4)",
                &[&reason.code(), problem],
            ),
            EntryChange::Reduce(reason, rest_minor) => (
                "overdue_revise_entry(refund_no, $3, null), overdue_reduce_entry(refund_no, $4)",
                &[&reason.code(), rest_minor],
            ),
            EntryChange::EndReturned => (
                "overdue_reduce_entry(refund_no, 0),
                 overdue_end_entry(refund_no, 'resolved', 'resolved: the shop has refunded it at the gateway')",
                &[],
            ),
            EntryChange::RepeatAcceptance => (
                "overdue_pass_to_shop(refund_no, null),
                 overdue_end_entry(refund_no, 'accepted', 'resolved: the order was marked as paid')",
                &[],
            ),
        };

        self.call_if_open(&entry.refund_no, Some(entry.updated_at), calls, values)
            .await
    }

    /// Locks an open entry, and calls functions of `payment_entries.sql` for it. `values` are `$3` and following.
    async fn call_if_open(
        &self,
        number: &str,
        updated_at: Option<OffsetDateTime>,
        calls: &str,
        values: Arguments<'_>,
    ) -> Result<bool, StoreError> {
        let statement = format!(
            "with entry as materialized (
                 select refund_no from refunds
                 where refund_no = $1 and (state = 'needs_person') is true and updated_at = coalesce($2, updated_at)
                 for update
             )
             select {calls} from entry"
        );

        let key: Arguments<'_> = &[&number, &updated_at];
        Ok(self.client.execute(&statement, &[key, values].concat()).await? == 1)
    }
}
