//! Connections to a world's database, and helpers for queries and assertions.

use std::time::Duration;

use database::{Client, DatabaseUrl, PoolSettings, Purpose};
use sqlx::pool::PoolConnection;
use sqlx::{AssertSqlSafe, Postgres};
use store::check::Audit;

use super::World;

impl World {
    /// Returns the parsed URL of the database.
    #[must_use]
    pub fn url(&self) -> DatabaseUrl {
        DatabaseUrl::parse(&self.database_url.as_str().into()).expect("a database's URL")
    }

    pub(super) fn pool_settings(&self, connections_max: usize, purpose: Purpose) -> PoolSettings {
        PoolSettings {
            connections_max,
            statement_timeout: self.statement_timeout,
            purpose,
        }
    }

    /// Returns a connection pool of the driver that the worker uses.
    #[must_use]
    pub fn client(&self, connections_max: usize, purpose: Purpose) -> Client {
        let client = Client::new(&self.url(), &self.pool_settings(connections_max, purpose)).expect("a pool");
        client.with_response_timeout(self.response_timeout)
    }

    /// Acquires a connection, e.g. for the functions of the `shop` crate.
    ///
    /// # Panics
    /// If no connection is available.
    pub async fn connection(&self) -> PoolConnection<Postgres> {
        self.pool.acquire().await.expect("a connection")
    }

    /// Returns the URL of the database with this search path.
    #[must_use]
    pub fn database_url_in(&self, schema: &str) -> String {
        let separator = if self.database_url.contains('?') { '&' } else { '?' };
        format!("{}{separator}search_path={schema}", self.database_url)
    }

    /// Runs a query that returns a single `bigint`.
    pub async fn query_i64(&self, query: &str) -> i64 {
        sqlx::query_scalar(AssertSqlSafe(query))
            .fetch_one(&self.pool)
            .await
            .expect(query)
    }

    /// Runs one or more SQL statements, which must succeed.
    pub async fn execute(&self, statements: &str) {
        sqlx::raw_sql(AssertSqlSafe(statements))
            .execute(&self.pool)
            .await
            .expect(statements);
    }

    /// Terminates Overdue's database sessions, including those that killed processes have left behind.
    pub async fn terminate_database_sessions(&self) {
        let terminate = "select pg_terminate_backend(pid) from pg_stat_activity
                         where application_name = 'overdue' and datname = current_database()";
        self.execute(terminate).await;
    }

    /// Returns the number of Overdue's sessions that are waiting for a lock.
    pub async fn lock_waiter_count(&self) -> i64 {
        self.query_i64(
            "select count(*) from pg_stat_activity
             where datname = current_database() and wait_event_type = 'Lock' and application_name = 'overdue'",
        )
        .await
    }

    /// Replaces the half minute for which a found payment is left to the shop's own callback.
    pub async fn set_head_start(&self, length: &str) {
        self.execute(&format!(
            "create or replace function overdue_recordable_at(paid_at timestamptz, found_at timestamptz)
             returns timestamptz language sql stable as $$ select least(paid_at, found_at) + interval '{length}' $$"
        ))
        .await;
    }

    /// Lets Overdue record found payments at once, for a shop without a callback.
    pub async fn skip_head_start(&self) {
        self.set_head_start("0").await;
    }

    /// Expires all leases on outbox rows, so that a new relay can immediately take over from a killed one.
    pub async fn expire_leases(&self) {
        self.execute("update outbox set claimed_until = clock_timestamp()")
            .await;
    }

    /// Skips the two minutes for which refunds stay claimed after their process was killed or stopped.
    pub async fn expire_refund_claims(&self) {
        let expire = "update refunds set next_attempt_at = now()
                      where state in ('requested', 'processing') and next_attempt_at > now()";
        self.execute(expire).await;
    }

    /// Asserts that the audit finds no inconsistency.
    pub async fn assert_audit_clean(&self) {
        let audit = self.audit_report().await;
        assert!(audit.clean, "{audit:#?}");
    }

    /// Runs the audit and returns its report.
    pub async fn audit_report(&self) -> Audit {
        let client = self.client(1, Purpose::Shop);
        store::check::audit(&client, Duration::from_secs(3600))
            .await
            .expect("the audit runs")
    }

    /// Asserts that no deadlock has occurred in the database.
    pub async fn assert_no_deadlocks(&self) {
        let deadlocks = "select deadlocks from pg_stat_database where datname = current_database()";
        assert_eq!(self.query_i64(deadlocks).await, 0);
    }
}
