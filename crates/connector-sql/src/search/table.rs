//! Access to the shop's table of orders for the searches in this folder.

use connector::ErrorKind;

use crate::database::Database;
use crate::driver::{Connection, SqlError};
use crate::orders::Schema;

/// Maximum number of IDs in a query.
pub(super) const IDS_MAX: usize = 512;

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
