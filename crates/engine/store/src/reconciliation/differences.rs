//! Differences between statements and orders, each of which gets one entry for an operator.

use database::{Arguments, Client, Transaction};
use order::Money;
use time::{Date, OffsetDateTime};
use tokio_postgres::Error;

use super::handling::{DifferenceKey, HANDLING, StoredHandling};
use crate::StoreError;
use crate::money::{OperatorReason, RefundKind};
use crate::sql::array_of;

/// Differences of a database.
#[derive(Clone)]
pub struct Differences {
    client: Client,
}

/// Difference in the statement of one day.
#[derive(Debug, Clone, Copy)]
pub struct Difference<'a> {
    /// Identity.
    pub key: DifferenceKey<'a>,
    /// Day that does not agree while the difference is open.
    pub day: Date,
}

/// Entry to create for a difference.
#[derive(Debug, Clone)]
pub struct DifferenceEntry<'a> {
    /// `Unmatched`, `Disputed` or `Notice`.
    pub kind: RefundKind,
    /// Reason that selects the advice.
    pub cause: OperatorReason,
    /// Description of the difference.
    pub reason: &'a str,
    /// Details.
    pub problem: String,
    /// ID of the order, of which Overdue need not have a copy.
    pub order_id: &'a str,
    /// Name of the gateway, with the suffix of a replaced account.
    pub account: &'a str,
    /// Amount that is left after refunds.
    pub amount: Money,
    /// True if the gateway has refunded a part of the payment.
    pub is_partly_refunded: bool,
    /// Time of the payment.
    pub paid_at: OffsetDateTime,
}

impl Differences {
    /// Returns the differences of this database.
    #[must_use]
    pub fn new(client: Client) -> Self {
        Self { client }
    }

    /// Returns the handling of each key.
    pub async fn handling(&self, keys: &[DifferenceKey<'_>]) -> Result<Vec<Option<StoredHandling>>, StoreError> {
        let find = async |transaction: &Transaction<'_>| handling(transaction, keys).await;
        Ok(self.client.transaction(find).await?)
    }

    /// Stores a difference that has an entry already.
    pub async fn remember(&self, difference: Difference<'_>) -> Result<(), StoreError> {
        let store = async |transaction: &Transaction<'_>| remember(transaction, difference).await;
        Ok(self.client.transaction(store).await?)
    }

    /// Stores a difference, and returns the number of its new entry. Stores nothing and returns `None` if it has an
    /// open entry or a refund, was resolved, or is being decided.
    pub async fn open(
        &self,
        difference: Difference<'_>,
        entry: &DifferenceEntry<'_>,
    ) -> Result<Option<String>, StoreError> {
        let open = async |transaction: &Transaction<'_>| {
            // Payments are decided under this lock, so no refund can be created between the check and the insert.
            let lock = "select from orders where id = $1::text for no key update";
            transaction.execute(lock, &[&entry.order_id]).await?;

            // Two callers may name different orders for one payment.
            let lock = "select pg_advisory_xact_lock(hashtextextended('overdue difference ' || $1::text, 0))";
            transaction.execute(lock, &[&difference.key.reference]).await?;

            let handling = handling(transaction, &[difference.key]).await?.pop().flatten();
            if !matches!(
                handling,
                None | Some(StoredHandling::Applied | StoredHandling::Explained)
            ) {
                return Ok(None);
            }

            let number = insert_entry(transaction, difference.key, entry).await?;
            if number.is_some() {
                remember(transaction, difference).await?;
            }
            Ok(number)
        };

        Ok(self.client.transaction(open).await?)
    }
}

async fn handling(
    transaction: &Transaction<'_>,
    keys: &[DifferenceKey<'_>],
) -> Result<Vec<Option<StoredHandling>>, Error> {
    let find = format!(
        "select ({HANDLING}) as handling
         from (select *, case kind when 'payment' then overdue_trade_key(gateway, trade_no) else '' end as trade_key
               from unnest($1::text[], $2::text[], $3::text[], $4::text[])
                   with ordinality as keys (kind, reference, gateway, trade_no, place)) s
         order by s.place"
    );
    let values: Arguments<'_> = &[
        &array_of(keys, |key| <&str>::from(key.kind)),
        &array_of(keys, |key| key.reference),
        &array_of(keys, |key| key.gateway),
        &array_of(keys, |key| key.trade_no),
    ];

    let rows = transaction.query(&find, values).await?;
    let parse = |code: Option<&str>| code?.parse().ok();
    rows.iter().map(|row| row.try_get("handling").map(parse)).collect()
}

async fn remember(transaction: &Transaction<'_>, Difference { key, day }: Difference<'_>) -> Result<(), Error> {
    let insert = "insert into statement_differences (kind, reference, gateway, trade_no, day, trade_key)
                  values ($1, $2, $3, $4, $5, case $1::text when 'payment' then overdue_trade_key($3, $4) else '' end)
                  on conflict do nothing";
    let values: Arguments<'_> = &[
        &<&str>::from(key.kind),
        &key.reference,
        &key.gateway,
        &key.trade_no,
        &day,
    ];

    transaction.execute(insert, values).await?;
    Ok(())
}

async fn insert_entry(
    transaction: &Transaction<'_>,
    key: DifferenceKey<'_>,
    entry: &DifferenceEntry<'_>,
) -> Result<Option<String>, Error> {
    let values: Arguments<'_> = &[
        &<&str>::from(key.kind),
        &key.reference,
        &key.gateway,
        &key.trade_no,
        &entry.account,
        &entry.order_id,
        &<&str>::from(entry.kind),
        &entry.cause.code(),
        &entry.reason,
        &entry.problem,
        &entry.amount.minor,
        &entry.amount.currency,
        &entry.is_partly_refunded,
        &entry.paid_at,
    ];

    let row = transaction.query_opt(include_str!("open_entry.sql"), values).await?;
    row.map(|row| row.try_get("refund_no")).transpose()
}
