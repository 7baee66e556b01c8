//! Finds the schemas and tables that belong to the shop.

use shop_file::{Row, TableName};
use sql_connector::{SqlError, TableStatus};

use super::queries::{number, text, with_shop_tables};
use crate::values::string;
use crate::wire::Wire;

/// Returns the search path for the shop with this table of orders.
pub(crate) async fn search_path(orders: Option<&TableName>, wire: &mut Wire) -> Result<String, SqlError> {
    let table = string(orders.map_or("", |name| &name.table));
    let schema = string(orders.and_then(|name| name.database.as_deref()).unwrap_or_default());

    let rows = wire
        .fetch(&format!(
            include_str!("search_path.sql"),
            table = table,
            schema = schema
        ))
        .await?;
    Ok(rows
        .first()
        .and_then(|row| text(row, "search_path"))
        .unwrap_or_default())
}

pub(crate) async fn list_tables(wire: &mut Wire) -> Result<Vec<TableStatus>, SqlError> {
    let status = |row: &Row| TableStatus {
        name: TableName {
            database: text(row, "qualifier"),
            table: text(row, "relname").unwrap_or_default(),
        },
        qualifier: text(row, "nspname").unwrap_or_default(),
        rows: number(row, "size").unsigned_abs(),
        has_snapshots: true,
        changed_at: None,
        writes: Some(number(row, "writes")),
    };

    Ok(wire
        .fetch(&with_shop_tables(include_str!("statistics.sql")))
        .await?
        .iter()
        .map(status)
        .collect())
}
