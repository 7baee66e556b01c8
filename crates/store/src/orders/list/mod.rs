//! Lists of orders for the console, by deadline. A page begins after the deadline and ID of the previous page's last
//! order, so its cost depends neither on the number of orders nor on its place in the list.
//!
//! `by_deadline.sql` reads `orders` in the order of its indexes, one `DeadlineRange` at a time. `parked.sql` begins
//! with the parked messages instead.

mod deadline_range;

use std::time::Duration;

use database::Client;
use order::{Money, OrderStatus};
use time::OffsetDateTime;
use tokio_postgres::types::{ToSql, Type};
use tokio_postgres::{Row, Transaction};

use self::deadline_range::DeadlineRange;
use crate::sql::bigint;
use crate::{PageCursor, StoreError};

/// Orders that a list shows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OrderFilter {
    /// All orders, also those with a status of the shop's own.
    All,
    /// Orders with this status.
    Status(OrderStatus),
    /// Pending orders whose deadline has passed.
    Overdue,
    /// Pending orders whose deadline passes within this time.
    DueWithin(Duration),
    /// Orders of the parked messages that wait for an operator, up to [`PARKED_ORDERS_MAX`] per reason.
    Parked,
}

/// Request for a page of orders.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListRequest {
    /// Orders to list.
    pub filter: OrderFilter,
    /// True for descending deadlines. Orders without a deadline come last in both directions.
    pub is_latest_first: bool,
    /// End of the previous page. `None` requests the first page.
    pub after: Option<PageCursor>,
    /// Maximum number of orders on the page.
    pub orders_max: usize,
}

/// Page of orders.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct OrderList {
    /// Orders of the page.
    pub orders: Vec<ListedOrder>,
    /// Start of the next page. `None` means that this is the last page.
    pub next: Option<PageCursor>,
    /// True if ended orders are left out, because a large table lacks the index for them.
    pub lacks_index: bool,
}

/// Order in a list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListedOrder {
    /// ID as the table has it, which need not be a valid order ID.
    pub id: String,
    /// Status as the table has it. `None` means that the table has no such order.
    pub status: Option<String>,
    /// Payment deadline. `None` means that the order is never due, or unknown.
    pub deadline: Option<OffsetDateTime>,
    /// Amount to be paid, if it is known.
    pub amount: Option<Money>,
}

/// Maximum number of orders that are listed for one reason of parking.
pub const PARKED_ORDERS_MAX: i64 = 2_000;

/// Maximum cost, in the planner's units, of a list with ended orders. With an index, the cost stays far below. Without
/// one, a table of about 100,000 orders reaches it.
const COST_MAX: f64 = 500_000.0;

impl OrderFilter {
    /// Returns true if the list has only pending orders.
    #[must_use]
    pub fn is_pending(self) -> bool {
        matches!(self, Self::Status(OrderStatus::Pending) | Self::Overdue | Self::DueWithin(_))
    }
}

impl OrderList {
    /// Returns the page with the first `orders_max` of these orders, each of which comes with its position. A further
    /// order shows that there is a next page.
    #[must_use]
    pub fn of(mut orders: Vec<(ListedOrder, PageCursor)>, orders_max: usize) -> Self {
        let has_more = orders.len() > orders_max;
        orders.truncate(orders_max);
        let next = orders.last().filter(|_| has_more).map(|(_, position)| position.clone());
        Self { orders: orders.into_iter().map(|(order, _)| order).collect(), next, lacks_index: false }
    }
}

/// Returns a page of orders.
///
/// # Errors
/// [`StoreError`] if the database fails, or if the deadline in `request.after` is not a time.
pub async fn list_orders(client: &Client, request: &ListRequest) -> Result<OrderList, StoreError> {
    let read = client.transaction(async |transaction| {
        // The planner overestimates recursive statements, and would compile this one for longer than it runs.
        transaction.batch_execute("set local jit = off").await?;
        if request.filter == OrderFilter::Parked {
            return Ok((parked(transaction, request).await?, false));
        }
        let lacks_index = !request.filter.is_pending() && cost_of_all(transaction).await? > COST_MAX;
        let with_ended = !request.filter.is_pending() && !lacks_index;
        Ok((by_deadline(transaction, request, with_ended).await?, lacks_index))
    });
    let (rows, lacks_index) = read.await?;
    let orders = rows.iter().map(listed).collect::<Result<_, _>>()?;
    Ok(OrderList { lacks_index, ..OrderList::of(orders, request.orders_max) })
}

async fn parked(transaction: &Transaction<'_>, request: &ListRequest) -> Result<Vec<Row>, tokio_postgres::Error> {
    let (deadline, id) = request.after.as_ref().map(|after| (&after.deadline, &after.id)).unzip();
    let rows_max = bigint(request.orders_max + 1);
    let statement = include_str!("parked.sql");
    transaction.query(statement, &[&PARKED_ORDERS_MAX, &request.is_latest_first, &deadline, &id, &rows_max]).await
}

/// Returns the planner's cost for the first page of all orders. The table may be a shop's own behind a view, so names
/// of indexes prove nothing.
async fn cost_of_all(transaction: &Transaction<'_>) -> Result<f64, tokio_postgres::Error> {
    let explain = format!("explain {}", statement(&DeadlineRange::Dated.condition(true, false), true));
    let plan = run(transaction, &explain, None, true, None, 50).await?;
    // The first line of a plan ends like `(cost=0.00..12.34 rows=1 width=8)`.
    let line: &str = plan.first().map_or(Ok(""), |row| row.try_get(0))?;
    Ok(line.split_once("..").and_then(|(_, rest)| rest.split(' ').next()?.parse().ok()).unwrap_or_default())
}

/// Reads one row more than the page has room for, from as many ranges of deadlines as that takes.
async fn by_deadline(
    transaction: &Transaction<'_>,
    request: &ListRequest,
    with_ended: bool,
) -> Result<Vec<Row>, tokio_postgres::Error> {
    let status = match request.filter {
        OrderFilter::Status(status) => Some(status.as_str()),
        _ => None,
    };
    let (mut rows, mut after) = (Vec::new(), request.after.as_ref());
    for range in DeadlineRange::remaining(request.filter, after) {
        let statement = statement(&range.condition(request.is_latest_first, after.is_some()), request.is_latest_first);
        let rows_max = request.orders_max + 1 - rows.len();
        rows.extend(run(transaction, &statement, status, with_ended, after.take(), rows_max).await?);
        if rows.len() > request.orders_max {
            break;
        }
    }
    Ok(rows)
}

fn statement(range: &str, is_latest_first: bool) -> String {
    format!(include_str!("by_deadline.sql"), range = range, direction = if is_latest_first { "desc" } else { "asc" })
}

/// Runs `by_deadline.sql` with a plan for these arguments. They have explicit types, because some ranges use none.
async fn run(
    transaction: &Transaction<'_>,
    statement: &str,
    status: Option<&str>,
    with_ended: bool,
    after: Option<&PageCursor>,
    rows_max: usize,
) -> Result<Vec<Row>, tokio_postgres::Error> {
    let ((deadline, id), rows_max) = (after.map(|after| (&after.deadline, &after.id)).unzip(), bigint(rows_max));
    let arguments: [(&(dyn ToSql + Sync), Type); 5] = [
        (&status, Type::TEXT),
        (&with_ended, Type::BOOL),
        (&deadline, Type::TEXT),
        (&id, Type::TEXT),
        (&rows_max, Type::INT8),
    ];
    transaction.query_typed(statement, &arguments).await
}

fn listed(row: &Row) -> Result<(ListedOrder, PageCursor), StoreError> {
    let id: String = row.try_get("id")?;
    let amount: Option<(i64, String)> = Option::zip(row.try_get("amount_minor")?, row.try_get("currency")?);
    let order = ListedOrder {
        id: id.clone(),
        status: row.try_get("status")?,
        deadline: row.try_get("deadline")?,
        amount: amount.map(|(minor, currency)| Money { minor, currency }),
    };
    Ok((order, PageCursor { deadline: row.try_get("exact_deadline")?, id }))
}
