//! Closes a batch of orders in small transactions (parts), by ascending ID. A failed part is divided until the orders
//! that cause the failure are isolated.

use std::collections::{HashMap, VecDeque};
use std::time::{Duration, Instant};

use connector::{ErrorKind, NoVerdict, Outcome, Verdicts};
use order::OrderId;
use time::OffsetDateTime;

use super::transaction::{Closer, Committed, DueGroup, TRANSACTION_ORDERS_MAX};
use crate::driver::SqlError;

/// Time from which a failed part is not divided further. Its orders count as locked, so that they are retried later.
const DIVIDING_MAX: Duration = Duration::from_secs(10);

/// Time from which no further transaction starts. After 30 s, other processes assume that the call has ended.
const CALL_MAX: Duration = Duration::from_secs(20);

/// Number of failures after which a call ends if no order was closed.
const FAILURES_MAX: usize = 4;

/// Groups of one transaction.
type Part = Vec<DueGroup>;

/// Progress of one call.
struct Batch {
    started: Instant,
    /// Last time that the database has reported. Until a part succeeds, it is this machine's time.
    database_time: OffsetDateTime,
    database_time_read_at: Instant,
    untried: VecDeque<Part>,
    failed: Vec<(Part, SqlError)>,
    has_closed: bool,
    verdicts: Verdicts<Outcome>,
}

impl Closer {
    /// Implements [`connector::Connector::close`].
    pub(crate) async fn close(
        &self,
        orders: &[(OrderId, String)],
    ) -> Result<(OffsetDateTime, Verdicts<Outcome>), SqlError> {
        let mut batch = Batch::new(orders);

        while let Some(part) = batch.untried.pop_front() {
            match self.transact(&part).await {
                Ok(committed) => batch.add_commit(committed),
                Err(error) if error.is_about_orders() => {
                    if let Some(row) = error.blame.locked_row.clone() {
                        self.locked_rows.add(row, Instant::now());
                    }

                    batch.add_failure(part, error)?;
                }
                Err(error) => batch.abort(&part, error)?,
            }

            if batch.started.elapsed() > CALL_MAX {
                batch.skip_untried(&Outcome::RetryLater("the orders before it took too long".to_owned()));
            }
        }

        Ok(batch.finish())
    }
}

impl Batch {
    fn new(orders: &[(OrderId, String)]) -> Self {
        Self {
            started: Instant::now(),
            database_time: OffsetDateTime::now_utc(),
            database_time_read_at: Instant::now(),
            untried: parts(orders).into(),
            failed: Vec::new(),
            has_closed: false,
            verdicts: Verdicts::new(),
        }
    }

    fn add_commit(&mut self, committed: Committed) {
        self.database_time = committed.now;
        self.database_time_read_at = committed.read_at;

        self.record(&committed.closed, &Ok(Outcome::Done(None)));
        self.record(&committed.changed, &Ok(Outcome::Changed));
        self.try_next(committed.postponed);

        if !self.has_closed && !committed.closed.is_empty() {
            self.has_closed = true;
            // The earlier failures are retried, because the database may have caused them and works now.
            self.untried.extend(self.failed.drain(..).map(|(part, _)| part));
        }
    }

    /// Splits a failed part for a retry, or sets the groups aside that caused the error. Fails if the call must end.
    fn add_failure(&mut self, mut part: Part, error: SqlError) -> Result<(), SqlError> {
        let is_blamed = |group: &DueGroup| group.ids.iter().any(|id| error.blame.orders.contains(id));
        let blamed = part.iter().position(is_blamed);
        let split_at = match blamed {
            // An earlier order that fails too may be the cause, so a rejection counts only for the first of a part.
            Some(position) if error.kind == ErrorKind::Rejected => position,
            None if self.started.elapsed() < DIVIDING_MAX => part.len() / 2,
            _ => 0,
        };

        if split_at > 0 {
            self.try_next(part.split_off(split_at));
            self.try_next(part);
        } else {
            let (culprits, others) = part.into_iter().partition(|group| blamed.is_none() || is_blamed(group));
            self.try_next(others);
            self.failed.push((culprits, error));
        }

        // As long as no order has closed, the file or the database may be the cause, so no order is blamed.
        let gives_up = !self.has_closed && (self.untried.is_empty() || self.failed.len() >= FAILURES_MAX);
        if gives_up && let Some((_, error)) = self.failed.pop() {
            return Err(error);
        }

        Ok(())
    }

    /// Ends the call because the database is unreachable or misconfigured. Orders that are certainly still open count
    /// as changed, which makes the caller load them again.
    fn abort(&mut self, part: &Part, error: SqlError) -> Result<(), SqlError> {
        if self.verdicts.is_empty() && !error.blame.is_uncertain {
            return Err(error);
        }

        let verdict = if error.blame.is_uncertain {
            Err(NoVerdict::NoResponse)
        } else {
            Ok(Outcome::Changed)
        };

        self.record(part, &verdict);
        self.skip_untried(&Outcome::Changed);
        Ok(())
    }

    fn finish(mut self) -> (OffsetDateTime, Verdicts<Outcome>) {
        for (part, error) in std::mem::take(&mut self.failed) {
            let outcome = match error.kind {
                ErrorKind::Rejected if part.len() == 1 && self.has_closed => Outcome::Rejected(error.text),
                _ => Outcome::Locked(error.text),
            };

            self.record(&part, &Ok(outcome));
        }

        let now = self.database_time + self.database_time_read_at.elapsed();
        (now, self.verdicts)
    }

    fn try_next(&mut self, part: Part) {
        if !part.is_empty() {
            self.untried.push_front(part);
        }
    }

    fn skip_untried(&mut self, outcome: &Outcome) {
        while let Some(part) = self.untried.pop_front() {
            self.record(&part, &Ok(outcome.clone()));
        }
    }

    fn record(&mut self, part: &Part, verdict: &Result<Outcome, NoVerdict>) {
        for id in part.iter().flat_map(|group| &group.ids) {
            self.verdicts.insert(id.clone(), verdict.clone());
        }
    }
}

/// Divides orders into transactions. Orders with the same revision share their trades, and stay together.
fn parts(orders: &[(OrderId, String)]) -> Vec<Part> {
    let mut by_revision: HashMap<&String, Vec<OrderId>> = HashMap::new();
    for (id, revision) in orders {
        by_revision.entry(revision).or_default().push(id.clone());
    }

    let mut groups: Vec<_> = by_revision.into_iter().collect();

    // Comparing the length first puts 9 before 10.
    groups.sort_by_cached_key(|(_, ids)| ids.iter().map(|id| (id.as_str().len(), id.clone())).min());

    let mut parts: Vec<Part> = Vec::new();
    let mut size = 0;
    for (revision, ids) in groups {
        let group = DueGroup {
            revision: revision.clone(),
            ids,
        };

        size += group.ids.len();
        match parts.last_mut() {
            Some(part) if size <= TRANSACTION_ORDERS_MAX => part.push(group),
            _ => {
                size = group.ids.len();
                parts.push(vec![group]);
            }
        }
    }

    parts
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the number of orders per transaction, if every `group_size` consecutive orders share a trade.
    fn transaction_sizes(order_count: usize, group_size: usize) -> Vec<usize> {
        let mut orders = Vec::new();
        for number in 0..order_count {
            let id = OrderId::new(&number.to_string()).unwrap();
            let revision = format!("{:03}", number / group_size);
            orders.push((id, revision));
        }

        parts(&orders)
            .iter()
            .map(|part| part.iter().map(|group| group.ids.len()).sum())
            .collect()
    }

    #[test]
    fn orders_with_a_common_trade_are_in_one_transaction() {
        assert_eq!(transaction_sizes(40, 4), [32, 8]);
        assert_eq!(transaction_sizes(35, 5), [30, 5]);
    }

    #[test]
    fn a_group_above_the_transaction_limit_stays_whole() {
        assert_eq!(transaction_sizes(40, 40), [40]);
    }
}
