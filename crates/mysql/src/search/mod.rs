//! Finding orders that wait for their payment. The tables of most shops have no index for that, so new orders are found
//! by their ID or time, and the others by reading the table in parts.

mod clock;
mod id_gaps;
mod new_orders;
mod table;
mod waiting_orders;

use order::{Money, OrderId, OrderStatus};
use time::OffsetDateTime;

pub(crate) use self::clock::zone_for_lag;
pub use self::new_orders::NewOrders;
pub use self::waiting_orders::TablePart;
use crate::connection::{ShopError, ShopFault};
use crate::file::ShopFile;
use crate::orders::{OrderTimes, Schema, order_row};
use crate::statement::Query;
use crate::value::Row;

/// Order that waits for its payment.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FoundOrder {
    /// ID of the order.
    pub id: OrderId,
    /// `None` if the row of the order has a mistake, which [`ShopDatabase::load`](crate::ShopDatabase::load) describes.
    pub terms: Option<OrderTerms>,
}

/// Orders that a search has found.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FoundOrders {
    /// Time of the database after the query.
    pub now: OffsetDateTime,
    /// Orders that wait for their payment.
    pub waiting: Vec<FoundOrder>,
    /// New orders that were paid or had ended before the search found them. They are listed only if the shop file has
    /// `trades`, because they may then have payments at a gateway.
    pub ended: Vec<OrderId>,
}

/// Terms on which an order is to be paid.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OrderTerms {
    /// Times of this order alone. Orders with a common trade wait for the latest deadline among them.
    pub times: OrderTimes,
    /// Amount to be paid.
    pub amount: Money,
}

/// Maximum number of IDs in a query.
const IDS_MAX: usize = 512;

/// Function that returns the beginning of a query for orders, up to `where`.
type Select = fn(Schema<'_>) -> Query;

/// Returns true if a single row may have made a query fail, for example because `price - discount` is negative,
/// which MySQL refuses for unsigned columns. The caller then repeats the query with [`select_ids`], and loading each
/// order later shows which is at fault.
fn is_fault_of_row<T>(result: &Result<T, ShopError>) -> bool {
    matches!(result, Err(error) if error.fault == ShopFault::Refused)
}

/// As `select_orders` in `orders/load.rs`, but only the ID is read. The other columns are constants: waiting, not paid,
/// and no creation time, minutes, amount or currency.
fn select_ids(Schema { file, .. }: Schema<'_>) -> Query {
    let (id, table) = (&file.orders.id.text, &file.orders.table.text);
    Query::new(&format!("select {id}\n, 1, 0, null, null, null, null from {table}\n where "))
}

/// Returns the order of a row, if it waits or has a mistake.
fn found(row: &Row, file: &ShopFile) -> Option<FoundOrder> {
    let id = row.order_id()?;
    match order_row(row, file) {
        Ok(order) if order.status != OrderStatus::Pending => None,
        Ok(order) => {
            let terms = OrderTerms { times: order.times, amount: order.amount };
            Some(FoundOrder { id, terms: Some(terms) })
        }
        // Column 1 is `waiting`. A row that does not wait may be incomplete, as a cart without an amount is.
        Err(_) if row.at(1).integer() != Some(1) => None,
        Err(_) => Some(FoundOrder { id, terms: None }),
    }
}
