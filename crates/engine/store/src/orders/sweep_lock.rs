//! Lock by which one process leads the sweep.

use std::time::Duration;

use database::{Client, ClientWrapper};
use order::compare_clocks;
use time::OffsetDateTime;
use tokio::time::timeout;

use crate::StoreError;

/// Lock that the leader of the sweep holds. It is a PostgreSQL advisory lock on a dedicated connection. If that
/// connection ends, another process can acquire the lock. A process does not lead if its clock differs from the
/// database's, because a wrong clock would make all orders or none seem overdue.
pub struct SweepLock {
    connection: ClientWrapper,
    response_timeout: Duration,
}

/// SQL expression for the key of the advisory lock, which differs per schema. The key of `public` is `overdue!` in
/// ASCII, because older versions use it for every schema, and they may run alongside this one. Other programs
/// must not use these keys in the same database.
const KEY: &str = "coalesce((
    select hashtextextended('overdue.sweep', n.oid::bigint)
    from pg_class c join pg_namespace n on n.oid = c.relnamespace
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
            response_timeout: client.response_timeout(),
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

        if !self.query(&is_held).await? {
            let problem = "the connection does not hold the sweep's lock";
            return Err(StoreError::Unavailable(problem.to_owned()));
        }

        Ok(())
    }

    /// Lets another process take the lock, after which [`Self::check`] fails. If the database does not respond, the
    /// lock is released when this value is dropped.
    pub async fn release(&self) {
        let _ = self.query(&format!("pg_advisory_unlock({KEY})")).await;
    }

    /// Evaluates an SQL condition on the lock's connection. Fails if the clocks of database and process differ.
    async fn query(&self, condition: &str) -> Result<bool, StoreError> {
        let statement = format!("select {condition} as is_true, clock_timestamp() as now");
        let Ok(result) = timeout(self.response_timeout, self.connection.query_one(&statement, &[])).await else {
            let problem = format!("no response within {} ms", self.response_timeout.as_millis());
            return Err(StoreError::Unavailable(problem));
        };
        let row = result?;

        compare_clocks(row.try_get("now")?, OffsetDateTime::now_utc())
            .map_err(|difference| StoreError::Unavailable(difference.to_string()))?;

        Ok(row.try_get("is_true")?)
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
pub fn sweep_lock_holders() -> String {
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
