//! [`Stage`], the environment of one benchmark run.
//!
//! A typical run seeds orders, starts Overdue, waits until the orders are closed, and ends with an audit.

mod processes;
mod seed;

use std::time::Duration;

use anyhow::{Result, ensure};
use sqlx::AssertSqlSafe;
use tests::{World, wait_for_zero};
use time::OffsetDateTime;

pub(crate) use self::processes::{Running, SweepWork};
pub(crate) use self::seed::Orders;
use crate::results::Lateness;
use crate::servers::Servers;

/// A fresh database and virtual host on the local servers.
pub(crate) struct Stage {
    pub(crate) world: World,
    pub(crate) servers: Servers,
}

impl Stage {
    pub(crate) async fn new(servers: &Servers) -> Self {
        let world = match &servers.program {
            Some(program) => World::installed_by(program, &[]).await,
            None => World::new().await,
        };

        Self {
            world,
            servers: servers.clone(),
        }
    }

    /// Makes the database that of a running deployment. A first start would examine every pending order.
    pub(crate) async fn register_first_start(&self) -> Result<()> {
        let running = self.start_quietly(&["--only", "worker"], "consuming").await?;
        self.stop(running).await
    }

    /// Returns the current time by the database's clock.
    pub(crate) async fn now(&self) -> Result<OffsetDateTime> {
        self.seconds_from_now(0.0).await
    }

    /// Returns a time relative to the database's clock. `seconds` may be negative.
    pub(crate) async fn seconds_from_now(&self, seconds: f64) -> Result<OffsetDateTime> {
        let query = "select clock_timestamp() + $1 * interval '1 second'";
        Ok(sqlx::query_scalar(query)
            .bind(seconds)
            .fetch_one(&self.world.pool)
            .await?)
    }

    /// Sleeps until the database's clock reaches `time`.
    pub(crate) async fn sleep_until(&self, time: OffsetDateTime) -> Result<()> {
        let remaining = time - self.now().await?;
        tokio::time::sleep(Duration::try_from(remaining).unwrap_or_default()).await;
        Ok(())
    }

    /// Runs a query that returns a single timestamp.
    pub(crate) async fn query_time(&self, query: &'static str) -> Result<OffsetDateTime> {
        Ok(sqlx::query_scalar(query).fetch_one(&self.world.pool).await?)
    }

    /// Runs the database's maintenance ahead of time, so that it does not disturb the measurement.
    pub(crate) async fn vacuum_and_checkpoint(&self) -> Result<()> {
        for statement in [
            "vacuum (analyze) orders",
            "vacuum (analyze) order_items",
            "vacuum (analyze) inventory",
            "checkpoint",
        ] {
            sqlx::raw_sql(AssertSqlSafe(statement))
                .execute(&self.world.pool)
                .await?;
        }
        Ok(())
    }

    /// Fails if the deadline has passed, which means that the setup was too slow for a valid measurement.
    pub(crate) async fn ensure_before(&self, deadline: OffsetDateTime) -> Result<()> {
        let remaining = deadline - self.now().await?;
        ensure!(
            remaining.is_positive(),
            "the setup did not finish before the deadline: {remaining}"
        );
        Ok(())
    }

    /// Waits until a query returns the expected count.
    pub(crate) async fn wait_for_count(&self, description: &str, query: &str, expected: i64) {
        wait_for_zero(description, async || {
            self.world.query_i64(query).await.abs_diff(expected)
        })
        .await;
    }

    pub(crate) async fn wait_until_all_closed(&self) {
        let pending = "select count(*) from orders where status = 'pending'";
        self.wait_for_count("all orders are closed", pending, 0).await;
    }

    pub(crate) async fn wait_until_timeouts_published(&self) {
        let timeouts = "select count(*) from outbox where event is null";
        self.wait_for_count("all timeouts are published", timeouts, 0).await;
    }

    pub(crate) async fn wait_until_outbox_empty(&self) {
        let rows = "select count(*) from outbox";
        self.wait_for_count("the outbox is empty", rows, 0).await;
    }

    /// Returns the time from deadline to close for the orders whose IDs have this prefix.
    pub(crate) async fn lateness(&self, prefix: &str) -> Result<Lateness> {
        let query =
            format!("select closed_at - payment_deadline from orders where status = 'closed' and id like '{prefix}%'");
        self.percentiles(&query).await
    }

    /// Returns the percentiles of the intervals that a query selects.
    pub(crate) async fn percentiles(&self, intervals: &str) -> Result<Lateness> {
        let query = format!(
            "select percentile_cont(0.5) within group (order by ms),
                    percentile_cont(0.99) within group (order by ms),
                    max(ms)
             from (select (extract(epoch from delay) * 1000)::float8 as ms from ({intervals}) d (delay)) x"
        );
        let (p50_ms, p99_ms, max_ms) = sqlx::query_as(AssertSqlSafe(query)).fetch_one(&self.world.pool).await?;

        Ok(Lateness { p50_ms, p99_ms, max_ms })
    }
}
