//! Reads orders from the shop's tables. Start with `load`.

mod amount;
mod batches;
mod columns;
mod exclusions;
mod groups;
mod listing;
mod load;
mod revision;
mod row;
mod sample;
mod trades;
mod traits;

pub(crate) use self::columns::{Columns, Schema, key_value, padded};
pub(crate) use self::exclusions::{excluded, excluded_with_siblings};
pub(crate) use self::listing::{list_orders, list_rows, parse_ids, without_trades};
pub(crate) use self::load::{Snapshot, ids_meeting, lock_orders, newest_ids, read};
pub(crate) use self::revision::GroupState;
pub(crate) use self::row::{OrderRow, creation_time, meets_waiting, select_order_ids, select_orders};
pub(crate) use self::sample::sample;
pub(crate) use self::trades::{paid_with, trades, values_of};
pub(crate) use self::traits::traits;
