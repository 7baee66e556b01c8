//! Transactions that lock the orders that they change.
//!
//! A call first tries one transaction for all of its orders (`run_for_all`). If a lock times out, or one did recently,
//! `run_without_held` takes over: it repeats `run_for_free`, which skips locked rows, for a short time, and reports the
//! orders that remain. In this folder, "held" means locked by another transaction.

mod held_rows;
mod pipelined_transaction;

use std::collections::HashSet;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, Instant};

use database::{Client, ServerTime};
use futures_util::future::{join, join5};
use order::OrderId;
use tokio_postgres::{Error, Row};

use self::held_rows::{HeldRow, HeldRows};
use self::pipelined_transaction::{COMMIT, PipelinedTransaction, begin};
use crate::sql::{Columns, DatabaseClock, Failure, arguments};
use crate::{ItemReply, StoreError};

/// Result of a statement that has run for those orders of a call that could be locked.
pub(crate) struct Locked {
    /// Rows that the statement returned.
    pub(crate) rows: Vec<Row>,
    /// Orders that another transaction holds, or whose stock it holds.
    pub(crate) held: Vec<OrderId>,
    /// Time of the database.
    pub(crate) time: ServerTime,
}

/// The fields `rows` and `held` of `Locked`.
type RowsAndHeld = (Vec<Row>, Vec<OrderId>);

/// Runs statements in transactions that hold the locks of their orders. A statement starts after every earlier
/// transaction that held one of these locks, and so sees its changes. No call waits for long: orders that another
/// transaction holds, or whose stock it holds, are soon left out, and the other orders are processed without them.
pub(super) struct OrderLocks {
    client: Client,
    clock: DatabaseClock,
    held_rows: HeldRows,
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

/// Variant of [`LOCK_ORDERS`] that does not wait: rows that another transaction holds are left out. A call tries the
/// waiting variant first, because an order that is skipped must be retried by a new message, even if its lock is
/// released a moment later.
const LOCK_FREE_ORDERS: &str = concat!(include_str!("lock_orders.sql"), " skip locked");

const LOCK_STOCK: &str = include_str!("lock_stock.sql");
pub(super) const LOCK_VIEW_STOCK: &str = include_str!("lock_view_stock.sql");

/// Lock timeout for rows that were free a moment ago.
const FREE_ROW_TIMEOUT: Duration = Duration::from_millis(100);

/// Time after which a row that is held at each attempt counts as held for long. Transactions that settle orders of the
/// same SKU hold it for some milliseconds.
const HELD_FOR_LONG: Duration = Duration::from_millis(300);
const ATTEMPT_INTERVAL: Duration = Duration::from_millis(20);

/// The time limit of a call is `CALL_MAX` plus `ORDER_MAX` per order. A batch normally takes a tenth of that limit.
pub(super) const CALL_MAX: Duration = Duration::from_millis(500);
const ORDER_MAX: Duration = Duration::from_millis(1);

impl OrderLocks {
    pub(super) fn new(client: Client, clock: DatabaseClock, call_max: Duration) -> Self {
        Self {
            client,
            clock,
            held_rows: HeldRows::default(),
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
    ) -> Result<Locked, StoreError> {
        if items.is_empty() {
            return Ok(Locked {
                rows: Vec::new(),
                held: Vec::new(),
                time: self.clock.latest(),
            });
        }
        let call = Call {
            id,
            statement,
            columns,
            time_limit: self.time_limit(items.len()),
        };
        let held_for_long = self.held_rows.recent();
        // While rows are known to be held for long, the attempt that waits is skipped, as if its lock had timed out.
        let mut result = Err(Failure::Locked(String::new()));
        if held_for_long.is_empty() {
            result = self.run_for_all(items, &call).await;
        }
        if matches!(result, Err(Failure::Locked(_))) {
            result = self.run_without_held(items, &call, &held_for_long).await;
        }
        match &result {
            Ok((_, held)) if held.len() < items.len() => self.shorten_time_limit(),
            Err(Failure::Slow(_)) if items.len() == 1 => drop(self.doublings.fetch_add(1, Ordering::Relaxed)),
            _ => {}
        }
        let (rows, held) = result?;
        let time = self.clock.time_of_change(&rows)?;
        Ok(Locked { rows, held, time })
    }

    /// Runs the statement without orders and rolls it back, which shows whether its tables, columns and functions exist
    /// and this user may use them.
    pub(super) async fn dry_run(&self, statement: &str, columns: &Columns<'_>) -> Result<(), Failure> {
        let run = self.client.within(async |client| {
            let lock = client.prepare_cached(LOCK_ORDERS).await?;
            let statement = client.prepare_cached(statement).await?;
            let transaction = client.transaction().await?;
            transaction.execute(&lock, &[&Vec::<&str>::new()]).await?;
            transaction.query(&statement, &arguments(columns)).await?;
            transaction.rollback().await
        });
        run.await.map_err(Failure::from)
    }

    /// Runs the statement for all items. Each lock is awaited for the session's lock timeout, which suffices for
    /// another batch that settles orders of the same SKU.
    async fn run_for_all<T, C: Fn(&[T]) -> Columns<'_>>(
        &self,
        items: &[T],
        call: &Call<'_, T, C>,
    ) -> Result<RowsAndHeld, Failure> {
        let (ids, columns) = (call.ids(items), (call.columns)(items));
        let rows = self.client.within(async |client| {
            let lock = client.prepare_cached(LOCK_ORDERS).await?;
            let lock_stock = client.prepare_cached(LOCK_VIEW_STOCK).await?;
            let statement = client.prepare_cached(call.statement).await?;
            let transaction = PipelinedTransaction::new(client);
            let (begin, arguments) = (begin(call.time_limit, None), arguments(&columns));
            let (begun, locked, stock_locked, rows, committed) = join5(
                client.batch_execute(&begin),
                client.execute(&lock, &[&ids]),
                client.execute(&lock_stock, &[&ids]),
                client.query(&statement, &arguments),
                client.batch_execute(COMMIT),
            )
            .await;
            // The first error has the cause, because the server refuses all statements after it.
            begun?;
            locked?;
            stock_locked?;
            let rows = rows?;
            committed?;
            transaction.committed();
            Ok(rows)
        });
        Ok((rows.await?, Vec::new()))
    }

    /// Runs the statement without the items that another transaction holds. They are attempted again for a short time,
    /// unless all of the rows that block them are in `held_for_long`.
    async fn run_without_held<T: Clone, C: Fn(&[T]) -> Columns<'_>>(
        &self,
        items: &[T],
        call: &Call<'_, T, C>,
        held_for_long: &HashSet<HeldRow>,
    ) -> Result<RowsAndHeld, Failure> {
        let until = Instant::now() + HELD_FOR_LONG;
        let (mut rows, mut remaining) = (Vec::new(), items.to_vec());
        loop {
            let (more, held, blocking) = self.run_for_free(&remaining, call).await?;
            rows.extend(more);
            remaining = held;
            if remaining.is_empty() || blocking.iter().all(|row| held_for_long.contains(row)) {
                break;
            }
            if Instant::now() >= until {
                self.held_rows.add(blocking);
                break;
            }
            tokio::time::sleep(ATTEMPT_INTERVAL).await;
        }
        Ok((rows, remaining.iter().map(|item| (call.id)(item).clone()).collect()))
    }

    /// Runs the statement for the items that are free at this moment. Returns its rows, the other items, and the rows
    /// that block them.
    async fn run_for_free<T: Clone, C: Fn(&[T]) -> Columns<'_>>(
        &self,
        items: &[T],
        call: &Call<'_, T, C>,
    ) -> Result<(Vec<Row>, Vec<T>, HashSet<HeldRow>), Failure> {
        let wanted = call.ids(items);
        let (mut held, mut blocking) = (Vec::new(), HashSet::new());
        let mut has_locked = false;
        let rows = self.client.within(async |client| {
            let lock_orders = client.prepare_cached(LOCK_FREE_ORDERS).await?;
            let lock_stock = client.prepare_cached(LOCK_STOCK).await?;
            let statement = client.prepare_cached(call.statement).await?;
            let transaction = PipelinedTransaction::new(client);
            let begin = begin(call.time_limit, Some(FREE_ROW_TIMEOUT));
            let (begun, free) = join(client.batch_execute(&begin), client.query(&lock_orders, &[&wanted])).await;
            begun?;
            let free: Result<HashSet<String>, Error> = free?.iter().map(|row| row.try_get("id")).collect();
            let mut free = free?;
            let is_held = |id: &&&str| !free.contains(**id);
            blocking.extend(wanted.iter().filter(is_held).map(|id| HeldRow::Order((*id).to_owned())));
            let ids: Vec<&str> = free.iter().map(String::as_str).collect();
            for row in client.query(&lock_stock, &[&ids]).await? {
                free.remove(row.try_get::<_, &str>("id")?);
                blocking.insert(HeldRow::Stock(row.try_get("sku_id")?));
            }
            has_locked = true;
            let (free, others): (Vec<T>, Vec<T>) = items
                .iter()
                .cloned()
                .partition(|item| free.contains((call.id)(item).as_str()));
            held = others;
            if free.is_empty() {
                return Ok(Vec::new());
            }
            let columns = (call.columns)(&free);
            let arguments = arguments(&columns);
            let (rows, committed) = join(client.query(&statement, &arguments), client.batch_execute(COMMIT)).await;
            let rows = rows?;
            committed?;
            transaction.committed();
            Ok(rows)
        });
        match rows.await.map_err(Failure::from) {
            // A lock timeout before any row was locked means that a whole table is locked, which concerns all orders.
            Err(Failure::Locked(text)) if !has_locked => Err(Failure::Busy(text)),
            rows => Ok((rows?, held, blocking)),
        }
    }

    fn shorten_time_limit(&self) {
        let less = |doublings: u32| Some(doublings.saturating_sub(1));
        let _ = self.doublings.fetch_update(Ordering::Relaxed, Ordering::Relaxed, less);
    }

    /// Returns the time limit of a call about this many orders. It is doubled eight times at most, and never exceeds
    /// the client's statement timeout.
    fn time_limit(&self, orders: usize) -> Duration {
        let doublings = self.doublings.load(Ordering::Relaxed).min(8);
        let orders = u32::try_from(orders).unwrap_or(u32::MAX);
        ((self.call_max + ORDER_MAX * orders) * 2u32.pow(doublings)).min(self.client.statement_timeout())
    }
}

impl<T, C> Call<'_, T, C> {
    fn ids<'i>(&self, items: &'i [T]) -> Vec<&'i str> {
        items.iter().map(|item| (self.id)(item).as_str()).collect()
    }
}

/// Returns the reply for an order that another transaction holds, or whose stock it holds.
pub(crate) fn locked<T>() -> ItemReply<T> {
    ItemReply::Locked("another transaction holds the order or its stock".to_owned())
}
