//! Closes a batch of orders, and isolates the orders that fail, so that they do not block the others.
//!
//! The batch is divided into *parts* of one transaction each, which wait in a queue. A part consists of *groups*:
//! orders that share a trade, and close together or not at all. If a part fails, it is split and queued again, until
//! the failing groups are found and set aside.
//!
//! A failure counts against an order only if another order of the batch has closed. Until then, the shop file or the
//! database may be the cause, so the call as a whole fails.
//!
//! The worker does not bisect such a batch again. It tries single orders, to tell an outage from faulty orders.

use std::collections::{HashMap, VecDeque};
use std::time::{Duration, Instant};

use connector::{CloseGuard, CloseResult, Closed, ErrorKind, OrderError};
use order::OrderId;
use shop_types::Revision;
use time::OffsetDateTime;

use super::parts::{Part, divide_into_parts};
use super::transaction::{Closer, Committed, DueGroup};
use crate::driver::SqlError;

/// Time after which a failed part is not halved further. Its orders count as locked, so that they are retried later.
const BISECTION_MAX: Duration = Duration::from_secs(10);

/// Time after which no further transaction starts. After 30 s, other processes assume that the call has ended.
const CALL_MAX: Duration = Duration::from_secs(20);

/// Number of failures without a close after which the next part comes from elsewhere in the batch. Adjacent orders
/// often fail for the same reason, such as a deleted SKU.
const SAMPLE_AFTER_FAILURES: usize = 4;

/// Number of failures after which a call ends if no order was closed.
const FAILURES_MAX: usize = 64;

/// Progress of one call.
struct Batch {
    started: Instant,
    /// Start of `BISECTION_MAX`. The first close restarts it, because finding that order may have used it up.
    bisecting_since: Instant,
    /// Last time that the database has reported. Until a part succeeds, it is this machine's time.
    database_time: OffsetDateTime,
    database_time_read_at: Instant,
    /// Parts that have yet to run.
    queue: VecDeque<Part>,
    /// Groups that were set aside. `finish` decides their results.
    failed: Vec<(Part, SqlError)>,
    has_closed_any: bool,
    results: HashMap<OrderId, CloseResult>,
}

impl Closer {
    /// Closes orders, each given with the revision at which it was loaded. Returns the database's time, and a result
    /// per order.
    pub(crate) async fn close(
        &self,
        orders: &[(OrderId, Revision)],
        guard: Option<&dyn CloseGuard>,
    ) -> Result<(OffsetDateTime, HashMap<OrderId, CloseResult>), SqlError> {
        let mut batch = Batch::new(orders);
        let _turn = self.turns.lock_call(batch.queue.len()).await;

        while let Some(part) = batch.queue.pop_front() {
            match self.transact(&part, guard).await {
                Ok(committed) => {
                    batch.add_commit(committed);
                    if batch.is_sampling() {
                        batch.seek_first_close()?;
                    }
                }
                Err(error) if error.is_about_orders() => {
                    if let Some(row) = error.blame.locked_row.clone() {
                        self.locked_rows.add(row, Instant::now());
                    }

                    batch.isolate_failure(part, error);
                    if !batch.has_closed_any {
                        batch.seek_first_close()?;
                    }
                }
                Err(error) => batch.abort(&part, error)?,
            }

            if batch.started.elapsed() > CALL_MAX {
                batch.skip_queued(&OrderError::Later("the orders before it took too long".to_owned()));
            }
        }

        Ok(batch.finish())
    }
}

impl Batch {
    fn new(orders: &[(OrderId, Revision)]) -> Self {
        Self {
            started: Instant::now(),
            bisecting_since: Instant::now(),
            database_time: OffsetDateTime::now_utc(),
            database_time_read_at: Instant::now(),
            queue: divide_into_parts(orders).into(),
            failed: Vec::new(),
            has_closed_any: false,
            results: HashMap::new(),
        }
    }

    fn add_commit(&mut self, committed: Committed) {
        self.database_time = committed.now;
        self.database_time_read_at = committed.read_at;

        self.record(&committed.closed, &Ok(Closed { at: None }));
        self.record(&committed.changed, &Err(OrderError::Changed));
        self.queue_first(committed.postponed);

        if !self.has_closed_any && !committed.closed.is_empty() {
            self.has_closed_any = true;
            self.bisecting_since = Instant::now();
            // The earlier failures are retried, because the database may have caused them and works now.
            self.queue.extend(self.failed.drain(..).map(|(part, _)| part));
        }
    }

    /// Narrows a failure down: queues the part again in smaller pieces, or sets the failing groups aside.
    fn isolate_failure(&mut self, part: Part, error: SqlError) {
        let is_blamed = |group: &DueGroup| group.ids.iter().any(|id| error.blame.orders.contains(id));

        match part.iter().position(is_blamed) {
            // An earlier order of the transaction may have caused the rejection, so the blamed group gets another
            // attempt at the start of a part.
            Some(position) if position > 0 && error.kind == ErrorKind::Rejected => self.split_and_retry(part, position),
            Some(_) => {
                let (blamed, others) = part.into_iter().partition(is_blamed);
                self.queue_first(others);
                self.failed.push((blamed, error));
            }
            // The error names no order, so bisection must find it.
            None if part.len() > 1 && self.bisecting_since.elapsed() < BISECTION_MAX => {
                let middle = part.len() / 2;
                self.split_and_retry(part, middle);
            }
            None => self.failed.push((part, error)),
        }
    }

    fn split_and_retry(&mut self, mut part: Part, position: usize) {
        let tail = part.split_off(position);

        self.queue_first(tail);
        self.queue_first(part);
    }

    /// Chooses the next part while no order has closed. Returns the last error if the search is over.
    fn seek_first_close(&mut self) -> Result<(), SqlError> {
        let is_out_of_time = self.is_sampling() && self.started.elapsed() > CALL_MAX;

        let is_exhausted = self.queue.is_empty() || self.failed.len() >= FAILURES_MAX || is_out_of_time;
        if is_exhausted && let Some((_, error)) = self.failed.pop() {
            return Err(error);
        }

        if self.is_sampling() {
            self.sample_largest_part();
        }
        Ok(())
    }

    fn is_sampling(&self) -> bool {
        !self.has_closed_any && self.failed.len() >= SAMPLE_AFTER_FAILURES
    }

    /// Takes the middle group out of the largest queued part, so that it runs next and alone.
    fn sample_largest_part(&mut self) {
        let largest = (0..self.queue.len()).max_by_key(|&index| self.queue[index].len());
        let Some(mut head) = largest.and_then(|index| self.queue.remove(index)) else {
            return;
        };

        let mut sample = head.split_off(head.len() / 2);
        let tail = sample.split_off(1);
        for part in [tail, head, sample] {
            self.queue_first(part);
        }
    }

    /// Ends the call because the database is unreachable or misconfigured. Orders that are certainly still open count
    /// as changed, which makes the caller load them again.
    fn abort(&mut self, part: &Part, error: SqlError) -> Result<(), SqlError> {
        let may_have_committed = error.blame.is_uncertain;
        if self.results.is_empty() && !may_have_committed {
            return Err(error);
        }

        let result = if may_have_committed {
            Err(OrderError::NoResponse)
        } else {
            Err(OrderError::Changed)
        };

        self.record(part, &result);
        self.skip_queued(&OrderError::Changed);
        Ok(())
    }

    /// Adds the results of the failed groups. A rejection is final only for a single group, and only if another one
    /// has closed. All other failures are reported as locked, so that the caller retries them.
    fn finish(mut self) -> (OffsetDateTime, HashMap<OrderId, CloseResult>) {
        for (part, error) in std::mem::take(&mut self.failed) {
            let error = match error.kind {
                ErrorKind::Rejected if part.len() == 1 && self.has_closed_any => OrderError::Rejected(error.text),
                _ => OrderError::Blocked(error.text),
            };

            self.record(&part, &Err(error));
        }

        let now = self.database_time + self.database_time_read_at.elapsed();
        (now, self.results)
    }

    fn queue_first(&mut self, part: Part) {
        if !part.is_empty() {
            self.queue.push_front(part);
        }
    }

    fn skip_queued(&mut self, error: &OrderError) {
        while let Some(part) = self.queue.pop_front() {
            self.record(&part, &Err(error.clone()));
        }
    }

    fn record(&mut self, part: &Part, result: &CloseResult) {
        for id in part.iter().flat_map(|group| &group.ids) {
            self.results.insert(id.clone(), result.clone());
        }
    }
}
