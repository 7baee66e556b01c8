//! Pauses statements at a chosen read or write, so that tests can arrange races and crashes deterministically.
//!
//! A trigger or view waits for an advisory lock, which the [`Gate`] holds on a separate connection.

use sqlx::{Connection as _, PgConnection};

use super::World;
use crate::provision::execute;

/// An arbitrary key for the advisory lock.
const LOCK_ID: i64 = 4711;

/// Blocks statements inside the database until it is opened or dropped. See [`World::block_at`].
pub struct Gate {
    lock_holder: PgConnection,
}

impl World {
    /// Makes every `event` (such as `insert on order_log`) wait until the gate is opened, regardless of
    /// `lock_timeout` and `statement_timeout`. The latter is half a second for a close, and fires once per statement.
    pub async fn block_at(&self, event: &str) -> Gate {
        let gate = self.closed_gate().await;

        self.execute(&format!(
            "create function pass_gate() returns trigger language plpgsql set lock_timeout = 0 as $$
             begin
                 begin
                     perform pg_advisory_xact_lock_shared({LOCK_ID});
                 exception when query_canceled then
                     perform pg_advisory_xact_lock_shared({LOCK_ID});
                 end;
                 return case when tg_op = 'DELETE' then old else new end;
             end $$;
             create trigger gate before {event} for each row execute function pass_gate()"
        ))
        .await;

        gate
    }

    /// Makes every statement that reads `table` wait after it has taken its snapshot. The table becomes a view of
    /// `ungated_<table>`, which the test can change meanwhile.
    pub async fn block_reads_of(&self, table: &str) -> Gate {
        let gate = self.closed_gate().await;

        self.execute(&format!(
            "create function pass_gate() returns boolean language sql set lock_timeout = 0
             as 'select true from pg_advisory_xact_lock_shared({LOCK_ID})';
             alter table {table} rename to ungated_{table};
             create view {table} as select * from ungated_{table} where pass_gate()"
        ))
        .await;

        gate
    }

    async fn closed_gate(&self) -> Gate {
        let mut lock_holder = PgConnection::connect(&self.database_url).await.expect("a connection");
        execute(&mut lock_holder, &format!("select pg_advisory_lock({LOCK_ID})")).await;
        Gate { lock_holder }
    }
}

impl Gate {
    /// Lets statements give up after their `lock_timeout`, which for a worker is under a second.
    pub async fn enable_lock_timeout(&mut self) {
        execute(&mut self.lock_holder, "alter function pass_gate() reset lock_timeout").await;
    }

    /// Lets the waiting statements pass, and blocks later ones. Returns when the released transactions have ended.
    pub async fn release_waiters(&mut self) {
        execute(&mut self.lock_holder, &format!("select pg_advisory_unlock({LOCK_ID})")).await;
        execute(&mut self.lock_holder, &format!("select pg_advisory_lock({LOCK_ID})")).await;
    }

    /// Lets all waiting and later statements pass.
    pub async fn open(self) {
        self.lock_holder.close().await.expect("the gate opens");
    }
}
