//! Log of the steps of single orders (`order_trail`), for operators. A step is something that happened without changing
//! the order, such as a query to its gateway. No order depends on the log: steps are written in batches, and in a burst
//! some are left out, because writing all of them would cost about a fifth of the throughput.
//!
//! `StepLog::record` puts steps into a channel without waiting, and `StepLogWriter::run` stores them. `order_steps`
//! reads them for the console, and `delete_old_steps` removes them after a week.

use std::num::NonZeroU32;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use database::{Client, ClientWrapper};
use governor::{DefaultDirectRateLimiter, Quota, RateLimiter};
use postgres_from_row::FromRow;
use time::OffsetDateTime;
use tokio::sync::mpsc;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use crate::StoreError;
use crate::sql::{array_of, excerpt};

/// Log of steps. Clones share the same log. Without a [`StepLogWriter`], steps are dropped.
#[derive(Clone, Default)]
pub struct StepLog {
    inner: Arc<Inner>,
}

struct Inner {
    sender: OnceLock<mpsc::Sender<Step>>,
    /// Limit for steps that every order takes.
    frequent_steps: DefaultDirectRateLimiter,
    left_out: AtomicU64,
}

/// Writer that stores the recorded steps in the database.
pub struct StepLogWriter {
    client: Client,
    receiver: mpsc::Receiver<Step>,
    log: StepLog,
}

/// Step of an order or timer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OrderStep {
    /// A worker received its message from the due queue.
    Received,
    /// A worker sent its message to another lane.
    Forwarded,
    /// A worker called a gateway.
    GatewayQueried,
    /// A worker could not settle the order, and will retry.
    Blocked,
    /// A gateway sent a notification.
    Notified,
    /// A refund took a step.
    Refund,
    /// An endpoint accepted an event.
    Delivered,
    /// An endpoint did not accept an event.
    Undelivered,
}

struct Step {
    subject: String,
    step: OrderStep,
    actor: String,
    detail: String,
    at: Instant,
}

/// Stored step.
#[derive(Debug, Clone, PartialEq, Eq, FromRow)]
pub struct OrderStepRow {
    /// Time of the step, by the database's clock.
    pub at: OffsetDateTime,
    /// Name of the step: `relayed`, `announced`, `came`, `sent_on`, `asked`, `blocked`, `notified`, `refund`,
    /// `delivered` or `undelivered`. The relay writes the first two.
    pub step: String,
    /// Component, gateway or endpoint that took the step.
    pub actor: String,
    /// Details of the step.
    pub detail: String,
}

/// Rate and burst of frequent steps. Further ones are left out.
const FREQUENT_STEPS_PER_SECOND: NonZeroU32 = NonZeroU32::new(100).unwrap();
const FREQUENT_STEPS_BURST: NonZeroU32 = NonZeroU32::new(1_000).unwrap();

/// Maximum number of steps that wait for the writer.
const WAITING_MAX: usize = 8_192;

/// Number of steps from which a batch is written immediately, and the maximum time for which it is collected.
const BATCH_MAX: usize = 512;
const BATCH_TIME: Duration = Duration::from_millis(200);

const DETAIL_CHARACTERS_MAX: usize = 500;

const RETENTION: &str = "7 days";

/// Maximum number of steps that one statement deletes.
const DELETED_MAX: i64 = 10_000;

impl Default for Inner {
    fn default() -> Self {
        let quota = Quota::per_second(FREQUENT_STEPS_PER_SECOND).allow_burst(FREQUENT_STEPS_BURST);
        Self {
            sender: OnceLock::new(),
            frequent_steps: RateLimiter::direct(quota),
            left_out: AtomicU64::new(0),
        }
    }
}

impl OrderStep {
    /// Returns the name in the table `order_trail`.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Received => "came",
            Self::Forwarded => "sent_on",
            Self::GatewayQueried => "asked",
            Self::Blocked => "blocked",
            Self::Notified => "notified",
            Self::Refund => "refund",
            Self::Delivered => "delivered",
            Self::Undelivered => "undelivered",
        }
    }

    /// Returns true for steps that every order or event takes, which may be left out in a burst. Other steps, such as
    /// those about money, are left out only if the channel is full or the write fails.
    fn is_frequent(self) -> bool {
        matches!(self, Self::Received | Self::Forwarded | Self::Blocked | Self::Delivered)
    }
}

impl StepLog {
    /// Returns the writer of this log, or `None` if it has one already.
    #[must_use]
    pub fn writer(&self, client: Client) -> Option<StepLogWriter> {
        let (sender, receiver) = mpsc::channel(WAITING_MAX);
        self.inner.sender.set(sender).ok()?;

        Some(StepLogWriter {
            client,
            receiver,
            log: self.clone(),
        })
    }

    /// Records a step of each of these orders or timers. A step that has effects, such as a published message, happens
    /// `at` its start, so that it precedes them in the history.
    pub fn record<'a>(
        &self,
        step: OrderStep,
        at: Instant,
        actor: &str,
        subjects: impl ExactSizeIterator<Item = &'a str>,
        detail: &str,
    ) {
        let Some(sender) = self.inner.sender.get() else { return };
        let Some(count) = u32::try_from(subjects.len()).ok().and_then(NonZeroU32::new) else {
            return;
        };

        // The orders of a message are recorded or left out together.
        if step.is_frequent() && !matches!(self.inner.frequent_steps.check_n(count), Ok(Ok(()))) {
            self.leave_out(u64::from(count.get()));
            return;
        }

        let detail = excerpt(detail, DETAIL_CHARACTERS_MAX);
        for subject in subjects {
            let step = Step {
                subject: subject.to_owned(),
                step,
                actor: actor.to_owned(),
                detail: detail.clone(),
                at,
            };
            if sender.try_send(step).is_err() {
                self.leave_out(1);
            }
        }
    }

    /// Returns the number of steps that were left out since the start.
    #[must_use]
    pub fn left_out(&self) -> u64 {
        self.inner.left_out.load(Ordering::Relaxed)
    }

    fn leave_out(&self, count: u64) {
        self.inner.left_out.fetch_add(count, Ordering::Relaxed);
    }
}

impl StepLogWriter {
    /// Stores steps until `stop`, and then those that are already recorded.
    pub async fn run(mut self, stop: CancellationToken) {
        let warnings = trace::Throttle::default();
        loop {
            let mut steps = Vec::new();
            let is_last = tokio::select! {
                biased;
                () = stop.cancelled() => true,
                _ = self.receiver.recv_many(&mut steps, BATCH_MAX) => false,
            };

            if is_last {
                while let Ok(step) = self.receiver.try_recv() {
                    steps.push(step);
                }
            } else {
                // After the timeout, the partial batch is written.
                let _ = timeout(BATCH_TIME, self.fill_batch(&mut steps)).await;
            }

            if let Err(error) = self.write(&steps).await {
                self.log.leave_out(steps.len() as u64);
                if let Some(more) = warnings.lets_through("step log") {
                    tracing::warn!(%error, more, "cannot store the steps of orders");
                }
            }

            if is_last {
                return;
            }
        }
    }

    async fn fill_batch(&mut self, steps: &mut Vec<Step>) {
        while steps.len() < BATCH_MAX {
            let received = self.receiver.recv_many(steps, BATCH_MAX).await;
            if received == 0 {
                return;
            }
        }
    }

    async fn write(&self, steps: &[Step]) -> Result<(), StoreError> {
        if steps.is_empty() {
            return Ok(());
        }

        let subjects = array_of(steps, |step| &step.subject);
        let names = array_of(steps, |step| step.step.as_str());
        let actors = array_of(steps, |step| &step.actor);
        let details = array_of(steps, |step| &step.detail);

        let written = self.client.with_connection(async |client| {
            let (server_time, own_time) = read_clocks(client).await?;
            let times: Vec<OffsetDateTime> = steps.iter().map(|step| server_time - (own_time - step.at)).collect();

            let insert = "insert into order_trail (subject, step, actor, detail, at)
                          select * from unnest($1::text[], $2::text[], $3::text[], $4::text[], $5::timestamptz[])";
            let insert = client.prepare_cached(insert).await?;
            client
                .execute(&insert, &[&subjects, &names, &actors, &details, &times])
                .await
        });

        written.await?;
        Ok(())
    }
}

/// Returns the database's time and the corresponding local instant.
///
/// A reading is too late by the latency of its query, which on a busy machine could put a step after the close that it
/// caused. The earliest of three readings is therefore used.
async fn read_clocks(client: &ClientWrapper) -> Result<(OffsetDateTime, Instant), tokio_postgres::Error> {
    let query = client.prepare_cached("select statement_timestamp()").await?;
    let start = Instant::now();
    let time_at_start = async || {
        let sent_after = start.elapsed();
        let server_time: OffsetDateTime = client.query_one(&query, &[]).await?.try_get(0)?;
        Ok(server_time - sent_after)
    };

    let first = time_at_start().await?;
    let second = time_at_start().await?;
    let third = time_at_start().await?;

    Ok((first.min(second).min(third), start))
}

/// Returns the last `count_max` steps of an order or timer, the oldest first.
pub async fn order_steps(client: &Client, subject: &str, count_max: i64) -> Result<Vec<OrderStepRow>, StoreError> {
    let newest = "select at, step, actor, detail from order_trail where subject = $1 order by id desc limit $2";
    let mut steps: Vec<OrderStepRow> = client.query_as(newest, &[&subject, &count_max]).await?;
    steps.sort_by_key(|step| step.at);
    Ok(steps)
}

/// Deletes some of the old steps. Returns true if there may be more.
pub async fn delete_old_steps(client: &Client) -> Result<bool, StoreError> {
    let deleted = client.with_connection(async |client| {
        // The query uses the time of the statement, because PostgreSQL cannot search an index by clock_timestamp(),
        // which may differ per row.
        let newest = format!(
            "select max(at) from (
                 select at from order_trail where at < statement_timestamp() - interval '{RETENTION}'
                 order by at limit $1) oldest"
        );
        let bound: Option<OffsetDateTime> = client.query_one(&newest, &[&DELETED_MAX]).await?.try_get(0)?;
        let Some(bound) = bound else { return Ok(0) };

        // With a constant bound, the planner expects few rows and uses the index.
        client
            .execute("delete from order_trail where at <= $1", &[&bound])
            .await
    });

    Ok(deleted.await? >= DELETED_MAX.unsigned_abs())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn record(log: &StepLog, step: OrderStep, count: usize) {
        let subjects = vec!["A-1"; count];
        log.record(step, Instant::now(), "worker", subjects.into_iter(), "by the lane 30m");
    }

    #[test]
    fn steps_are_not_counted_without_a_writer() {
        let log = StepLog::default();

        record(&log, OrderStep::Received, 10);

        assert_eq!(log.left_out(), 0);
    }

    #[test]
    fn only_frequent_steps_are_rate_limited() {
        let log = StepLog::default();
        // Steps without a writer must not use up the limit.
        record(&log, OrderStep::Received, 10);
        let (sender, mut receiver) = mpsc::channel(WAITING_MAX);
        assert!(log.inner.sender.set(sender).is_ok());

        record(&log, OrderStep::Received, 1_000);
        record(&log, OrderStep::Received, 900);
        assert_eq!(receiver.len(), 1_000);
        assert_eq!(log.left_out(), 900);

        record(&log, OrderStep::GatewayQueried, 2_000);
        assert_eq!(receiver.len(), 3_000);
        assert_eq!(log.left_out(), 900);

        let first = receiver.try_recv().unwrap();
        assert_eq!(first.subject, "A-1");
        assert_eq!(first.detail, "by the lane 30m");
    }
}
