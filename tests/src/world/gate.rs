//! Pauses statements at a chosen write, so that tests can arrange races and crashes deterministically.
//!
//! A trigger waits for an advisory lock, which the [`Gate`] holds on a separate connection.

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
    /// `lock_timeout`.
    pub async fn block_at(&self, event: &str) -> Gate {
        let mut lock_holder = PgConnection::connect(&self.database_url).await.expect("a connection");
        execute(&mut lock_holder, &format!("select pg_advisory_lock({LOCK_ID})")).await;

        self.execute(&format!(
            "create function pass_gate() returns trigger language plpgsql set lock_timeout = 0 as $$
             begin
                 perform pg_advisory_xact_lock_shared({LOCK_ID});
                 return case when tg_op = 'DELETE' then old else new end;
             end $$;
             create trigger gate before {event} for each row execute function pass_gate()"
        ))
        .await;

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
