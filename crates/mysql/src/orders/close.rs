//! Closes a batch of orders in the shop's tables, in small transactions (parts). A failed part is divided until the
//! orders at fault stand alone. A revision is a text with all that decides a close; orders with the same trades form a
//! group and share it (`groups.rs`).

use std::collections::{BTreeMap, HashMap, VecDeque};
use std::time::{Duration, Instant};

use order::{OrderId, OrderStatus};
use sqlx::Connection as _;
use sqlx::mysql::MySqlConnection;
use time::OffsetDateTime;

use super::apply::{Settling, apply};
use super::bulk_updates::BulkUpdates;
use super::columns::Schema;
use super::database::{ShopDatabase, TRANSACTION_ORDERS_MAX};
use super::groups::Group;
use super::load::{lock_orders, read};
use super::row_locks::Locking;
use super::runner::Runner;
use super::shop_order::LoadedShopOrder;
use super::turns::Turns;
use crate::connection::{Blame, ShopError, ShopFault};

/// Result of closing an order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CloseResult {
    /// The order is closed, with everything that belongs to a close.
    Closed,
    /// Nothing was done, and the order must be loaded again: it has changed since it was loaded, or the database failed
    /// before its close.
    Changed,
    /// The server has refused a statement for this order, for the reason in the text. Others were closed meanwhile.
    Refused(String),
    /// Nothing was done, usually because another transaction holds a row that the close changes. A refusal also counts
    /// as this unless it is certain that this order is at fault.
    Locked(String),
    /// The database failed. It is unknown whether the order was closed.
    Unknown,
}

/// Retries after a deadlock, and the pause before each.
const BUSY_RETRIES: u32 = 3;
const BUSY_PAUSE: Duration = Duration::from_millis(20);

/// Number of times that a transaction begins again because a customer holds one of its rows. After that, its orders are
/// divided, and a single group waits for each row in turn. Without that waiting, an order with two SKUs that everyone
/// buys might never find both free at the same time.
const CONFLICTS_MAX: u32 = 5;

/// Time after the start of `close` from which a failed part is not divided further. Its orders count as `Locked`, so
/// that the caller retries them later.
const DIVIDING_MAX: Duration = Duration::from_secs(10);

/// Number of failures after which a call ends if no order was closed.
const FAILURES_MAX: usize = 4;

/// Groups of one transaction, each as its revision and its orders.
type Part<'a> = Vec<(&'a str, Vec<OrderId>)>;

impl ShopDatabase {
    /// Returns the orders that close together with an order of this revision, including itself.
    #[must_use]
    pub fn group(revision: &str) -> Vec<OrderId> {
        Group::orders(revision)
    }

    /// Closes orders whose revisions are still those with which they were loaded. All orders of a group must be given.
    /// Also returns the time of the database.
    ///
    /// # Errors
    /// [`ShopError`] if no order was closed. If one of the orders is at fault, fewer orders show which.
    pub async fn close(
        &self,
        orders: &[(OrderId, String)],
    ) -> Result<(OffsetDateTime, HashMap<OrderId, CloseResult>), ShopError> {
        let begun = Instant::now();
        // The last time that the database has reported, and the instant of that report. Until a part succeeds, it is
        // the time of this process.
        let mut clock = (OffsetDateTime::now_utc(), begun);
        let mut untried: VecDeque<Part<'_>> = parts(orders).into();
        let (mut results, mut failed, mut has_success) = (HashMap::new(), Vec::new(), false);
        while let Some(part) = untried.pop_front() {
            let error = match self.close_part(&part, &mut results).await {
                Ok(at) => {
                    clock = at;
                    if !has_success && results.values().any(|result| *result == CloseResult::Closed) {
                        has_success = true;
                        // The earlier failures are retried, because the database may have caused them and works now.
                        untried.extend(failed.drain(..).map(|(part, _)| part));
                    }
                    continue;
                }
                Err(error) => error,
            };
            // The database is unreachable or misconfigured, so the call ends. Orders that were certainly left alone
            // count as `Changed`, which makes the caller load them again.
            if !error.is_about_orders() {
                if results.is_empty() && !error.blame.is_uncertain {
                    return Err(error);
                }
                let result = if error.blame.is_uncertain { CloseResult::Unknown } else { CloseResult::Changed };
                add_result(&part, &result, &mut results);
                untried.drain(..).for_each(|part| add_result(&part, &CloseResult::Changed, &mut results));
                break;
            }
            if let Some(row) = error.blame.held_row.clone() {
                self.held_rows.add(row, Instant::now());
            }
            let (at_fault, others) = part_at_fault(part, &error, begun.elapsed() < DIVIDING_MAX);
            others.into_iter().rev().filter(|part| !part.is_empty()).for_each(|part| untried.push_front(part));
            failed.extend((!at_fault.is_empty()).then_some((at_fault, error)));
            // As long as no order has closed, the file or the database may be at fault, so no order is blamed.
            if !has_success
                && (untried.is_empty() || failed.len() >= FAILURES_MAX)
                && let Some((_, error)) = failed.pop()
            {
                return Err(error);
            }
        }
        for (part, error) in failed {
            let result = match error.fault {
                ShopFault::Refused if part.len() == 1 && has_success => CloseResult::Refused(error.to_string()),
                _ => CloseResult::Locked(error.to_string()),
            };
            add_result(&part, &result, &mut results);
        }
        Ok((clock.0 + clock.1.elapsed(), results))
    }

    /// Closes the orders of one transaction, and adds their results. Returns the time of the database, and the instant
    /// at which it was read.
    async fn close_part(
        &self,
        part: &Part<'_>,
        results: &mut HashMap<OrderId, CloseResult>,
    ) -> Result<(OffsetDateTime, Instant), ShopError> {
        let (mut retries, mut conflicts, mut awaited) = (0, 0, None);
        // An inner error of `closed` is a conflict, after which the transaction begins again. `awaited` is the row that
        // caused it, for which the next transaction waits first.
        let (time, closed) = loop {
            let turn = self.turns.next().await;
            let closing = self.connections.call(async |connection| {
                let schema = self.schema(connection).await?;
                let is_mariadb = self.connections.is_mariadb();
                let locking = match conflicts {
                    CONFLICTS_MAX => Locking::InTurn,
                    _ => Locking::Once { awaited: awaited.as_ref(), is_mariadb },
                };
                let steps = &self.file.close.steps;
                let bulk_updates = self.bulk_updates.get_or_try_init(|| BulkUpdates::read(connection, steps)).await?;
                // After a conflict, each row gets its own statement, so that a failure shows which row is at fault.
                let bulk_updates = (conflicts == 0).then_some(bulk_updates);
                let runner = Runner { file: &self.file, locking, bulk_updates };
                let has_turn = self.turns.next_shared(connection).await;
                let mut transaction = connection.begin().await?;
                let closed = match self.close_locked(&mut transaction, schema, part, runner).await {
                    Ok(closed) => {
                        transaction.commit().await.map_err(ShopError::of_commit)?;
                        Ok(closed)
                    }
                    // A conflict is rolled back here and not returned as an error, for which `call` would close the
                    // connection. That also frees the locked rows at once.
                    Err(error) if error.blame.is_conflict => {
                        transaction.rollback().await?;
                        Err(error)
                    }
                    Err(error) => return Err(error),
                };
                if has_turn {
                    Turns::end_shared(connection).await;
                }
                Ok(closed)
            });
            let closed = closing.await;
            drop(turn);
            match closed {
                Ok(Ok(closed)) => break closed,
                Ok(Err(conflict)) => {
                    conflicts += 1;
                    self.turns.note_conflict();
                    if conflicts == CONFLICTS_MAX && part.len() > 1 {
                        // An error that blames no order makes `close` divide the part into halves.
                        return Err(ShopError { blame: Blame::default(), ..conflict });
                    }
                    awaited = conflict.blame.held_row;
                }
                Err(error) if error.fault == ShopFault::Busy && retries < BUSY_RETRIES => {
                    retries += 1;
                    tokio::time::sleep(BUSY_PAUSE * retries).await;
                }
                Err(error) => return Err(error),
            }
        };
        for id in part.iter().flat_map(|(_, ids)| ids) {
            let result = if closed.contains(id) { CloseResult::Closed } else { CloseResult::Changed };
            results.insert(id.clone(), result);
        }
        Ok(time)
    }

    /// Locks the orders of a transaction, and closes those that have not changed. Returns the time of the database with
    /// the instant at which it was read, and the closed orders.
    async fn close_locked(
        &self,
        transaction: &mut MySqlConnection,
        schema: Schema<'_>,
        part: &Part<'_>,
        mut runner: Runner<'_>,
    ) -> Result<((OffsetDateTime, Instant), Vec<OrderId>), ShopError> {
        let (now, ready) = lock(transaction, schema, part).await?;
        let time = (now, Instant::now());
        if !ready.is_empty() {
            let settling = Settling { settlement: &self.file.close, payment: None };
            apply(transaction, schema, settling, &ready, &self.held_rows, &mut runner).await?;
        }
        Ok((time, ready))
    }
}

fn ids_of<'a>(orders: impl IntoIterator<Item = &'a (&'a str, Vec<OrderId>)>) -> Vec<OrderId> {
    orders.into_iter().flat_map(|(_, ids)| ids.iter().cloned()).collect()
}

fn add_result(part: &Part<'_>, result: &CloseResult, results: &mut HashMap<OrderId, CloseResult>) {
    results.extend(part.iter().flat_map(|(_, ids)| ids).map(|id| (id.clone(), result.clone())));
}

/// Returns the groups of a failed part that are at fault, and the parts to try again. If the error blames no order,
/// both halves are tried again; a single group, or any part once `has_time` is false, is at fault as a whole.
fn part_at_fault<'a>(mut part: Part<'a>, error: &ShopError, has_time: bool) -> (Part<'a>, Vec<Part<'a>>) {
    let blamed = &error.blame.orders;
    if blamed.is_empty() {
        if part.len() == 1 || !has_time {
            return (part, Vec::new());
        }
        let rest = part.split_off(part.len() / 2);
        return (Vec::new(), vec![part, rest]);
    }
    let (at_fault, others) = part.into_iter().partition(|(_, ids)| ids.iter().any(|id| blamed.contains(id)));
    (at_fault, vec![others])
}

/// Divides orders into transactions. Orders with a common trade stay together.
fn parts(orders: &[(OrderId, String)]) -> Vec<Part<'_>> {
    let mut groups: BTreeMap<&str, Vec<OrderId>> = BTreeMap::new();
    for (id, revision) in orders {
        groups.entry(revision).or_default().push(id.clone());
    }
    let mut parts: Vec<Part<'_>> = Vec::new();
    let mut size = 0;
    for (revision, ids) in groups {
        size += ids.len();
        match parts.last_mut() {
            Some(part) if size <= TRANSACTION_ORDERS_MAX => part.push((revision, ids)),
            _ => {
                size = ids.len();
                parts.push(vec![(revision, ids)]);
            }
        }
    }
    parts
}

/// Locks the orders of a transaction, and returns those that still have their revision. Also returns the time of the
/// database.
async fn lock(
    connection: &mut MySqlConnection,
    schema: Schema<'_>,
    part: &Part<'_>,
) -> Result<(OffsetDateTime, Vec<OrderId>), ShopError> {
    let mut ids = ids_of(part);
    ids.sort_unstable();
    lock_orders(connection, schema.file, &schema.columns.padded_ids(&ids)).await?;
    // From here on, the rows of the orders are locked.
    let snapshot = read(connection, schema, &ids).await?;
    let orders = snapshot.orders();
    let is_unchanged = |id: &OrderId, revision: &str| match orders.get(id) {
        Some(LoadedShopOrder::Order(order)) => order.status == OrderStatus::Pending && order.revision == revision,
        _ => false,
    };
    let ready = part.iter().filter(|(revision, ids)| {
        ids.iter().all(|id| is_unchanged(id, revision)) && Group::orders(revision).len() == ids.len()
    });
    Ok((snapshot.now, ready.flat_map(|(_, ids)| ids.iter().cloned()).collect()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn orders_with_a_common_trade_are_in_one_transaction() {
        let order =
            |number: usize, revision: usize| (OrderId::new(&number.to_string()).unwrap(), format!("{revision:03}"));
        let orders: Vec<_> = (0..40).map(|number| order(number, number / 4)).collect();
        let sizes = |orders: &[(OrderId, String)]| -> Vec<usize> {
            parts(orders).iter().map(|part| part.iter().map(|(_, ids)| ids.len()).sum()).collect()
        };
        assert_eq!(sizes(&orders), [32, 8]);
        assert_eq!(sizes(&(0..35).map(|number| order(number, number / 5)).collect::<Vec<_>>()), [30, 5]);
        assert_eq!(
            sizes(&(0..40).map(|number| order(number, 0)).collect::<Vec<_>>()),
            [40],
            "a large group stays whole"
        );
    }
}
