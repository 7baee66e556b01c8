//! Transactions that lock the orders that they change.
//!
//! A call first tries one transaction for all of its orders (`run_for_all`). If a lock times out, or one did recently,
//! `run_skipping_locked` takes over: it repeats `run_for_free`, which skips locked rows, for a short time, and reports
//! the orders that remain.

mod locked_rows;
mod pipelined_transaction;

use std::collections::HashSet;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, Instant};

use database::{Client, ServerTime};
use futures_util::future::{join, join5};
use order::OrderId;
use tokio_postgres::{Error, Row};

use self::locked_rows::{LockedRow, LockedRows};
use self::pipelined_transaction::{COMMIT, PipelinedTransaction, begin};
use crate::StoreError;
use crate::orders::ItemReply;
use crate::sql::{Columns, DatabaseClock, Failure, arguments};

/// Result of a statement that has run for those orders of a call that could be locked.
pub(crate) struct BatchResult {
    /// Rows that the statement returned.
    pub(crate) rows: Vec<Row>,
    /// Orders that were skipped, because another transaction has locked them or their stock.
    pub(crate) skipped: Vec<OrderId>,
    /// Time of the database.
    pub(crate) time: ServerTime,
}

/// A `BatchResult` before the clocks are compared.
struct BatchRows {
    rows: Vec<Row>,
    skipped: Vec<OrderId>,
}

/// Result of one transaction that skips locked rows.
struct Attempt<T> {
    rows: Vec<Row>,
    skipped: Vec<T>,
    /// Locked rows that block the skipped items.
    blockers: HashSet<LockedRow>,
}

/// Runs statements in transactions that hold the locks of their orders. A statement starts after every earlier
/// transaction with one of these locks, and so sees its changes. No call waits for long: if another transaction has
/// locked an order or its stock, the other orders are soon processed without it.
pub(super) struct OrderLocks {
    client: Client,
    clock: DatabaseClock,
    locked_rows: LockedRows,
    /// Time limit of a call, without the part per order.
    call_max: Duration,
    /// Number of times that the time limit of a call is doubled. A call about a single order that takes too long adds
    /// one, and a successful call removes one.
    doublings: AtomicU32,
}

/// Statement of a call, with the functions that apply it to any subset of the call's items. An item is a request about
/// one order, such as a close or a payment.
struct Call<'a, T, C> {
    id: fn(&T) -> &OrderId,
    statement: &'a str,
    /// Returns the arguments of the statement for some items.
    columns: C,
    time_limit: Duration,
}

pub(super) const LOCK_ORDERS: &str = include_str!("lock_orders.sql");

/// Variant of [`LOCK_ORDERS`] that does not wait: rows that another transaction has locked are left out. A call tries
/// the waiting variant first, because an order that is skipped must be retried by a new message, even if its lock is
/// released a moment later.
const LOCK_FREE_ORDERS: &str = concat!(include_str!("lock_orders.sql"), " skip locked");

const LOCK_STOCK: &str = include_str!("lock_stock.sql");
pub(super) const LOCK_VIEW_STOCK: &str = include_str!("lock_view_stock.sql");

/// Lock timeout for rows that were free a moment ago.
const FREE_ROW_TIMEOUT: Duration = Duration::from_millis(100);

/// Time after which a call gives up on a locked row. Transactions that settle orders of the same SKU lock it only for
/// some milliseconds.
const LONG_LOCK: Duration = Duration::from_millis(300);
const ATTEMPT_INTERVAL: Duration = Duration::from_millis(20);

/// The time limit of a call is `CALL_MAX` plus `ORDER_MAX` per order. A batch normally takes a tenth of that limit.
pub(super) const CALL_MAX: Duration = Duration::from_millis(500);
const ORDER_MAX: Duration = Duration::from_millis(1);

/// Maximum number of times that the time limit is doubled.
const DOUBLINGS_MAX: u32 = 8;

impl OrderLocks {
    pub(super) fn new(client: Client, clock: DatabaseClock, call_max: Duration) -> Self {
        Self {
            client,
            clock,
            locked_rows: LockedRows::default(),
            call_max,
            doublings: AtomicU32::new(0),
        }
    }

    /// Locks the orders of these items and runs the statement for them. The statement must compare the clocks of
    /// database and process, and report the result as `DatabaseClock::time_of_change` expects it.
    pub(super) async fn run<T: Clone>(
        &self,
        items: &[T],
        id: fn(&T) -> &OrderId,
        statement: &str,
        columns: impl Fn(&[T]) -> Columns<'_>,
    ) -> Result<BatchResult, StoreError> {
        if items.is_empty() {
            return Ok(BatchResult {
                rows: Vec::new(),
                skipped: Vec::new(),
                time: self.clock.latest(),
            });
        }

        let call = Call {
            id,
            statement,
            columns,
            time_limit: self.time_limit(items.len()),
        };
        let result = self.run_with_fallback(items, &call).await;

        match &result {
            Ok(outcome) if outcome.skipped.len() < items.len() => self.shorten_time_limit(),
            Err(Failure::Slow(_)) if items.len() == 1 => self.extend_time_limit(),
            _ => {}
        }

        let BatchRows { rows, skipped } = result?;
        let time = self.clock.time_of_change(&rows, "id")?;
        Ok(BatchResult { rows, skipped, time })
    }

    /// Runs the statement without orders and rolls it back, which shows whether its tables, columns and functions exist
    /// and this user may use them.
    pub(super) async fn dry_run(&self, statement: &str, columns: &Columns<'_>) -> Result<(), Failure> {
        let run = self.client.with_connection(async |client| {
            let lock = client.prepare_cached(LOCK_ORDERS).await?;
            let statement = client.prepare_cached(statement).await?;

            let transaction = client.transaction().await?;
            transaction.execute(&lock, &[&Vec::<&str>::new()]).await?;
            transaction.query(&statement, &arguments(columns)).await?;
            transaction.rollback().await
        });

        run.await.map_err(Failure::from)
    }

    /// Waits for all locks, and skips locked rows if that times out or if rows are known to be locked for long.
    async fn run_with_fallback<T: Clone, C: Fn(&[T]) -> Columns<'_>>(
        &self,
        items: &[T],
        call: &Call<'_, T, C>,
    ) -> Result<BatchRows, Failure> {
        let known_locked = self.locked_rows.recent();

        if known_locked.is_empty() {
            let result = self.run_for_all(items, call).await;
            if !matches!(result, Err(Failure::Locked(_))) {
                return result;
            }
        }

        self.run_skipping_locked(items, call, &known_locked).await
    }

    /// Runs the statement for all items. Each lock is awaited for the session's lock timeout, which suffices for
    /// another batch that settles orders of the same SKU.
    async fn run_for_all<T, C: Fn(&[T]) -> Columns<'_>>(
        &self,
        items: &[T],
        call: &Call<'_, T, C>,
    ) -> Result<BatchRows, Failure> {
        let ids = call.ids(items);
        let columns = (call.columns)(items);

        let rows = self.client.with_connection(async |client| {
            let lock = client.prepare_cached(LOCK_ORDERS).await?;
            let lock_stock = client.prepare_cached(LOCK_VIEW_STOCK).await?;
            let statement = client.prepare_cached(call.statement).await?;

            let transaction = PipelinedTransaction::new(client);
            let begin = begin(call.time_limit, None);
            let arguments = arguments(&columns);
            let (started, locked, stock_locked, rows, committed) = join5(
                client.batch_execute(&begin),
                client.execute(&lock, &[&ids]),
                client.execute(&lock_stock, &[&ids]),
                client.query(&statement, &arguments),
                client.batch_execute(COMMIT),
            )
            .await;

            // The first error has the cause, because the server rejects all statements after it.
            started?;
            locked?;
            stock_locked?;
            let rows = rows?;
            committed?;

            transaction.mark_committed();
            Ok(rows)
        });

        Ok(BatchRows {
            rows: rows.await?,
            skipped: Vec::new(),
        })
    }

    /// Runs the statement without the items that another transaction has locked. They are attempted again for a short
    /// time, unless all of the rows that block them are in `known_locked`.
    async fn run_skipping_locked<T: Clone, C: Fn(&[T]) -> Columns<'_>>(
        &self,
        items: &[T],
        call: &Call<'_, T, C>,
        known_locked: &HashSet<LockedRow>,
    ) -> Result<BatchRows, Failure> {
        let until = Instant::now() + LONG_LOCK;
        let mut rows = Vec::new();
        let mut remaining = items.to_vec();

        loop {
            let attempt = self.run_for_free(&remaining, call).await?;
            rows.extend(attempt.rows);
            remaining = attempt.skipped;

            if remaining.is_empty() || attempt.blockers.is_subset(known_locked) {
                break;
            }
            if Instant::now() >= until {
                self.locked_rows.add(attempt.blockers);
                break;
            }

            tokio::time::sleep(ATTEMPT_INTERVAL).await;
        }

        let skipped = remaining.iter().map(|item| (call.id)(item).clone()).collect();
        Ok(BatchRows { rows, skipped })
    }

    /// Runs the statement for the items whose order and stock can be locked without waiting.
    async fn run_for_free<T: Clone, C: Fn(&[T]) -> Columns<'_>>(
        &self,
        items: &[T],
        call: &Call<'_, T, C>,
    ) -> Result<Attempt<T>, Failure> {
        let wanted = call.ids(items);
        let mut skipped = Vec::new();
        let mut blockers = HashSet::new();
        let mut has_locked = false;

        let rows = self.client.with_connection(async |client| {
            let lock_orders = client.prepare_cached(LOCK_FREE_ORDERS).await?;
            let lock_stock = client.prepare_cached(LOCK_STOCK).await?;
            let statement = client.prepare_cached(call.statement).await?;

            let transaction = PipelinedTransaction::new(client);
            let begin = begin(call.time_limit, Some(FREE_ROW_TIMEOUT));
            let (started, order_rows) =
                join(client.batch_execute(&begin), client.query(&lock_orders, &[&wanted])).await;
            started?;

            let mut free_ids: HashSet<String> = order_rows?
                .iter()
                .map(|row| row.try_get("id"))
                .collect::<Result<_, Error>>()?;
            for &id in &wanted {
                if !free_ids.contains(id) {
                    blockers.insert(LockedRow::Order(id.to_owned()));
                }
            }

            // This statement returns the orders whose stock it could not lock.
            let ids: Vec<&str> = free_ids.iter().map(String::as_str).collect();
            for row in client.query(&lock_stock, &[&ids]).await? {
                free_ids.remove(row.try_get::<_, &str>("id")?);
                blockers.insert(LockedRow::Stock(row.try_get("sku_id")?));
            }
            has_locked = true;

            let (free, blocked): (Vec<T>, Vec<T>) = items
                .iter()
                .cloned()
                .partition(|item| free_ids.contains((call.id)(item).as_str()));
            skipped = blocked;
            if free.is_empty() {
                return Ok(Vec::new());
            }

            let columns = (call.columns)(&free);
            let arguments = arguments(&columns);
            let (rows, committed) = join(client.query(&statement, &arguments), client.batch_execute(COMMIT)).await;
            let rows = rows?;
            committed?;

            transaction.mark_committed();
            Ok(rows)
        });

        match rows.await.map_err(Failure::from) {
            // A lock timeout before any row was locked means that a whole table is locked, which concerns all orders.
            Err(Failure::Locked(text)) if !has_locked => Err(Failure::Busy(text)),
            Err(failure) => Err(failure),
            Ok(rows) => Ok(Attempt {
                rows,
                skipped,
                blockers,
            }),
        }
    }

    fn extend_time_limit(&self) {
        self.doublings.fetch_add(1, Ordering::Relaxed);
    }

    fn shorten_time_limit(&self) {
        let decrement = |doublings: u32| Some(doublings.saturating_sub(1));
        let _ = self
            .doublings
            .try_update(Ordering::Relaxed, Ordering::Relaxed, decrement);
    }

    /// Returns the time limit of a call about this many orders. It never exceeds the client's statement timeout.
    fn time_limit(&self, orders: usize) -> Duration {
        let doublings = self.doublings.load(Ordering::Relaxed).min(DOUBLINGS_MAX);
        let orders = u32::try_from(orders).unwrap_or(u32::MAX);

        let base = self.call_max + ORDER_MAX * orders;
        (base * 2u32.pow(doublings)).min(self.client.statement_timeout())
    }
}

impl<T, C> Call<'_, T, C> {
    fn ids<'i>(&self, items: &'i [T]) -> Vec<&'i str> {
        items.iter().map(|item| (self.id)(item).as_str()).collect()
    }
}

/// Returns the reply for an order that was skipped because of a lock.
pub(crate) fn locked<T>() -> ItemReply<T> {
    ItemReply::Locked("another transaction holds the order or its stock".to_owned())
}
