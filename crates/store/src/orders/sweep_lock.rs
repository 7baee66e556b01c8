//! Lock by which one process leads the sweep.

use std::time::Duration;

use database::{Client, ClientWrapper};
use order::compare_clocks;
use time::OffsetDateTime;
use tokio::time::timeout;

use crate::StoreError;

/// Lock that the leader of the sweep holds. It is an advisory lock of the database on a connection of its own. If that
/// connection ends, another process can acquire the lock. A process does not lead if its clock differs from the
/// database's, because a wrong clock would make all orders or none seem overdue.
pub struct SweepLock {
    connection: ClientWrapper,
    answer_timeout: Duration,
}

/// SQL expression for the key of the advisory lock. Each schema has a key of its own. That of `public` is `overdue!` in
/// ASCII, because versions without keys per schema use it everywhere, and they may run beside this one. Other programs
/// must not use these keys in the same database.
const KEY: &str = "coalesce((
    select hashtextextended('overdue.sweep', n.oid::bigint) from pg_class c join pg_namespace n on n.oid = c.relnamespace
    where c.oid = to_regclass('overdue_migrations') and n.nspname <> 'public'), 8031718527447950625)";

impl SweepLock {
    /// Acquires the lock. Returns `None` if another process holds it.
    ///
    /// # Errors
    /// [`StoreError`] if the database cannot be queried, or the clocks differ.
    pub async fn acquire(client: &Client) -> Result<Option<Self>, StoreError> {
        // The connection leaves the pool for good: in the pool, it would serve other calls and keep the lock.
        let lock = Self {
            connection: client.take().await?,
            answer_timeout: client.answer_timeout(),
        };
        let is_acquired = lock.query(&format!("pg_try_advisory_lock({KEY})")).await?;
        Ok(is_acquired.then_some(lock))
    }

    /// Checks that the connection still holds the lock, and that the clocks agree.
    ///
    /// # Errors
    /// [`StoreError`] if this process must not lead the sweep.
    pub async fn check(&self) -> Result<(), StoreError> {
        let is_held = format!(
            "exists (select from ({}) holder where pid = pg_backend_pid())",
            sweep_lock_holders()
        );
        match self.query(&is_held).await? {
            true => Ok(()),
            false => Err(StoreError::Unavailable(
                "the connection does not hold the sweep's lock".to_owned(),
            )),
        }
    }

    /// Evaluates an SQL condition on the lock's connection. Fails if the clocks of database and process differ.
    async fn query(&self, condition: &str) -> Result<bool, StoreError> {
        let statement = format!("select {condition}, clock_timestamp()");
        let row = timeout(self.answer_timeout, self.connection.query_one(&statement, &[])).await;
        let no_answer = || StoreError::Unavailable(format!("no answer within {} ms", self.answer_timeout.as_millis()));
        let row = row.map_err(|_| no_answer())??;
        compare_clocks(row.try_get(1)?, OffsetDateTime::now_utc())
            .map_err(|difference| StoreError::Unavailable(difference.to_string()))?;
        Ok(row.try_get(0)?)
    }
}

/// Returns true if a process leads the sweep.
pub async fn has_sweep_leader(client: &Client) -> Result<bool, StoreError> {
    Ok(client
        .query_value(&format!("select exists ({})", sweep_lock_holders()), &[])
        .await?)
}

/// Returns a query for the connections that hold the lock. `pg_locks` shows a 64-bit key in two halves, `classid` and
/// `objid`. `objsubid = 1` leaves out advisory locks with two 32-bit keys, which use the same columns.
pub(crate) fn sweep_lock_holders() -> String {
    format!(
        "select pid from pg_locks
         where locktype = 'advisory' and granted and ((classid::bigint << 32) | objid::bigint) = {KEY} and objsubid = 1
           and database = (select oid from pg_database where datname = current_database())"
    )
}

#[cfg(test)]
mod tests {
    use super::KEY;

    #[test]
    fn the_schema_public_has_the_key_of_earlier_versions() {
        assert!(KEY.contains(&i64::from_be_bytes(*b"overdue!").to_string()));
    }
}
