//! Access to the shop's table of orders for the searches in this folder.

use sqlx::mysql::MySqlConnection;

use crate::connection::{ShopError, ShopFault};
use crate::orders::{Schema, ShopDatabase};
use crate::statement::Query;

impl ShopDatabase {
    /// Returns true if the column of the IDs has `auto_increment`.
    pub(super) async fn has_ascending_ids(&self, connection: &mut MySqlConnection) -> Result<bool, ShopError> {
        let table = self.table();
        let (Some((database, table)), Some(column)) = (table.split_once('.'), self.file.orders.id.names().last())
        else {
            return Ok(false);
        };
        let mut query = Query::new(
            "select 1 from information_schema.columns where extra like '%auto_increment%' and table_schema = ",
        );
        query.string(database).text(" and table_name = ").string(table).text(" and column_name = ").string(column);
        Ok(!query.rows(connection).await?.is_empty())
    }

    /// Reads the table of orders. Errors name its line in the file.
    pub(super) async fn read_orders<T>(
        &self,
        read: impl AsyncFnOnce(&mut MySqlConnection, Schema<'_>) -> Result<T, ShopError>,
    ) -> Result<T, ShopError> {
        self.read_at_primary(read).await.map_err(|error| match error.fault {
            ShopFault::Unreachable => error,
            _ => error.within(&self.file.place(self.file.orders.table.line)),
        })
    }
}
