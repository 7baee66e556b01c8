//! Reads the definition of a table.

use connector::ErrorKind;
use shop_file::{Column, Index, KeyType, Row, Table, TableName, Triggers};
use sql_connector::SqlError;

use super::queries::{is_true, text, with_target};
use crate::wire::Wire;

pub(crate) async fn table(name: &TableName, wire: &mut Wire) -> Result<Table, SqlError> {
    let Some(table) = wire.fetch(&with_target(name, include_str!("table.sql"))).await?.pop() else {
        return Err(SqlError::new(
            ErrorKind::Misconfigured,
            format!("the table {name} does not exist"),
        ));
    };
    let columns = wire.fetch(&with_target(name, include_str!("columns.sql"))).await?;
    let index_parts = wire.fetch(&with_target(name, include_str!("indexes.sql"))).await?;

    Ok(Table {
        may_be_view: is_true(&table, "may_be_view"),
        cascades_deletes: is_true(&table, "cascades_deletes"),
        cascades_updates: is_true(&table, "cascades_updates"),
        columns: columns.iter().map(column).collect(),
        indexes: index_parts
            .chunk_by(|one, other| one.get("id") == other.get("id"))
            .map(index)
            .collect(),
        triggers: match (
            is_true(&table, "has_triggers"),
            is_true(&table, "has_deferred_triggers"),
        ) {
            (_, true) => Triggers::Deferred,
            (true, false) => Triggers::Present,
            (false, false) => Triggers::Absent,
        },
    })
}

fn column(row: &Row) -> Column {
    let type_name = text(row, "type_name").unwrap_or_default();

    Column {
        name: text(row, "name").unwrap_or_default(),
        key_type: match type_name.as_str() {
            "smallint" | "integer" | "bigint" => Some(KeyType::Integer),
            "text" | "character varying" => text(row, "collation_id").map(KeyType::Text),
            "uuid" => Some(KeyType::Uuid),
            _ => None,
        },
        type_name,
        is_generated_id: is_true(row, "is_generated_id"),
        is_derived: is_true(row, "is_derived"),
    }
}

fn index(parts: &[Row]) -> Index {
    Index {
        is_primary: is_true(&parts[0], "is_primary"),
        is_unique: is_true(&parts[0], "is_unique"),
        columns: parts
            .iter()
            .filter_map(|part| text(part, "name"))
            .map(|name| name.to_lowercase())
            .collect(),
    }
}
