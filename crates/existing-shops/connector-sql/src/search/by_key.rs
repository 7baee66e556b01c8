//! Finds orders of any status by a number. The shop's tables may lack the index, so each query is explained first, and
//! has a short time limit.

use connector::{ErrorKind, KeyMatches, OrderKey, SkipReason};
use order::OrderId;
use shop_file::{Query, Row};

use super::key_query::KeyQuery;
use crate::database::Database;
use crate::driver::{Cause, Connection, Fetch as _, SqlError};
use crate::full_reads::LARGE_TABLE_ROWS;
use crate::orders::without_trades;

/// Time limit of a query. A plan does not reveal an index that matches most rows.
const QUERY_MAX_S: u32 = 1;

const KEYS: [OrderKey; 4] = [OrderKey::Id, OrderKey::Number, OrderKey::Trade, OrderKey::PaidWith];

/// Orders that match one key.
type KeyResult = Result<Vec<OrderId>, SkipReason>;

impl Database {
    /// Searches all keys of the file. A key that fails does not affect the others.
    pub(crate) async fn find(&self, values: &[String], orders_max: usize) -> Result<KeyMatches, SqlError> {
        let mut found = KeyMatches::default();

        for key in KEYS {
            let Some(query) = KeyQuery::new(&self.file, key) else {
                continue;
            };

            match self.find_by_key(&query, values, orders_max).await? {
                Ok(ids) => found.matches.extend(ids.into_iter().map(|id| (id, key))),
                Err(reason) => found.skipped.push((key, reason)),
            }
        }

        let ids: Vec<OrderId> = found.matches.iter().map(|(id, _)| id.clone()).collect();
        if !ids.is_empty() {
            found.orders = self
                .read_at_primary(async |connection, schema| without_trades(connection, schema, &ids).await)
                .await?;
        }

        Ok(found)
    }

    async fn find_by_key(
        &self,
        query: &KeyQuery<'_>,
        values: &[String],
        orders_max: usize,
    ) -> Result<KeyResult, SqlError> {
        if query.source.locks_rows() {
            let place = self.file.place(query.source.line);
            return Ok(Err(SkipReason::Failed(format!(
                "{place}: a search would lock rows: remove `for update`"
            ))));
        }

        let mut ids = Vec::new();
        for value in values {
            let search = self
                .pool
                .call(async |connection| self.find_value(connection, query, value, orders_max).await);

            match search.await {
                Ok(Ok(found)) => ids.extend(found),
                Ok(Err(reason)) => return Ok(Err(reason)),
                // MySQL rejects characters that the column's character set lacks, so no row has them.
                Err(error) if error.cause == Cause::CharacterSet && !value.is_ascii() => {}
                Err(error) if error.kind == ErrorKind::Unreachable || query.key == OrderKey::Id => return Err(error),
                Err(error) => return Ok(Err(SkipReason::Failed(error.at(&self.file, query.source.line).text))),
            }
        }

        ids.sort_unstable();
        ids.dedup();
        Ok(Ok(ids))
    }

    async fn find_value(
        &self,
        connection: &mut Connection,
        key_query: &KeyQuery<'_>,
        value: &str,
        orders_max: usize,
    ) -> Result<KeyResult, SqlError> {
        let Some(mut query) = key_query.matching(connection, &[value]).await? else {
            return Ok(Ok(Vec::new()));
        };

        // `overdue shop check` requires an index for the ID.
        if key_query.key != OrderKey::Id
            && let Some(reason) = self.missing_index(connection, key_query, &query).await?
        {
            return Ok(Err(reason));
        }

        query.text(&format!(" limit {orders_max}"));
        let mut rows = fetch_in_time(connection, query).await?;

        // The server may have converted the value, or ignored accents.
        rows.retain(|row| row.at(1).to_key().trim_end().eq_ignore_ascii_case(value));
        Ok(Ok(rows
            .iter()
            .filter_map(|row| OrderId::new(&row.at(0).to_key()).ok())
            .collect()))
    }

    /// Returns [`SkipReason::NoIndex`] if this query for a key would read a large table in full.
    pub(super) async fn missing_index(
        &self,
        connection: &mut Connection,
        key_query: &KeyQuery<'_>,
        query: &Query,
    ) -> Result<Option<SkipReason>, SqlError> {
        // Each partition of a table counts separately.
        let reads = connection.full_reads(query).await?;
        if reads.iter().map(|read| read.rows).sum::<i64>() < LARGE_TABLE_ROWS {
            return Ok(None);
        }

        let catalog = self.catalog(connection).await?;
        let index = key_query.create_index(&catalog, connection.dialect());
        Ok(Some(SkipReason::NoIndex(index)))
    }
}

async fn fetch_in_time(connection: &mut Connection, query: Query) -> Result<Vec<Row>, SqlError> {
    let mut rows = Vec::new();

    connection.begin().await?;
    for query in connection.dialect().with_time_limit(query, QUERY_MAX_S) {
        rows = query.rows(connection).await?;
    }
    connection.rollback().await?;

    Ok(rows)
}
