//! Finds carts that have become orders. Some shops keep both in one table, so the search for new rows (`new_orders.rs`)
//! has already passed a row when the checkout turns it into an order.
//!
//! This search uses the column `created`, and runs only if an index makes that cheap. Otherwise, the periodic scan of
//! the whole table finds such rows.

use std::collections::HashSet;
use std::time::Instant;

use connector::ErrorKind;
use order::OrderId;
use shop_file::{Index, Query, Row};
use time::{Duration, OffsetDateTime};

use crate::driver::{Connection, Fetch as _, SqlError};
use crate::orders::{Schema, creation_time, meets_waiting};

/// Delay between a row's `created` and its commit that every poll allows for.
const COMMIT_DELAY_USUAL: Duration = Duration::seconds(2);

/// Longer delay that the occasional thorough poll allows for.
const COMMIT_DELAY_MAX: Duration = Duration::seconds(30);

/// Time after which the indexes are read again.
const INDEXES_AGE_MAX: Duration = Duration::seconds(30);

/// Progress of the search for former carts.
#[derive(Debug, Clone, Default)]
pub(super) struct Carts {
    /// Last result of [`is_created_indexed`], with its time.
    is_indexed: Option<(bool, Instant)>,
    polled_at: Option<OffsetDateTime>,
    /// Recent waiting orders that a poll has returned, with their time of creation.
    reported: HashSet<(OrderId, OffsetDateTime)>,
}

impl Carts {
    /// Adds former carts to the `rows` that the cursor has found. `select` is the query without `where`.
    pub(super) async fn add_to(
        &mut self,
        rows: &mut Vec<Row>,
        connection: &mut Connection,
        schema: Schema<'_>,
        select: Query,
        is_thorough: bool,
    ) -> Result<(), SqlError> {
        if !self.is_enabled(connection, schema).await? {
            return Ok(());
        }

        let now = connection.clock().await?;
        let previous = self.polled_at.replace(now).unwrap_or(now);

        // Consecutive polls overlap, so recent orders are remembered in order to report each only once.
        self.reported
            .retain(|(_, created_at)| *created_at > previous - 2 * COMMIT_DELAY_MAX);
        self.reported.extend(rows.iter().filter_map(waiting_order));

        let overlap = if is_thorough {
            COMMIT_DELAY_MAX
        } else {
            COMMIT_DELAY_USUAL
        };
        let since = previous - overlap;
        let mut placed = waiting_since(select, schema, since).rows(connection).await?;

        placed.retain(|row| {
            let Some((id, created_at)) = waiting_order(row) else {
                return false;
            };

            // A row from the future is not new: with a wrong time zone, it may be hours old.
            let is_from_future = created_at >= now + COMMIT_DELAY_MAX;
            if is_from_future {
                return false;
            }

            self.reported.insert((id, created_at))
        });

        // A row may have changed between the two queries, and the later state counts.
        let ids: HashSet<_> = placed.iter().map(Row::order_id).collect();
        rows.retain(|row| !ids.contains(&row.order_id()));
        rows.extend(placed);
        Ok(())
    }

    async fn is_enabled(&mut self, connection: &mut Connection, schema: Schema<'_>) -> Result<bool, SqlError> {
        if let Some((is_indexed, read_at)) = self.is_indexed
            && read_at.elapsed() < INDEXES_AGE_MAX
        {
            return Ok(is_indexed);
        }

        let is_indexed = is_created_indexed(connection, schema).await?;
        self.is_indexed = Some((is_indexed, Instant::now()));
        Ok(is_indexed)
    }
}

/// Returns true if an index may contain `created`, and the server finds recent orders without reading the whole table.
pub(crate) async fn is_created_indexed(connection: &mut Connection, schema: Schema<'_>) -> Result<bool, SqlError> {
    let orders = &schema.file.orders;
    let Some(table) = schema.file.lock.tables().first() else {
        return Ok(false);
    };

    let may_serve =
        |index: &Index| index.columns.is_empty() || index.columns.iter().any(|column| orders.created.mentions(column));
    if !connection.table(&table.name).await?.indexes.iter().any(may_serve) {
        return Ok(false);
    }

    let select = Query::new(&format!("select 1 from {}\n", orders.table.text));
    let reads = connection
        .full_reads(&waiting_since(select, schema, OffsetDateTime::now_utc()))
        .await;

    match reads {
        Ok(reads) => Ok(reads.iter().all(|read| !read.alias.eq_ignore_ascii_case(&table.alias))),
        // Some proxies do not explain statements, and MySQL needs a further privilege for views.
        Err(error) if matches!(error.kind, ErrorKind::Rejected | ErrorKind::Misconfigured) => Ok(false),
        Err(error) => Err(error),
    }
}

fn waiting_since(mut query: Query, Schema { file, columns }: Schema<'_>, since: OffsetDateTime) -> Query {
    query.text(&format!(" where ({}\n) and ", file.orders.waiting.text));
    columns.add_created_since(&file.orders.created, since, &mut query);
    query
}

/// Returns the ID and creation time in a row of `select_orders`, if the order is waiting for payment.
fn waiting_order(row: &Row) -> Option<(OrderId, OffsetDateTime)> {
    if !meets_waiting(row) {
        return None;
    }

    Some((row.order_id()?, creation_time(row)?))
}
