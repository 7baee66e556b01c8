use database::Client;
use tokio_postgres::Row;
use tokio_postgres::types::{FromSql, ToSql};

use crate::StoreError;
use crate::sql::is_connection_error;

/// Runs a query for a single row and returns its first column.
pub(crate) async fn query_value<T>(
    client: &Client,
    query: &str,
    arguments: &[&(dyn ToSql + Sync)],
) -> Result<T, StoreError>
where
    T: for<'a> FromSql<'a>,
{
    let row = client.within(is_connection_error, async |client| {
        client.query_one(&client.prepare_cached(query).await?, arguments).await
    });
    Ok(row.await?.try_get(0)?)
}

/// Runs a statement and returns its rows.
pub(crate) async fn query_rows(
    client: &Client,
    statement: &str,
    arguments: &[&(dyn ToSql + Sync)],
) -> Result<Vec<Row>, StoreError> {
    let rows = client.within(is_connection_error, async |client| {
        client.query(&client.prepare_cached(statement).await?, arguments).await
    });
    Ok(rows.await?)
}
