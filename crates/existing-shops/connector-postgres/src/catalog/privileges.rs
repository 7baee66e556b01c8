//! Writes the `grant` statements that the user needs.

use connector_sql::SqlError;
use shop_file::TableName;

use super::queries::{with_shop_tables, with_target};
use crate::values::string;
use crate::wire::Wire;

pub(crate) async fn grants(privileges: &[&str], table: &TableName, wire: &mut Wire) -> Result<Vec<String>, SqlError> {
    let list = string(&privileges.join(", "));
    let select = format!(
        include_str!("grants.sql"),
        privileges = list,
        inserts = privileges.contains(&"insert")
    );

    statements(&with_target(table, &select), wire).await
}

/// Returns the grants for reading a schema, or with `None` the schemas of the search path.
pub(crate) async fn missing_read_grant(schema: Option<&str>, wire: &mut Wire) -> Result<Option<String>, SqlError> {
    let schema = schema.map_or_else(|| "any (current_schemas(false))".to_owned(), string);
    let select = format!(
        "select distinct format('grant select on all tables in schema %I to %I;', nspname, current_user)
         from shop_tables where nspname = {schema} and not has_table_privilege(oid, 'select')"
    );

    let grants = statements(&with_shop_tables(&select), wire).await?;
    if grants.is_empty() {
        return Ok(None);
    }

    Ok(Some(grants.join(" ")))
}

async fn statements(select: &str, wire: &mut Wire) -> Result<Vec<String>, SqlError> {
    let rows = wire.fetch(select).await?;
    Ok(rows.iter().map(|row| row.at(0).to_string()).collect())
}
