//! Finds the orders whose numbers the shop has published instead of their IDs.

use std::collections::HashMap;

use connector::{ErrorKind, NumberMatches, OrderKey, SkipReason};
use order::OrderId;
use shop_file::Row;

use super::key_query::KeyQuery;
use crate::database::Database;
use crate::driver::{Cause, Connection, Fetch as _, SqlError};

/// Maximum number of order numbers in a query.
const NUMBERS_MAX: usize = 256;

/// Maximum number of rows that such a query may return. More mean that the numbers are far from unique.
const ROWS_MAX: usize = 16 * NUMBERS_MAX;

impl Database {
    /// Implements [`connector::Connector::orders_numbered`].
    pub(crate) async fn orders_numbered(&self, names: &[OrderId]) -> Result<NumberMatches, SqlError> {
        let mut matches = NumberMatches::new();
        let Some(query) = KeyQuery::new(&self.file, OrderKey::Number) else {
            return Ok(matches);
        };

        let columns = self.known_columns().await?;
        let is_number = |name: &&OrderId| self.file.orders.publishes_numbers || columns.id(name).is_none();

        // MySQL rejects a query with a character that the column's character set lacks, so such numbers go alone.
        let (ascii, others): (Vec<&OrderId>, Vec<&OrderId>) = names
            .iter()
            .filter(is_number)
            .partition(|number| number.as_str().is_ascii());

        for numbers in ascii.chunks(NUMBERS_MAX).chain(others.chunks(1)) {
            let texts: Vec<&str> = numbers.iter().map(|number| number.as_str()).collect();
            let reading =
                self.read_at_primary(async |connection, _| self.read_numbered(connection, &query, &texts).await);

            let orders = match reading.await {
                Ok(rows) => Ok(orders_by_number(&rows)),
                Err(error) if error.kind == ErrorKind::Unreachable => return Err(error),
                Err(error) if error.cause == Cause::CharacterSet && !texts[0].is_ascii() => Ok(HashMap::new()),
                Err(error) => Err(error.at(&self.file, query.source.line).text),
            };

            for &number in numbers {
                let found = orders
                    .as_ref()
                    .map(|orders| orders.get(number.as_str()).cloned().unwrap_or_default());
                matches.insert(number.clone(), found.map_err(String::clone));
            }
        }

        Ok(matches)
    }

    async fn read_numbered(
        &self,
        connection: &mut Connection,
        key_query: &KeyQuery<'_>,
        numbers: &[&str],
    ) -> Result<Vec<Row>, SqlError> {
        // For many values, the server may prefer to read the table although it has an index.
        if let Some(single) = key_query.matching(connection, &numbers[..1]).await?
            && let Some(SkipReason::NoIndex(index)) = self.missing_index(connection, key_query, &single).await?
        {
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

/// Groups orders by their exact numbers, because the server may have ignored case or accents.
fn orders_by_number(rows: &[Row]) -> HashMap<String, Vec<OrderId>> {
    let mut orders: HashMap<String, Vec<OrderId>> = HashMap::new();
    for row in rows {
        let number = row.at(1).to_key().trim_end().to_owned();
        orders.entry(number).or_default().extend(row.order_id());
    }

    orders
}
