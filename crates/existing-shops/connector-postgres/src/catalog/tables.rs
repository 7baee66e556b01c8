//! Reads the definition of a table.

use connector_sql::SqlError;
use shop_file::{Column, Index, KeyType, Row, Table, TableName, Triggers};

use super::queries::with_target;
use crate::wire::Wire;

pub(crate) async fn table(name: &TableName, wire: &mut Wire) -> Result<Table, SqlError> {
    let queries = [
        include_str!("table.sql"),
        include_str!("columns.sql"),
        include_str!("indexes.sql"),
    ];
    let [mut tables, columns, index_parts] = wire.fetch_each(queries.map(|query| with_target(name, query))).await?;

    let Some(table) = tables.pop() else {
        return Err(SqlError::misconfigured(format!("the table {name} does not exist")));
    };

    Ok(Table {
        may_be_view: table.is_true("may_be_view"),
        cascades_deletes: table.is_true("cascades_deletes"),
        cascades_updates: table.is_true("cascades_updates"),
        columns: columns.iter().map(column).collect(),
        indexes: index_parts
            .chunk_by(|one, other| one.get("id") == other.get("id"))
            .map(index)
            .collect(),
        triggers: triggers(&table),
    })
}

fn triggers(table: &Row) -> Triggers {
    if table.is_true("has_deferred_triggers") {
        Triggers::Deferred
    } else if table.is_true("has_triggers") {
        Triggers::Present
    } else {
        Triggers::Absent
    }
}

fn column(row: &Row) -> Column {
    let type_name = row.text("type_name").unwrap_or_default();

    Column {
        name: row.text("name").unwrap_or_default(),
        key_type: match type_name.as_str() {
            "smallint" | "integer" | "bigint" => Some(KeyType::Integer),
            "text" | "character varying" => row.text("collation_id").map(KeyType::Text),
            "uuid" => Some(KeyType::Uuid),
            _ => None,
        },
        type_name,
        is_generated_id: row.is_true("is_generated_id"),
        is_derived: row.is_true("is_derived"),
    }
}

fn index(parts: &[Row]) -> Index {
    Index {
        is_primary: parts[0].is_true("is_primary"),
        is_unique: parts[0].is_true("is_unique"),
        columns: parts
            .iter()
            .filter_map(|part| part.text("name"))
            .map(|name| name.to_lowercase())
            .collect(),
    }
}
