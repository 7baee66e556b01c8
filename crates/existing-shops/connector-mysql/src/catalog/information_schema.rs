//! Helpers for queries of the catalog.

use connector_sql::{Account, SqlError};
use shop_file::{Query, TableName};
use sqlx::mysql::MySqlConnection;

use crate::wire::{fetch, run_text};

pub(crate) async fn account(connection: &mut MySqlConnection) -> Result<Account, SqlError> {
    let mut rows = run_text("select current_user(), database()", connection).await?;
    let row = rows.pop().unwrap_or_default();
    let [user, database] = row.columns();

    Ok(Account {
        user: user.to_string(),
        database: database.to_string(),
    })
}

/// One-column query of `information_schema` about a single table.
pub(super) struct TableQuery {
    /// SQL up to the condition on the table, so ending with `where` or `and`.
    pub(super) select: &'static str,
    pub(super) database_column: &'static str,
    pub(super) table_column: &'static str,
}

impl TableQuery {
    /// Runs the query for a table, whose name must include its database.
    pub(super) async fn fetch(
        self,
        name: &TableName,
        connection: &mut MySqlConnection,
    ) -> Result<Vec<String>, SqlError> {
        let mut query = Query::new(self.select);
        query
            .text(&format!(" {} = ", self.database_column))
            .string(name.database.as_deref().unwrap_or_default())
            .text(&format!(" and {} = ", self.table_column))
            .string(&name.table);

        let rows = fetch(&query, connection).await?;
        Ok(rows.iter().map(|row| row.at(0).to_string()).collect())
    }
}
