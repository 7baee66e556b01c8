//! Finding orders that wait for their payment. The tables of most shops have no index for that, so new orders are found
//! by their ID or time, and the others by reading the table in parts.

mod carts;
mod clock;
mod id_gaps;
mod new_orders;
mod table;
mod waiting_orders;

use connector::{ErrorKind, FoundOrder, OrderTerms, ShopStatus};
use shop_file::{Query, Row, ShopFile};

pub(crate) use self::carts::is_created_indexed;
pub(crate) use self::clock::{ZONE_DIFFERENCE_MAX, zone_for_lag};
pub(crate) use self::new_orders::NewOrders;
use crate::driver::SqlError;
use crate::orders::{OrderRow, Schema, meets_waiting};

/// Maximum number of IDs in a query.
const IDS_MAX: usize = 512;

/// Function that returns the start of a query for orders, up to `where`.
type Select = fn(Schema<'_>) -> Query;

/// Returns true if a single row may have made a query fail, for example because `price - discount` is negative,
/// which MySQL rejects for unsigned columns. The caller then repeats the query with [`select_ids`], and loading each
/// order later shows which one is invalid.
fn is_row_error<T>(result: &Result<T, SqlError>) -> bool {
    matches!(result, Err(error) if error.kind == ErrorKind::Rejected)
}

/// Like `select_orders`, but reads only the ID. The other columns are constants: waiting, not paid,
/// and no creation time, minutes, amount or currency.
fn select_ids(Schema { file, .. }: Schema<'_>) -> Query {
    let id = &file.orders.id.text;
    let table = &file.orders.table.text;
    Query::new(&format!(
        "select {id}\n, 1, 0, null, null, null, null from {table}\n where "
    ))
}

/// Returns the order of a row if it is waiting for payment. An invalid row yields an order without terms.
fn found_order(row: &Row, file: &ShopFile) -> Option<FoundOrder> {
    let id = row.order_id()?;
    match OrderRow::parse(row, file) {
        Ok(order) if order.status != ShopStatus::Pending => None,
        Ok(order) => {
            let terms = OrderTerms {
                times: order.times,
                amount: order.amount,
            };

            Some(FoundOrder { id, terms: Some(terms) })
        }
        // A row that does not meet `waiting` may be incomplete, such as a cart without an amount.
        Err(_) if !meets_waiting(row) => None,
        Err(_) => Some(FoundOrder { id, terms: None }),
    }
}
