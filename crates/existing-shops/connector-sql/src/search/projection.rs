//! The columns that a search reads, and the order that it derives from them.
//!
//! One row can fail a whole query: MySQL rejects `price - discount` if the columns are unsigned and the result is
//! negative. The search then repeats the query for the IDs alone, and loading each order later shows which is invalid.

use connector::{ErrorKind, FoundOrder, OrderTerms};
use shop_file::{Query, Row, ShopFile};
use shop_types::ShopStatus;

use crate::driver::SqlError;
use crate::orders::{OrderRow, Schema, meets_waiting, select_order_ids, select_orders};

/// Columns that a search reads.
#[derive(Debug, Clone, Copy)]
pub(super) enum Projection {
    /// ID, status, times and amount.
    Full,
    /// The fallback after [`is_row_error`]. Every row yields an order without terms.
    IdOnly,
}

impl Projection {
    /// Returns a query for all orders, to which the caller appends `where`.
    pub(super) fn select(self, schema: Schema<'_>) -> Query {
        match self {
            Self::Full => select_orders(schema),
            Self::IdOnly => select_order_ids(schema.file),
        }
    }
}

/// Returns true if a single row may have made a query fail.
pub(super) fn is_row_error<T>(result: &Result<T, SqlError>) -> bool {
    matches!(result, Err(error) if error.kind == ErrorKind::Rejected)
}

/// Returns the order of a row if it is waiting for payment. An invalid row yields an order without terms.
pub(super) fn found_order(row: &Row, file: &ShopFile) -> Option<FoundOrder> {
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
