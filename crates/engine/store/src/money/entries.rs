//! Entries for an operator: payments that need a decision, and refunds that are held or have failed. `group` decides
//! how they change while they wait. The crate `shop` has the decisions to accept or return a payment.

use database::{Arguments, Client};
use time::OffsetDateTime;

use crate::StoreError;
use crate::money::OperatorReason;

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
    /// The entry ends, because the payment now has the amount of its paid orders.
    EndKept,
    /// The notice ends, because its reason has.
    EndNotice,
    /// The order of an accepted payment is paid now, so a worker records the payment.
    RepeatAcceptance,
    /// The entry of an accepted payment opens again, because its order with this ID still waits.
    Resume(String),
}

impl Entries {
    /// Returns the entries of this database.
    #[must_use]
    pub fn new(client: Client) -> Self {
        Self { client }
    }

    /// Ends an entry that an operator has settled outside Overdue. Returns false if no such entry is open.
    pub async fn resolve(&self, number: &str, note: &str) -> Result<bool, StoreError> {
        self.resolve_as_of(number, note, None).await
    }

    /// As [`Self::resolve`], but returns false if the entry has changed since it was open with this time of its last
    /// update.
    pub async fn resolve_as_of(
        &self,
        number: &str,
        note: &str,
        updated_at: Option<OffsetDateTime>,
    ) -> Result<bool, StoreError> {
        let revision = updated_at.map(|at| at.to_string());
        let end = "overdue_end_entry(refund_no, 'resolved', 'resolved by hand: ' || $3)";
        self.call_if_unchanged(number, revision.as_deref(), end, &[&note]).await
    }

    /// Applies the result of a review to the row with this number. Returns false if it does not have this revision.
    pub async fn apply(&self, number: &str, revision: &str, change: &EntryChange) -> Result<bool, StoreError> {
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
                "overdue_revise_entry(refund_no, null, null), overdue_reduce_entry(refund_no, 0),
                 overdue_end_entry(refund_no, 'resolved', 'resolved: the shop has refunded it at the gateway')",
                &[],
            ),
            EntryChange::EndKept => (
                "overdue_end_entry(refund_no, 'accepted', 'resolved: the order has its amount now')",
                &[],
            ),
            EntryChange::EndNotice => (
                "overdue_end_entry(refund_no, 'matched', 'resolved: its reason has ended')",
                &[],
            ),
            EntryChange::RepeatAcceptance => (
                "overdue_pass_to_shop(refund_no, null),
                 overdue_end_entry(refund_no, 'accepted', 'resolved: the order was marked as paid')",
                &[],
            ),
            EntryChange::Resume(order_id) => ("overdue_resume_entry(refund_no, $3)", &[order_id]),
        };

        self.call_if_unchanged(number, Some(revision), calls, values).await
    }

    /// Locks a row that has this revision, or else is open, and calls functions of `payment_entries.sql` for it.
    /// `values` are `$3` and following.
    async fn call_if_unchanged(
        &self,
        number: &str,
        revision: Option<&str>,
        calls: &str,
        values: Arguments<'_>,
    ) -> Result<bool, StoreError> {
        let statement = format!(
            "with entry as materialized (
                 select refund_no from refunds
                 where refund_no = $1 and coalesce(updated_at = $2::text::timestamptz, state = 'needs_person')
                 for update
             )
             select {calls} from entry"
        );

        let key: Arguments<'_> = &[&number, &revision];
        Ok(self.client.execute(&statement, &[key, values].concat()).await? == 1)
    }
}
