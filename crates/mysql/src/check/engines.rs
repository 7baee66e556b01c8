//! Part of `overdue shop check` that reports tables without transactions, such as those of MyISAM. Their changes cannot
//! be rolled back, so a failed close would stay half done, and a trial close would change them for good.

use std::collections::BTreeSet;

use sqlx::mysql::MySqlConnection;

use super::examination::Check;
use crate::connection::ShopError;
use crate::statement::{Query, Statement, TableUse, quoted};
use crate::value::Row;

/// Table that a close changes, directly or through a view or a trigger.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Table {
    database: String,
    name: String,
}

impl Table {
    /// Returns a table that a statement names, in `database` unless it names another.
    fn of(used: TableUse, database: &str) -> Self {
        Self { database: used.database.unwrap_or_else(|| database.to_owned()), name: used.name }
    }
}

impl Check<'_> {
    /// Reports tables that a close changes and that have no transactions.
    pub(super) async fn examine_engines(&mut self) -> Result<(), ShopError> {
        let database = Query::new("select database()").row(self.connection).await?.at(0).to_string();
        let changes = self.file.changes();
        let changes = changes.map(|change| (change.statement.line, changed_tables(&change.statement, &database)));
        let mut unchecked: Vec<(usize, Table)> =
            changes.flat_map(|(line, tables)| tables.into_iter().map(move |table| (line, table))).collect();
        let mut seen = BTreeSet::new();
        while let Some((line, table)) = unchecked.pop() {
            if !seen.insert(table.clone()) {
                continue;
            }
            if let Some(engine) = unsafe_engine(self.connection, &table).await? {
                let name = format!("{}.{}", quoted(&table.database), quoted(&table.name));
                let problem = format!("the table {} has the engine {engine}, which has no transactions", table.name);
                let advice = format!("without them, a close can be left half done: alter table {name} engine = InnoDB");
                self.report.fault(Some(line), problem, advice);
            }
            unchecked.extend(changed_with(self.connection, &table).await?.into_iter().map(|table| (line, table)));
        }
        Ok(())
    }
}

fn changed_tables(statement: &Statement, database: &str) -> Vec<Table> {
    statement.tables().into_iter().filter(|used| used.is_changed).map(|used| Table::of(used, database)).collect()
}

/// Returns the engine of a table if it has no transactions.
async fn unsafe_engine(connection: &mut MySqlConnection, table: &Table) -> Result<Option<String>, ShopError> {
    let engine =
        "select t.engine from information_schema.tables t join information_schema.engines e on e.engine = t.engine
                  where e.transactions <> 'YES'";
    let rows = rows_about(connection, engine, ["t.table_schema", "t.table_name"], table).await?;
    Ok(rows.first().map(|row| row.at(0).to_string()))
}

/// Returns the tables that change with this one: those of a view, and those that its triggers change.
async fn changed_with(connection: &mut MySqlConnection, table: &Table) -> Result<Vec<Table>, ShopError> {
    let view = "select view_definition from information_schema.views where true";
    let mut tables = Vec::new();
    for row in rows_about(connection, view, ["table_schema", "table_name"], table).await? {
        let Ok(definition) = Statement::parse(&row.at(0).to_string(), 0) else { continue };
        tables.extend(definition.tables().into_iter().map(|used| Table::of(used, &table.database)));
    }
    let triggers = "select action_statement from information_schema.triggers where true";
    for row in rows_about(connection, triggers, ["event_object_schema", "event_object_table"], table).await? {
        for part in row.at(0).to_string().split(';') {
            // A statement may follow words such as `begin` or `if … then`.
            let starts =
                ["insert", "update", "delete", "replace"].iter().filter_map(|verb| part.to_lowercase().find(verb));
            let statement = starts.min().and_then(|start| Statement::parse(part.get(start..)?, 0).ok());
            tables.extend(statement.iter().flat_map(|statement| changed_tables(statement, &table.database)));
        }
    }
    Ok(tables)
}

/// Runs `select`, a query of `information_schema` that ends with a condition, for one table. `columns` are the two
/// columns of the query that hold the name of the database and the name of the table.
async fn rows_about(
    connection: &mut MySqlConnection,
    select: &str,
    columns: [&str; 2],
    table: &Table,
) -> Result<Vec<Row>, ShopError> {
    let mut query = Query::new(&format!("{select} and {} = ", columns[0]));
    query.string(&table.database).text(&format!(" and {} = ", columns[1]));
    Ok(query.string(&table.name).rows(connection).await?)
}
