//! Orders in a shop's own MySQL or MariaDB, closed by the SQL statements of a shop file, such as
//! `examples/shops/mall.toml`. Begin with `file`, which reads that file, and `orders`, which loads and closes orders.
//! `search` finds waiting orders, `check` tests a file, and `start` drafts one for `overdue shop init`.

mod check;
mod connection;
mod file;
mod orders;
mod search;
mod start;
mod statement;
mod time_zone;
mod value;

pub use check::{Report, RowChange, RowChangeKind, Severity, Trial};
pub use connection::{ReadUrl, ShopError, ShopFault, ShopUrl};
pub use file::{BadShopFile, ShopFile};
pub use orders::{CloseResult, LoadedShopOrder, OrderTimes, ShopDatabase, ShopOrder, ShopPayment, ShopTrade};
pub use search::{FoundOrder, FoundOrders, NewOrders, OrderTerms, TablePart};
pub use start::{MALL, start_file};
