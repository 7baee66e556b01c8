//! Finding orders that wait for their payment. The tables of most shops have no index for that, so new orders are found
//! by their ID or time, and the others by reading the table in parts.

mod carts;
mod clock;
mod id_gaps;
mod new_orders;
mod table;
mod waiting_orders;

use connector::{ErrorKind, FoundOrder, OrderTerms};
use order::OrderStatus;
use shop_file::{Query, Row, ShopFile};

pub(crate) use self::carts::is_created_indexed;
pub(crate) use self::clock::zone_for_lag;
pub(crate) use self::new_orders::NewOrders;
use crate::driver::SqlError;
use crate::orders::{Schema, order_row};

/// Maximum number of IDs in a query.
const IDS_MAX: usize = 512;

/// Function that returns the beginning of a query for orders, up to `where`.
type Select = fn(Schema<'_>) -> Query;

/// Returns true if a single row may have made a query fail, for example because `price - discount` is negative,
/// which MySQL refuses for unsigned columns. The caller then repeats the query with [`select_ids`], and loading each
/// order later shows which is at fault.
fn is_fault_of_row<T>(result: &Result<T, SqlError>) -> bool {
    matches!(result, Err(error) if error.kind == ErrorKind::Refused)
}

/// As `select_orders` in `orders/load.rs`, but only the ID is read. The other columns are constants: waiting, not paid,
/// and no creation time, minutes, amount or currency.
fn select_ids(Schema { file, .. }: Schema<'_>) -> Query {
    let (id, table) = (&file.orders.id.text, &file.orders.table.text);
    Query::new(&format!(
        "select {id}\n, 1, 0, null, null, null, null from {table}\n where "
    ))
}

/// Returns the order of a row, if it waits or has a mistake.
fn found(row: &Row, file: &ShopFile) -> Option<FoundOrder> {
    let id = row.order_id()?;
    match order_row(row, file) {
        Ok(order) if order.status != OrderStatus::Pending => None,
        Ok(order) => {
            let terms = OrderTerms {
                times: order.times,
                amount: order.amount,
            };
            Some(FoundOrder { id, terms: Some(terms) })
        }
        // Column 1 is `waiting`. A row that does not wait may be incomplete, as a cart without an amount is.
        Err(_) if row.at(1).integer() != Some(1) => None,
        Err(_) => Some(FoundOrder { id, terms: None }),
    }
}
