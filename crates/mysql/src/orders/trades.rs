//! Reads the trades of orders, and the payments that the shop has recorded for them.

use std::collections::HashMap;

use order::OrderId;

use super::database::ShopDatabase;
use super::load::{LOAD_MAX, trades_of};
use super::shop_order::ShopTrade;
use crate::connection::ShopError;
use crate::statement::Query;
use crate::value::Value;

impl ShopDatabase {
    /// Returns the trades of these orders, and of the orders that share them.
    pub async fn trades(&self, ids: &[OrderId]) -> Result<Vec<(OrderId, ShopTrade)>, ShopError> {
        let Some(query) = &self.file.orders.trades else { return Ok(Vec::new()) };

        let reading = self.read_at_primary(async |connection, schema| {
            let mut trades = Vec::new();
            for part in ids.chunks(LOAD_MAX) {
                trades.extend(trades_of(connection, schema.file, query, &schema.columns.padded_ids(part)).await?);
            }
            Ok(trades)
        });
        reading.await
    }

    /// Returns the value of `paid_with` for those of these existing orders that have one.
    pub async fn paid_with(&self, ids: &[OrderId]) -> Result<HashMap<OrderId, String>, ShopError> {
        let orders = &self.file.orders;
        let Some(paid_with) = orders.paid_with.as_ref().filter(|_| !ids.is_empty()) else { return Ok(HashMap::new()) };
        let (id, table) = (&orders.id.text, &orders.table.text);
        let select = format!("select {id}\n, ({}\n) from {table}\n where {id}\n in (", paid_with.text);

        let reading = self.read_at_primary(async |connection, schema| {
            let mut rows = Vec::new();
            for part in ids.chunks(LOAD_MAX) {
                let mut query = Query::new(&select);
                let found = query.values(&schema.columns.padded_ids(part)).text(")").rows(connection).await;
                rows.extend(found.map_err(|error| schema.file.server_error(paid_with.line, error))?);
            }
            Ok(rows)
        });

        let rows = reading.await?.into_iter().filter(|row| !matches!(row.at(1), Value::Null));
        let numbers = rows.filter_map(|row| Some((row.order_id()?, row.at(1).to_string())));
        Ok(numbers.filter(|(_, number)| !number.is_empty()).collect())
    }
}
