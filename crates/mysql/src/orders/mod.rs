//! Orders in the shop's tables: loading and closing them. Begin with [`ShopDatabase`].

mod amount;
mod apply;
mod bulk_updates;
mod close;
mod columns;
mod database;
mod groups;
mod held_rows;
mod load;
mod payment;
mod row_locks;
mod runner;
mod shop_order;
mod trades;
mod turns;
mod values;

pub(crate) use self::apply::{ChangeRunner, Settling, apply};
pub use self::close::CloseResult;
pub(crate) use self::columns::{Columns, Schema, padded};
pub use self::database::ShopDatabase;
pub(crate) use self::held_rows::HeldRows;
pub(crate) use self::load::{Snapshot, lock_orders, now, order_row, read, select_orders};
pub use self::payment::ShopPayment;
pub use self::shop_order::{LoadedShopOrder, OrderTimes, ShopOrder, ShopTrade};
pub(crate) use self::values::Values;
