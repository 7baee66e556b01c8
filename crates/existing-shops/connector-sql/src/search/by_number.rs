//! Finds the orders whose numbers the shop has published instead of their IDs.

use std::collections::HashMap;

use connector::OrderKey;
use order::OrderId;
use shop_file::Row;

use super::by_key::reads_many_rows;
use super::key_query::KeyQuery;
use crate::database::Database;
use crate::driver::{Cause, Connection, Fetch as _, SqlError};

/// Maximum number of order numbers in a query.
const NUMBERS_MAX: usize = 256;

/// Maximum number of rows that such a query may return. More mean that the numbers are far from unique.
const ROWS_MAX: usize = 16 * NUMBERS_MAX;

impl Database {
    /// Implements [`connector::Connector::orders_numbered`].
    pub(crate) async fn orders_numbered(&self, names: &[OrderId]) -> Result<HashMap<OrderId, Vec<OrderId>>, SqlError> {
        let Some(query) = KeyQuery::new(&self.file, OrderKey::Number) else {
            return Ok(HashMap::new());
        };

        let columns = self
            .pool
            .call(async |connection| self.schema(connection).await)
            .await?
            .columns;
        let mut found: HashMap<OrderId, Vec<OrderId>> = names
            .iter()
            .filter(|name| self.file.orders.publishes_numbers || columns.id(name).is_none())
            .map(|number| (number.clone(), Vec::new()))
            .collect();

        // MySQL rejects a query with a character that the column's character set lacks, so such numbers go alone.
        let (ascii, others): (Vec<&str>, Vec<&str>) =
            found.keys().map(OrderId::as_str).partition(|number| number.is_ascii());

        let mut rows = Vec::new();
        for numbers in ascii.chunks(NUMBERS_MAX).chain(others.chunks(1)) {
            let reading =
                self.read_at_primary(async |connection, _| self.read_numbered(connection, &query, numbers).await);
            match reading.await {
                Ok(part) => rows.extend(part),
                Err(error) if error.cause == Cause::CharacterSet && !numbers[0].is_ascii() => {}
                Err(error) => return Err(error.at(&self.file, query.source.line)),
            }
        }

        // The server may have ignored case or accents, so the numbers are compared again.
        for row in rows {
            if let (Some(id), Ok(number)) = (row.order_id(), OrderId::new(row.at(1).to_key().trim_end()))
                && let Some(orders) = found.get_mut(&number).filter(|orders| !orders.contains(&id))
            {
                orders.push(id);
            }
        }

        Ok(found)
    }

    async fn read_numbered(
        &self,
        connection: &mut Connection,
        key_query: &KeyQuery<'_>,
        numbers: &[&str],
    ) -> Result<Vec<Row>, SqlError> {
        // For many values, the server may prefer to read the table although it has an index.
        if let Some(single) = key_query.matching(connection, &numbers[..1]).await?
            && reads_many_rows(connection, &single).await?
        {
            let catalog = self.catalog(connection).await?;
            let index = key_query.create_index(&catalog, connection.dialect());
            let advice = index.unwrap_or_else(|| "use a plain column with an index".to_owned());
            return Err(SqlError::rejected(format!("`number` has no index: {advice}")));
        }

        let Some(mut query) = key_query.matching(connection, numbers).await? else {
            return Ok(Vec::new());
        };
        let rows = query.text(&format!(" limit {ROWS_MAX}")).rows(connection).await?;
        if rows.len() == ROWS_MAX {
            return Err(SqlError::rejected("many orders have the same `number`"));
        }

        Ok(rows)
    }
}
