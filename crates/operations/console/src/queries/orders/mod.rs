//! Lists of orders for the console, by deadline. A page starts after the deadline and ID of the previous page's last
//! order, so its cost depends neither on the number of orders nor on its place in the list.
//!
//! `by_deadline.sql` reads `orders` in the order of its indexes, one `DeadlineRange` at a time. `parked.sql` starts
//! with the parked messages instead.

mod deadline_range;
mod deadline_state;

use database::Client;
use database::driver::{Row, ToSql, Transaction, Type};
use store::StoreError;
use store::orders::PageCursor;
use store::orders::order_list::{ListedOrder, OrderFilter, OrderList};
use store::sql::bigint;

use self::deadline_range::DeadlineRange;
pub use self::deadline_state::{DeadlineState, deadline_states};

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

/// Maximum number of orders that are listed for one reason of parking.
pub const PARKED_ORDERS_MAX: i64 = 2_000;

/// Maximum cost, in the planner's units, of a list with ended orders. With an index, the cost stays far below. Without
/// one, a table of about 100,000 orders reaches it.
const COST_MAX: f64 = 500_000.0;

/// Page size for which the cost is estimated.
const TYPICAL_PAGE_ROWS: usize = 50;

/// Parameters of `by_deadline.sql`, whose header describes them.
struct PageQuery<'a> {
    status: Option<&'a str>,
    with_ended: bool,
    after: Option<&'a PageCursor>,
    rows_max: usize,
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

    let orders = rows.iter().map(order_with_cursor).collect::<Result<_, _>>()?;
    Ok(OrderList {
        lacks_index,
        ..OrderList::of(orders, request.orders_max)
    })
}

async fn parked(transaction: &Transaction<'_>, request: &ListRequest) -> Result<Vec<Row>, database::driver::Error> {
    let (deadline, id) = request.after.as_ref().map(|after| (&after.deadline, &after.id)).unzip();
    let rows_max = bigint(request.orders_max + 1);

    let statement = include_str!("parked.sql");
    transaction
        .query(
            statement,
            &[&PARKED_ORDERS_MAX, &request.is_latest_first, &deadline, &id, &rows_max],
        )
        .await
}

/// Returns the planner's cost for the first page of all orders. The table may be a shop's own behind a view, so names
/// of indexes prove nothing.
async fn cost_of_all(transaction: &Transaction<'_>) -> Result<f64, database::driver::Error> {
    let is_latest_first = true;
    let condition = DeadlineRange::Dated.condition(is_latest_first, false);
    let explain = format!("explain {}", statement(&condition, is_latest_first));
    let first_page = PageQuery {
        status: None,
        with_ended: true,
        after: None,
        rows_max: TYPICAL_PAGE_ROWS,
    };
    let plan = run(transaction, &explain, first_page).await?;

    // The first line of a plan ends like `(cost=0.00..12.34 rows=1 width=8)`.
    let line: &str = plan.first().map_or(Ok(""), |row| row.try_get(0))?;
    Ok(line
        .split_once("..")
        .and_then(|(_, rest)| rest.split(' ').next()?.parse().ok())
        .unwrap_or_default())
}

/// Reads one row more than the page has room for, from as many ranges of deadlines as that takes.
async fn by_deadline(
    transaction: &Transaction<'_>,
    request: &ListRequest,
    with_ended: bool,
) -> Result<Vec<Row>, database::driver::Error> {
    let status = match request.filter {
        OrderFilter::Status(status) => Some(status.as_str()),
        _ => None,
    };

    let mut rows = Vec::new();
    let mut after = request.after.as_ref();
    for range in DeadlineRange::remaining(request.filter, after) {
        let condition = range.condition(request.is_latest_first, after.is_some());
        let statement = statement(&condition, request.is_latest_first);
        let page = PageQuery {
            status,
            with_ended,
            // The cursor applies only to the first range.
            after: after.take(),
            rows_max: request.orders_max + 1 - rows.len(),
        };

        rows.extend(run(transaction, &statement, page).await?);
        if rows.len() > request.orders_max {
            break;
        }
    }

    Ok(rows)
}

fn statement(range: &str, is_latest_first: bool) -> String {
    format!(
        include_str!("by_deadline.sql"),
        range = range,
        direction = if is_latest_first { "desc" } else { "asc" }
    )
}

/// Runs `by_deadline.sql` with a plan for these arguments. They have explicit types, because some ranges use none.
async fn run(
    transaction: &Transaction<'_>,
    statement: &str,
    page: PageQuery<'_>,
) -> Result<Vec<Row>, database::driver::Error> {
    let deadline = page.after.map(|after| &after.deadline);
    let id = page.after.map(|after| &after.id);
    let rows_max = bigint(page.rows_max);

    let arguments: [(&(dyn ToSql + Sync), Type); 5] = [
        (&page.status, Type::TEXT),
        (&page.with_ended, Type::BOOL),
        (&deadline, Type::TEXT),
        (&id, Type::TEXT),
        (&rows_max, Type::INT8),
    ];
    transaction.query_typed(statement, &arguments).await
}

fn order_with_cursor(row: &Row) -> Result<(ListedOrder, PageCursor), StoreError> {
    let order = ListedOrder::from_row(row)?;
    let cursor = PageCursor {
        deadline: row.try_get("exact_deadline")?,
        id: order.id.clone(),
    };

    Ok((order, cursor))
}
