//! Access to the shop's table of orders for the searches in this folder.

use connector::ErrorKind;
use shop_file::{Query, Value};

use crate::database::Database;
use crate::driver::{Connection, Fetch as _, SqlError};
use crate::orders::Schema;

/// Maximum number of IDs in a query.
pub(super) const IDS_MAX: usize = 512;

/// Number of rows that are read at a time. It takes the server some ten milliseconds.
const PART_ROWS: usize = 20_000;

/// Range of IDs with up to [`PART_ROWS`] rows.
pub(super) struct Part {
    /// Last ID of the previous part.
    start: Option<Value>,
    /// Last ID of this part, unless it reaches the end of the table.
    end: Option<Value>,
}

impl Part {
    /// Finds the part after this ID, or the first part.
    pub(super) async fn after(
        connection: &mut Connection,
        schema: Schema<'_>,
        after: Option<&str>,
    ) -> Result<Self, SqlError> {
        let id = &schema.file.orders.id.text;
        let table = &schema.file.orders.table.text;
        let mut part = Self {
            start: after.and_then(|after| schema.columns.parse_id(after)),
            end: None,
        };

        let mut query = Query::new(&format!("select {id}\n from {table}\n where {id}\n is not null"));
        part.restrict(schema, &mut query);
        query.text(&format!(" order by {id}\n limit 1 offset {}", PART_ROWS - 1));

        part.end = query.rows(connection).await?.first().map(|row| row.at(0).clone());
        Ok(part)
    }

    /// Appends the limits of the part to the condition of a query.
    pub(super) fn restrict(&self, schema: Schema<'_>, query: &mut Query) {
        let id = &schema.file.orders.id.text;

        if let Some(start) = &self.start {
            query.text(&format!(" and {id}\n > ")).value(start);
        }
        if let Some(end) = &self.end {
            query.text(&format!(" and {id}\n <= ")).value(end);
        }
    }

    /// Returns the rest of the part after this ID.
    pub(super) fn rest_after(self, id: Value) -> Self {
        Self {
            start: Some(id),
            ..self
        }
    }

    /// Returns the ID after which the next part starts, if there is one.
    pub(super) fn last_id(&self) -> Option<String> {
        self.end.as_ref().map(Value::to_string)
    }
}

impl Database {
    /// Returns true if the server generates the order IDs, as with `auto_increment`.
    pub(super) async fn has_ascending_ids(&self, connection: &mut Connection) -> Result<bool, SqlError> {
        let id_column = self.file.orders.id.names().last();
        let (Some(table), Some(id)) = (self.file.orders_table(), id_column) else {
            return Ok(false);
        };

        let table = connection.table(table).await?;
        Ok(table
            .column(&id.to_lowercase())
            .is_some_and(|column| column.is_generated_id))
    }

    /// Reads the table of orders. Errors name its line in the file.
    pub(super) async fn read_orders<T>(
        &self,
        read: impl AsyncFnOnce(&mut Connection, Schema<'_>) -> Result<T, SqlError>,
    ) -> Result<T, SqlError> {
        let locate = |error: SqlError| match error.kind {
            ErrorKind::Unreachable => error,
            _ => error.at(&self.file, self.file.orders.table.line),
        };

        self.read_at_primary(async |connection, schema| read(connection, schema).await.map_err(locate))
            .await
    }
}
