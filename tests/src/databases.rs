//! A pool of reusable databases. Copying the template and dropping the copy takes longer than most tests of a
//! statement, so a finished test returns its database to the pool.
//!
//! A returned database is emptied, and then compared with the template. It is reused only if both are equal, so a test
//! may change anything. A spare database has a name of its own, which no process of an earlier test can connect to.

use std::collections::VecDeque;
use std::sync::OnceLock;

use parking_lot::Mutex;
use sqlx::{AssertSqlSafe, Connection as _, PgConnection};

use crate::env;
use crate::servers::{administer, with_path};

/// An empty database with the schema.
struct Spare {
    /// URL of the server that it is on.
    server: String,
    name: String,
}

static SPARES: Mutex<VecDeque<Spare>> = Mutex::new(VecDeque::new());

/// The state that a database must return to.
struct CleanState {
    /// Tables that the migrations fill. They are compared instead of emptied.
    filled_tables: Vec<String>,
    /// Query that returns the `fingerprint` in an equal database.
    query: String,
    fingerprint: String,
}

static CLEAN_STATE: OnceLock<CleanState> = OnceLock::new();

/// Records the state of the template. Without this call, no database is reused.
pub(crate) async fn record_clean_state(template: &mut PgConnection) -> Result<(), sqlx::Error> {
    let filled = "select oid::regclass::text from pg_class
                  where relnamespace = 'public'::regnamespace and relkind = 'r' and pg_relation_size(oid) > 0";
    let filled_tables: Vec<String> = sqlx::query_scalar(filled).fetch_all(&mut *template).await?;

    // A reset also clears the statistics of writes, so that autovacuum leaves the template as it is.
    remove_data(template, &filled_tables, Truncate::AllTables).await?;

    let query: String = sqlx::query_scalar(include_str!("databases/fingerprint.sql"))
        .bind(&filled_tables)
        .fetch_one(&mut *template)
        .await?;
    let fingerprint = fingerprint(template, &query).await?;

    CLEAN_STATE.get_or_init(|| CleanState {
        filled_tables,
        query,
        fingerprint,
    });
    Ok(())
}

/// Gives a spare database this name. Returns false if there is none.
pub(crate) async fn take(name: &str) -> bool {
    let server = env("OVERDUE_DATABASE_URL");
    let spare = {
        let mut spares = SPARES.lock();
        let index = spares.iter().position(|spare| spare.server == server);
        index.and_then(|index| spares.remove(index))
    };

    match spare {
        Some(spare) => rename(&spare.name, name).await.is_ok(),
        None => false,
    }
}

/// Moves a database into the pool as `spare_name`. If the result is false, it cannot be reused, and the caller must
/// drop it under both names.
pub(crate) async fn give_back(name: &str, spare_name: &str) -> bool {
    let Some(clean) = CLEAN_STATE.get() else {
        return false;
    };
    if detach(name, spare_name).await.is_err() || !reset(spare_name, clean).await.unwrap_or(false) {
        return false;
    }

    SPARES.lock().push_back(Spare {
        server: env("OVERDUE_DATABASE_URL"),
        name: spare_name.to_owned(),
    });
    true
}

/// Ends the sessions of a database and renames it. Clients that reconnect meanwhile are rejected.
async fn detach(name: &str, new_name: &str) -> Result<(), sqlx::Error> {
    administer(format!("alter database {name} allow_connections false")).await?;
    administer(format!(
        "select pg_terminate_backend(pid) from pg_stat_activity where datname = '{name}'"
    ))
    .await?;

    rename(name, new_name).await
}

async fn rename(name: &str, new_name: &str) -> Result<(), sqlx::Error> {
    administer(format!(
        "alter database {name} rename to {new_name}; alter database {new_name} allow_connections true"
    ))
    .await
}

/// Removes the data of a test. Returns true if the database then equals the template.
async fn reset(name: &str, clean: &CleanState) -> Result<bool, sqlx::Error> {
    let mut connection = PgConnection::connect(&with_path(&env("OVERDUE_DATABASE_URL"), name)).await?;

    remove_data(&mut connection, &clean.filled_tables, Truncate::UsedTables).await?;

    let is_clean = fingerprint(&mut connection, &clean.query).await? == clean.fingerprint;
    connection.close().await?;
    Ok(is_clean)
}

#[derive(PartialEq)]
enum Truncate {
    UsedTables,
    /// For the template, because a new index and a truncated one have different statistics.
    AllTables,
}

async fn remove_data(connection: &mut PgConnection, kept: &[String], truncate: Truncate) -> Result<(), sqlx::Error> {
    let statements: String = sqlx::query_scalar(include_str!("databases/reset.sql"))
        .bind(kept)
        .bind(truncate == Truncate::AllTables)
        .fetch_one(&mut *connection)
        .await?;

    sqlx::raw_sql(AssertSqlSafe(statements)).execute(connection).await?;
    Ok(())
}

async fn fingerprint(connection: &mut PgConnection, query: &str) -> Result<String, sqlx::Error> {
    sqlx::query_scalar(AssertSqlSafe(query)).fetch_one(connection).await
}

#[cfg(test)]
mod tests;
