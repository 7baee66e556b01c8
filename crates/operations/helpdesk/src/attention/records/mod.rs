//! Queries for the records that wait for an operator. Each has a limit, because an outage can leave very many of
//! them.

mod open_record;
mod unrecorded_payment;

use database::{Arguments, Client};
use dry_run::comparison::GROUPS;
use order::ParkReason;
use store::StoreError;
use store::parked::{ParkedGroup, ParkedTable};
use store::reconciliation::{IS_UNKNOWN, UnknownPayment};
use time::OffsetDateTime;

pub(crate) use self::open_record::OpenRecord;
pub(crate) use self::unrecorded_payment::UnrecordedPayment;

/// Reasons with which the message of an order is parked when its payment gets an entry.
const ENTRY_REASONS: [ParkReason; 2] = [ParkReason::PaymentMismatch, ParkReason::RefundedAtGateway];

/// Open problems of a database. Lists are sorted by time, then by a key.
pub struct OpenProblems {
    client: Client,
}

/// Part of a list of [`OpenProblems`].
#[derive(Debug, Clone, Copy)]
pub struct ProblemRange<'a> {
    /// Time of the last row before the range; `None` means the start of the list.
    pub after: Option<OffsetDateTime>,
    /// Key of that row.
    pub after_key: &'a str,
    /// Maximum number of rows.
    pub count_max: i64,
}

impl OpenProblems {
    /// Returns the open problems of this database.
    #[must_use]
    pub fn new(client: &Client) -> Self {
        let client = client.replanning();
        Self { client }
    }

    /// Returns open entries and stuck refunds. Their key is the refund number.
    pub(crate) async fn records(&self, range: ProblemRange<'_>) -> Result<Vec<OpenRecord>, StoreError> {
        open_record::load(&self.client, &self.record_numbers(range, None).await?).await
    }

    /// As [`Self::records`], for one order.
    pub(crate) async fn records_of(&self, order: &str, range: ProblemRange<'_>) -> Result<Vec<OpenRecord>, StoreError> {
        open_record::load(&self.client, &self.record_numbers(range, Some(order)).await?).await
    }

    /// Returns the entry or refund with this number, unless it has ended.
    pub async fn record(&self, number: &str) -> Result<Option<OpenRecord>, StoreError> {
        Ok(open_record::load(&self.client, &[number.to_owned()]).await?.pop())
    }

    /// Returns the numbers of the open entries and stuck refunds of one order, or of all.
    pub async fn record_numbers(
        &self,
        range: ProblemRange<'_>,
        order: Option<&str>,
    ) -> Result<Vec<String>, StoreError> {
        let values: Arguments<'_> = &[&range.after, &range.after_key, &range.count_max, &order];
        Ok(self
            .client
            .query_value(include_str!("record_numbers.sql"), values)
            .await?)
    }

    /// Returns open unknown payments, with one transaction ID or with any. Their key is the transaction ID, the gateway
    /// and the trade number, separated by spaces.
    pub async fn unknown_payments(
        &self,
        range: ProblemRange<'_>,
        transaction_id: Option<&str>,
    ) -> Result<Vec<UnknownPayment>, StoreError> {
        let list = format!(
            "select * from (
                 select *, concat_ws(' ', transaction_id, gateway, trade_no) collate \"C\" as key from unknown_payments
                 where dismissed_at is null and ($4::text is null or transaction_id = $4)) u
             where ($1::timestamptz is null or (paid_at, key) > ($1, $2)) and {IS_UNKNOWN}
             order by paid_at, key limit $3"
        );

        let values: Arguments<'_> = &[&range.after, &range.after_key, &range.count_max, &transaction_id];
        Ok(self.client.query_as(&list, values).await?)
    }

    /// Returns the payments of one order, or of all, that the shop has missed in the dry run. The key is the order ID.
    pub(crate) async fn unrecorded_payments(
        &self,
        range: ProblemRange<'_>,
        order: Option<&str>,
    ) -> Result<Vec<UnrecordedPayment>, StoreError> {
        // The first CTE shadows the table, so that the groups read only the rows of a partial index.
        let list = format!(
            "with watched_orders as not materialized (
                 select * from watched_orders
                 where transaction_id is not null and status <> 'paid' and not was_paid and not is_refunded
                   and ($5::text is null or order_id = $5))
             select * from (
                 {GROUPS}
                 select distinct on (gateway, trade_no) order_id, is_closed as has_order_ended, gateway, trade_no,
                        transaction_id, coalesce(waiting_from, seen_at) as paid_at, amount_minor, currency
                 from grouped where missed_by_shop or is_closed order by gateway, trade_no, order_id) missed
             where $2::timestamptz is null or (paid_at, order_id collate \"C\") > ($2, $3)
             order by paid_at, order_id collate \"C\" limit $4"
        );

        let since: Option<OffsetDateTime> = None;
        let values: Arguments<'_> = &[&since, &range.after, &range.after_key, &range.count_max, &order];
        Ok(self.client.query_as(&list, values).await?)
    }

    /// As [`ParkedTable::groups_up_to`], without the messages whose problem is an entry.
    pub async fn parked_groups(&self, count_max: i64) -> Result<Vec<ParkedGroup>, StoreError> {
        let mut groups = Vec::new();

        for group in ParkedTable::new(self.client.clone()).groups_up_to(count_max).await? {
            if group.reason.parse().is_ok_and(|reason| ENTRY_REASONS.contains(&reason)) {
                let rest = include_str!("parked_without_entry.sql");
                let values: Arguments<'_> = &[&group.reason, &(count_max + 1)];
                groups.extend(self.client.query_as::<ParkedGroup>(rest, values).await?);
            } else {
                groups.push(group);
            }
        }
        Ok(groups)
    }
}
