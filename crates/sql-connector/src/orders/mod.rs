//! Reads orders from the shop's tables. Start with `load`.

mod amount;
mod columns;
mod groups;
mod load;
mod trades;

pub(crate) use self::columns::{Columns, Schema, padded};
pub(crate) use self::groups::Group;
pub(crate) use self::load::{Snapshot, lock_orders, newest_ids, now, order_row, read, select_orders};
pub(crate) use self::trades::{paid_with, trades};
