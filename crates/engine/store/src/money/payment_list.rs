//! The list of all received payments, for bookkeeping.

use std::pin::pin;
use std::time::Duration;

use database::Client;
use futures_util::TryStreamExt as _;
use postgres_from_row::FromRow;
use serde::Serialize;
use time::OffsetDateTime;
use tokio_postgres::types::ToSql;
use tokio_postgres::{Error, RowStream, Transaction};

use super::{CurrentOutcome, PaymentStatus, pruned_before, with_traced_payments};
use crate::StoreError;
use crate::sql::begin_snapshot;

/// Selection of payments. The default selects all.
#[derive(Debug, Clone, Default)]
pub struct PaymentFilter {
    /// Outcomes to list; empty for all.
    pub outcomes: Vec<CurrentOutcome>,
    /// Start of the period, inclusive.
    pub since: Option<OffsetDateTime>,
    /// End of the period, exclusive.
    pub until: Option<OffsetDateTime>,
}

/// Payment with its time, order and refund.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, FromRow)]
pub struct ListedPayment {
    /// Time of the payment at the gateway, or else the nearest recorded time.
    #[serde(with = "time::serde::rfc3339")]
    pub paid_at: OffsetDateTime,
    /// One of the payment's orders, or the trade number if none is known.
    pub order_id: String,
    /// Numbers, amount and outcome.
    #[serde(flatten)]
    #[from_row(flatten)]
    pub status: PaymentStatus,
    /// Number of Overdue's refund, unless an operator has settled the payment in another way.
    pub refund_no: Option<String>,
}

/// Facts about a finished list of payments.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PaymentListSummary {
    /// Number of listed payments.
    pub payments: u64,
    /// Time before which pruning may have deleted payments, if the period starts before it.
    pub incomplete_before: Option<OffsetDateTime>,
}

/// Streams the selected payments of one snapshot to `visit`, the oldest first, and stops at its first error. `grace` is
/// the accepted delay of a decision, as in the audit.
pub async fn list_payments<E: From<StoreError>>(
    client: &Client,
    filter: &PaymentFilter,
    grace: Duration,
    mut visit: impl FnMut(ListedPayment) -> Result<(), E>,
) -> Result<PaymentListSummary, E> {
    let mut connection = client.take().await.map_err(StoreError::from)?;
    let snapshot = begin_snapshot(&mut connection).await.map_err(StoreError::from)?;
    let cutoff = pruned_before(&snapshot).await.map_err(StoreError::from)?;

    let mut rows = pin!(query(&snapshot, filter, grace).await.map_err(StoreError::from)?);
    let mut payments = 0;
    while let Some(row) = rows.try_next().await.map_err(StoreError::from)? {
        visit(ListedPayment::try_from_row(&row).map_err(StoreError::from)?)?;
        payments += 1;
    }
    snapshot.commit().await.map_err(StoreError::from)?;

    Ok(PaymentListSummary {
        payments,
        incomplete_before: cutoff.filter(|cutoff| filter.since.is_none_or(|since| since < *cutoff)),
    })
}

async fn query(snapshot: &Transaction<'_>, filter: &PaymentFilter, grace: Duration) -> Result<RowStream, Error> {
    // The session is idle while a slow reader, such as a pager, consumes the last rows.
    snapshot
        .batch_execute("set local idle_in_transaction_session_timeout = 0")
        .await?;

    let list = with_traced_payments(include_str!("payment_list.sql"));
    let outcomes: Vec<&str> = filter.outcomes.iter().map(|outcome| outcome.code()).collect();
    let arguments: [&(dyn ToSql + Sync); 4] = [&grace.as_secs_f64(), &filter.since, &filter.until, &outcomes];

    snapshot.query_raw(&list, arguments).await
}
