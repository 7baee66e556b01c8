//! Finds tables without transactions, such as those of MyISAM, also behind the views and triggers that the user can
//! read. Any others show up when a trial's rollback is incomplete.

use std::collections::BTreeSet;

use connector_sql::SqlError;
use shop_file::{Catalog, Statement, Syntax, TableName};
use sqlx::mysql::MySqlConnection;
use support::finding::{Code, Finding};

use super::information_schema::{TableQuery, account};
use super::triggers::trigger_bodies;

const UNSAFE_ENGINE: TableQuery = TableQuery {
    select: "select t.engine from information_schema.tables t
        join information_schema.engines e on e.engine = t.engine where e.transactions <> 'YES' and",
    database_column: "t.table_schema",
    table_column: "t.table_name",
};

const VIEW_DEFINITION: TableQuery = TableQuery {
    select: "select view_definition from information_schema.views where",
    database_column: "table_schema",
    table_column: "table_name",
};

/// Reports the tables without transactions that change together with this one.
pub(crate) async fn engine_problems(
    name: &TableName,
    connection: &mut MySqlConnection,
) -> Result<Vec<Finding>, SqlError> {
    let account = account(connection).await?;
    let mut unchecked = vec![name.within(&account.database)];
    let mut seen = BTreeSet::new();
    let mut findings = Vec::new();

    while let Some(name) = unchecked.pop() {
        if !seen.insert(name.clone()) {
            continue;
        }

        for engine in UNSAFE_ENGINE.fetch(&name, connection).await? {
            let problem = format!(
                "the table {} has the engine {engine}, which has no transactions",
                name.table
            );
            let advice = format!(
                "without them, a close can be left half done: alter table {} engine = InnoDB",
                name.quoted(Syntax::MySql)
            );

            findings.push(Finding::new(
                Code::TableWithoutTransactions,
                name.to_string(),
                problem,
                advice,
            ));
        }

        unchecked.extend(changed_with(&name, connection).await?);
    }

    Ok(findings)
}

/// Returns the tables of a view, and those that the triggers of a table change.
async fn changed_with(name: &TableName, connection: &mut MySqlConnection) -> Result<Vec<TableName>, SqlError> {
    let database = name.database.as_deref().unwrap_or_default();
    let mut tables = Vec::new();

    for definition in VIEW_DEFINITION.fetch(name, connection).await? {
        let Ok(view) = Statement::parse(&definition, 0, Syntax::MySql) else {
            continue;
        };

        tables.extend(view.tables().iter().map(|table| table.name.within(database)));
    }

    for body in trigger_bodies(name, connection).await? {
        for change in body.split(';').filter_map(embedded_change) {
            let changed = change.changed_tables(&Catalog::new());
            tables.extend(changed.iter().map(|table| table.name.within(database)));
        }
    }

    Ok(tables)
}

/// Parses the change in one statement of a trigger's body, skipping leading words such as `begin` or `if … then`.
fn embedded_change(part: &str) -> Option<Statement> {
    let lower_case = part.to_ascii_lowercase();
    let starts = ["insert", "replace", "update", "delete"]
        .into_iter()
        .flat_map(|verb| lower_case.match_indices(verb));

    starts
        .filter_map(|(start, _)| Statement::parse(&part[start..], 0, Syntax::MySql).ok())
        .find(|change| change.action().is_some())
}
