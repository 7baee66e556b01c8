//! Pages and counts of parked messages. A `ParkedEntry` leaves out the body and headers, which may be large.

use postgres_from_row::FromRow;
use time::OffsetDateTime;
use tokio_postgres::Row;

use super::filter::{IdRange, MATCHES, ParkedFilter, ParkedState, matching_page};
use crate::StoreError;
use crate::parked::{COLUMNS as ALL_COLUMNS, ParkedRow, ParkedTable, parked_row};
use crate::sql::arguments;

/// Parked message without its body and headers.
#[derive(Debug, Clone, PartialEq, Eq, FromRow)]
pub struct ParkedEntry {
    /// ID of the message in the table.
    pub id: i64,
    /// Code of [`order::ParkReason`], or a reason from the broker.
    pub reason: String,
    /// Explanation of the reason.
    pub detail: Option<String>,
    /// Orders that the message names.
    pub orders: Vec<String>,
    /// Number of times that the message was parked.
    pub times: i64,
    /// Time at which the message was first parked.
    pub first_at: OffsetDateTime,
    /// Time at which the message was last parked.
    pub last_at: OffsetDateTime,
    /// State: `held`, `requeued` or `dropped`.
    pub state: String,
    /// Explanation of the last change of state, if Overdue itself dropped the message or an operator restored it.
    pub note: Option<String>,
    /// Time at which the message was requeued or dropped.
    pub changed_at: Option<OffsetDateTime>,
    /// Author of that change.
    pub changed_by: Option<String>,
}

/// Result of [`ParkedTable::count`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, FromRow)]
pub struct ParkedCount {
    /// Number of matching messages.
    pub messages: i64,
    /// Highest ID among them, or 0 if there are none.
    pub last_id: i64,
}

const COLUMNS: &str = "id, reason, detail, orders, times, first_at, last_at, state, note, changed_at, changed_by";

impl ParkedTable {
    /// Returns up to `count_max` messages that match the filter and the state, by ascending ID.
    pub async fn page(
        &self,
        filter: &ParkedFilter,
        state: ParkedState,
        range: IdRange,
        count_max: i64,
    ) -> Result<Vec<ParkedRow>, StoreError> {
        let rows = self.matching_rows(ALL_COLUMNS, filter, state, range, count_max).await?;
        rows.iter().map(|row| Ok(parked_row(row)?)).collect()
    }

    /// Returns the number of messages that match the filter and the state, and the highest ID.
    pub async fn count(&self, filter: &ParkedFilter, state: ParkedState) -> Result<ParkedCount, StoreError> {
        let sql = format!("select count(*) as messages, coalesce(max(id), 0) as last_id from parked where {MATCHES}");
        let parameters = filter.parameters(state, &[]);

        let row = self
            .client
            .replanning()
            .query_one(&sql, &arguments(&parameters))
            .await?;
        Ok(ParkedCount::try_from_row(&row)?)
    }

    /// Returns the number of messages up to the ID `until` that match the filter and the state. Counts up to
    /// `count_max`.
    pub async fn count_up_to(
        &self,
        filter: &ParkedFilter,
        state: ParkedState,
        until: i64,
        count_max: i64,
    ) -> Result<i64, StoreError> {
        let count = format!("select count(*) from (select from parked where {MATCHES} and id <= $10 limit $11) chosen");
        let parameters = filter.parameters(state, &[until, count_max]);

        Ok(self
            .client
            .replanning()
            .query_value(&count, &arguments(&parameters))
            .await?)
    }

    /// Returns the messages of [`ParkedTable::page`] without bodies and headers.
    pub async fn entries(
        &self,
        filter: &ParkedFilter,
        state: ParkedState,
        range: IdRange,
        count_max: i64,
    ) -> Result<Vec<ParkedEntry>, StoreError> {
        let rows = self.matching_rows(COLUMNS, filter, state, range, count_max).await?;
        rows.iter().map(|row| Ok(ParkedEntry::try_from_row(row)?)).collect()
    }

    /// Returns the IDs of the messages of [`ParkedTable::page`].
    pub async fn ids(
        &self,
        filter: &ParkedFilter,
        state: ParkedState,
        range: IdRange,
        count_max: i64,
    ) -> Result<Vec<i64>, StoreError> {
        let rows = self.matching_rows("id", filter, state, range, count_max).await?;
        rows.iter().map(|row| Ok(row.try_get("id")?)).collect()
    }

    /// Returns the messages in any state that name an order or a timer, by ascending ID.
    pub async fn of_order(&self, order: &str, count_max: i64) -> Result<Vec<ParkedEntry>, StoreError> {
        // Materialized, so that PostgreSQL uses the index of orders even if it expects many matches.
        let of_order = format!(
            "with of_order as materialized (select {COLUMNS} from parked where orders @> array[$1])
             select * from of_order order by id limit $2"
        );
        Ok(self.client.query_as(&of_order, &[&order, &count_max]).await?)
    }

    /// Returns these columns of the messages that match the filter and the state, by ascending ID.
    async fn matching_rows(
        &self,
        columns: &str,
        filter: &ParkedFilter,
        state: ParkedState,
        range: IdRange,
        count_max: i64,
    ) -> Result<Vec<Row>, StoreError> {
        let page = format!("select {columns} from parked where {}", matching_page());
        let parameters = filter.parameters(state, &[range.after, range.until, count_max]);

        Ok(self.client.replanning().query(&page, &arguments(&parameters)).await?)
    }
}
