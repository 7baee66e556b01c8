//! Polls the shop's table for new orders, for the search in the crate `shop-orders`: by ID if the server generates
//! ascending IDs, otherwise by time of creation.

use std::ops::Range;
use std::time::{Duration, Instant};

use connector::FoundOrders;
use shop_file::{Query, Row, ShopFile, Value};
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

use super::carts::Carts;
use super::id_gaps::{GAPS_MAX, IdGaps};
use super::projection::{Projection, found_order, is_row_error};
use super::table::IDS_MAX;
use crate::database::Database;
use crate::driver::{Connection, Fetch as _, SqlError};
use crate::orders::{Columns, OrderRow, creation_time, padded};

/// Progress of a search for new orders.
#[derive(Debug, Clone)]
pub(crate) struct NewOrders {
    cursor: Cursor,
    carts: Carts,
    /// Number of polls so far.
    polls: u32,
    /// Time of the last thorough poll.
    thorough_at: Instant,
    /// True if the last poll has reached `ORDERS_MAX` or `CATCH_UP_STEP`.
    is_full: bool,
}

/// Position of a search, by the order in which new rows appear.
#[derive(Debug, Clone)]
enum Cursor {
    /// The server generates ascending IDs. An ID appears when its transaction commits, so a later one may come first.
    /// `skipped` has the IDs below `last` that have not appeared.
    Ids { last: u64, skipped: IdGaps },
    /// IDs do not ascend, and rows are found by their time of creation.
    Times { last: OffsetDateTime },
}

/// Maximum number of new orders that one poll by ID finds. The next poll finds the others.
const ORDERS_MAX: usize = 1000;

/// Age up to which every poll checks whether a gap in the IDs has filled.
const RECENT_GAP_AGE: Duration = Duration::from_secs(5);

/// Age at which a gap is forgotten, because a transaction that was rolled back leaves a permanent one.
const GAP_AGE_MAX: Duration = Duration::from_mins(1);

/// Every nth poll is thorough: it also checks the gaps that are older than [`RECENT_GAP_AGE`].
const THOROUGH_POLL_INTERVAL: u32 = 10;

/// Time after which a poll is thorough in any case, so that longer pauses between polls do not delay late commits.
const THOROUGH_AFTER: Duration = Duration::from_secs(4);

/// Time that a transaction may take between the time of creation that it writes and its commit.
const COMMIT_DELAY_MAX: time::Duration = time::Duration::seconds(5);

/// Period that one poll by time covers while it catches up after an interruption.
const CATCH_UP_STEP: time::Duration = time::Duration::hours(1);

impl NewOrders {
    /// Returns true if new orders are found by their ID, so that a poll reads only the new rows.
    pub(crate) fn has_ids(&self) -> bool {
        matches!(self.cursor, Cursor::Ids { .. })
    }

    /// Returns true if the last poll has reached its limit, so that more new orders may be waiting.
    pub(crate) fn has_more(&self) -> bool {
        self.is_full
    }

    /// Returns the position from which [`Database::new_orders`] continues the search.
    pub(crate) fn position(&self) -> String {
        match &self.cursor {
            Cursor::Ids { last, skipped } => match skipped.span(|_| true) {
                // The search resumes before the first gap, which may still fill.
                Some(gaps) => (gaps.start - 1).to_string(),
                None => last.to_string(),
            },
            Cursor::Times { last } => last.format(&Rfc3339).unwrap_or_default(),
        }
    }

    /// Counts a poll, and returns true if it is to be thorough.
    fn count_poll(&mut self) -> bool {
        self.polls = self.polls.wrapping_add(1);

        let is_thorough =
            self.polls.is_multiple_of(THOROUGH_POLL_INTERVAL) || self.thorough_at.elapsed() >= THOROUGH_AFTER;
        if is_thorough {
            self.thorough_at = Instant::now();
        }

        is_thorough
    }
}

impl Database {
    /// Starts a search for new orders, at the position of an earlier search if there is one.
    pub(crate) async fn new_orders(&self, position: Option<&str>) -> Result<NewOrders, SqlError> {
        self.read_orders(async |connection, schema| {
            let cursor = if schema.columns.has_numeric_ids() && self.has_ascending_ids(connection).await? {
                let highest = highest_id(connection, &self.file).await?;
                let last = position
                    .and_then(|position| position.parse().ok())
                    .map_or(highest, |last: u64| last.min(highest));
                Cursor::Ids {
                    last,
                    skipped: IdGaps::default(),
                }
            } else {
                let now = connection.clock().await?;
                let last = position.and_then(|position| OffsetDateTime::parse(position, &Rfc3339).ok());
                Cursor::Times {
                    last: last.unwrap_or(now).min(now),
                }
            };

            Ok(NewOrders {
                cursor,
                carts: Carts::default(),
                polls: 0,
                thorough_at: Instant::now(),
                is_full: false,
            })
        })
        .await
    }

    /// Returns orders that are new since the last poll. Some may be found twice. An error leaves `search` unchanged.
    pub(crate) async fn find_new(&self, search: &mut NewOrders) -> Result<FoundOrders, SqlError> {
        let result = self.poll(search, Projection::Full).await;
        if is_row_error(&result) {
            self.poll(search, Projection::IdOnly).await
        } else {
            result
        }
    }

    async fn poll(&self, search: &mut NewOrders, projection: Projection) -> Result<FoundOrders, SqlError> {
        // The poll advances a copy, so that an error leaves the search unchanged.
        let mut next = search.clone();
        let is_thorough = next.count_poll();

        let (rows, now) = self
            .read_orders(async |connection, schema| {
                let select = projection.select(schema);
                let mut rows = match &mut next.cursor {
                    Cursor::Ids { last, skipped } => {
                        let rows = self.rows_by_id(connection, &select, last, skipped, is_thorough).await?;
                        next.is_full = rows.len() >= ORDERS_MAX;
                        rows
                    }
                    Cursor::Times { last } => {
                        next.is_full = catch_up_end(*last).is_some();
                        self.rows_by_time(connection, schema.columns, select.clone(), last)
                            .await?
                    }
                };

                next.carts
                    .add_to(&mut rows, connection, schema, select, is_thorough)
                    .await?;
                Ok((rows, connection.clock().await?))
            })
            .await?;

        *search = next;

        let mut orders = FoundOrders {
            now,
            waiting: Vec::new(),
            not_waiting: Vec::new(),
        };

        for row in &rows {
            match found_order(row, &self.file) {
                Some(order) => orders.waiting.push(order),
                None if self.file.orders.trades.is_some() || may_wait_later(row, &self.file) => {
                    orders.not_waiting.extend(row.order_id())
                }
                None => {}
            }
        }

        Ok(orders)
    }

    /// Returns the rows with IDs above `last`, and those of `skipped` IDs that have appeared meanwhile. Advances
    /// `last`, and adds the gaps below it to `skipped`. `select` is the query without `where`.
    async fn rows_by_id(
        &self,
        connection: &mut Connection,
        select: &Query,
        last: &mut u64,
        skipped: &mut IdGaps,
        is_thorough: bool,
    ) -> Result<Vec<Row>, SqlError> {
        let id = &self.file.orders.id.text;
        let mut rows = select
            .clone()
            .text(&format!(" where {id}\n > "))
            .values(&[id_value(*last)])
            .text(&format!(" order by {id}\n limit {ORDERS_MAX}"))
            .rows(connection)
            .await?;

        // Add the rows that were committed after a row with a higher ID.
        skipped.retain(|noticed_at| noticed_at.elapsed() < GAP_AGE_MAX);
        if let Some(span) = skipped.span(|noticed_at| is_thorough || noticed_at.elapsed() < RECENT_GAP_AGE) {
            let present = ids_within(connection, &self.file, span).await?;
            let late: Vec<Value> = present
                .into_iter()
                .filter(|id| skipped.fill(*id))
                .map(id_value)
                .collect();

            rows.extend(self.rows_with_ids(connection, select, &late).await?);
        }

        // Advance the cursor, and remember the IDs that it skips.
        for id in rows.iter().filter_map(row_id) {
            if id > *last {
                skipped.add(*last + 1..id, Instant::now());
                *last = id;
            }
        }

        if is_thorough && rows.is_empty() {
            // `last` moves back if the table was emptied, because `auto_increment` then restarts.
            let highest = highest_id(connection, &self.file).await?;
            if highest < *last {
                *last = highest;
                *skipped = IdGaps::default();
            }
        }

        Ok(rows)
    }

    async fn rows_with_ids(
        &self,
        connection: &mut Connection,
        select: &Query,
        ids: &[Value],
    ) -> Result<Vec<Row>, SqlError> {
        let id = &self.file.orders.id.text;
        let mut rows = Vec::new();

        for chunk in ids.chunks(IDS_MAX) {
            let mut query = select.clone();
            query
                .text(&format!(" where {id}\n in ("))
                .values(&padded(chunk.to_vec()))
                .text(")");
            rows.extend(query.rows(connection).await?);
        }

        Ok(rows)
    }

    /// Returns the rows that were created since shortly before `last`, and advances `last`.
    async fn rows_by_time(
        &self,
        connection: &mut Connection,
        columns: Columns,
        mut query: Query,
        last: &mut OffsetDateTime,
    ) -> Result<Vec<Row>, SqlError> {
        let created = &self.file.orders.created;
        let end = catch_up_end(*last);

        query.text(" where ");
        columns.add_created_since(created, *last - COMMIT_DELAY_MAX, &mut query);
        if let Some(end) = end {
            query.text(" and not (");
            columns.add_created_since(created, end, &mut query);
            query.text(")");
        }
        let rows = query.rows(connection).await?;

        if let Some(newest) = end.or_else(|| rows.iter().filter_map(creation_time).max()) {
            *last = newest.max(*last);
        }

        // The cursor stops at the present, because a shop may write times in the future.
        let now = connection.clock().await?;
        *last = now.min(*last);

        Ok(rows)
    }
}

/// Returns the end of the next step if a search by time is far behind. Steps end well before the present, so that no
/// row in them can still be committed.
fn catch_up_end(last: OffsetDateTime) -> Option<OffsetDateTime> {
    (OffsetDateTime::now_utc() - last > 2 * CATCH_UP_STEP).then(|| last + CATCH_UP_STEP)
}

/// Returns true if the order's deadline is running although it does not wait, so that it may need a new one later.
fn may_wait_later(row: &Row, file: &ShopFile) -> bool {
    creation_time(row).is_some()
        && OrderRow::parse(row, file)
            .ok()
            .is_none_or(|order| order.status.is_inactive())
}

/// Returns the highest IDs in a range. The query reads only the index, and its size does not depend on the gaps.
async fn ids_within(connection: &mut Connection, file: &ShopFile, ids: Range<u64>) -> Result<Vec<u64>, SqlError> {
    let id = &file.orders.id.text;
    let table = &file.orders.table.text;
    let mut query = Query::new(&format!("select {id}\n from {table}\n where {id}\n between "));
    query
        .values(&[id_value(ids.start)])
        .text(" and ")
        .values(&[id_value(ids.end - 1)]);
    query.text(&format!(" order by {id}\n desc limit {GAPS_MAX}"));

    Ok(query.rows(connection).await?.iter().filter_map(row_id).collect())
}

async fn highest_id(connection: &mut Connection, file: &ShopFile) -> Result<u64, SqlError> {
    let id = &file.orders.id.text;
    let table = &file.orders.table.text;
    let highest = Query::new(&format!("select {id}\n from {table}\n order by {id}\n desc limit 1"));
    Ok(row_id(&highest.row(connection).await?).unwrap_or_default())
}

fn row_id(row: &Row) -> Option<u64> {
    match row.at(0).untyped() {
        Value::Int(id) => u64::try_from(*id).ok(),
        Value::Unsigned(id) => Some(*id),
        _ => None,
    }
}

fn id_value(id: u64) -> Value {
    i64::try_from(id).map_or(Value::Unsigned(id), Value::Int)
}
