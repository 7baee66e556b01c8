//! Finds a table's primary key in `information_schema`. Only statements on a table with an integer key are combined
//! (`KeyedUpdate`) or divided into ranges (`RangedSelect`).

use sqlx::mysql::MySqlConnection;

use super::{Query, TableUse};

impl TableUse {
    /// Returns the column, in lower case, that is an integer and the whole primary key of the table.
    pub(crate) async fn integer_key(&self, connection: &mut MySqlConnection) -> Result<Option<String>, sqlx::Error> {
        let key = self.columns(connection, "statistics where index_name = 'PRIMARY'").await?;
        let integers = "columns where data_type in ('tinyint', 'smallint', 'mediumint', 'int', 'bigint')";
        let integers = self.columns(connection, integers).await?;
        Ok(<[String; 1]>::try_from(key).ok().map(|[column]| column).filter(|column| integers.contains(column)))
    }

    /// Returns the names of this table's columns that `source` lists: a table of `information_schema` with a `where`.
    async fn columns(&self, connection: &mut MySqlConnection, source: &str) -> Result<Vec<String>, sqlx::Error> {
        let mut query = Query::new(&format!("select column_name from information_schema.{source} and table_name = "));
        query.string(&self.name).text(" and table_schema = ");
        match &self.database {
            Some(database) => query.string(database),
            None => query.text("database()"),
        };
        Ok(query.rows(connection).await?.iter().map(|row| row.at(0).to_string().to_lowercase()).collect())
    }
}
