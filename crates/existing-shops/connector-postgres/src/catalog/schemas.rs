//! Finds the schemas and tables that belong to the shop.

use connector_sql::{SqlError, TableStatus};
use shop_file::{Row, TableName};

use super::queries::with_shop_tables;
use crate::values::string;
use crate::wire::Wire;

/// Returns the search path for the shop with this table of orders.
pub(crate) async fn search_path(orders: Option<&TableName>, wire: &mut Wire) -> Result<String, SqlError> {
    let table = string(orders.map_or("", |name| &name.table));
    let schema = string(orders.and_then(|name| name.database.as_deref()).unwrap_or_default());

    let sql = format!(include_str!("search_path.sql"), table = table, schema = schema);
    let rows = wire.fetch(&sql).await?;

    Ok(rows.first().and_then(|row| row.text("search_path")).unwrap_or_default())
}

pub(crate) async fn list_tables(wire: &mut Wire) -> Result<Vec<TableStatus>, SqlError> {
    let rows = wire.fetch(&with_shop_tables(include_str!("statistics.sql"))).await?;
    Ok(rows.iter().map(table_status).collect())
}

fn table_status(row: &Row) -> TableStatus {
    TableStatus {
        name: TableName {
            database: row.text("qualifier"),
            table: row.text("relname").unwrap_or_default(),
        },
        qualifier: row.text("nspname").unwrap_or_default(),
        rows: row.integer_or_zero("size").unsigned_abs(),
        has_snapshots: true,
        changed_at: None,
        writes: Some(row.integer_or_zero("writes")),
    }
}
