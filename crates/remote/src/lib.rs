//! Order stores for orders that are not in Overdue's database, but in a shop: in a service that Overdue calls, or in a
//! database of the shop. Begin with [`RemoteStore`], which keeps Overdue's table and the shop in agreement; `Shop` is
//! the interface to the shop. `service` implements it by the contract `orders/1`, which
//! `docs/order-service.openapi.json` describes, and `tables` by the SQL of a shop file. `search` finds orders in
//! tables, and `upcoming_orders` finds the orders of a service that need a reminder.

mod identity;
mod missed_orders;
mod reconcile;
mod remote_store;
mod replies;
mod search;
mod service;
mod shop;
mod tables;
mod unclear_orders;
mod upcoming_orders;
mod zone_shift;

pub use remote_store::RemoteStore;
pub use replies::reply_to_load;
pub use search::OrderSearch;
pub use service::{CallFault, Feature, ShopService, ShopServiceSettings, verify};
pub use shop::{LoadResult, NoVerdict, Outcome, ReportedOrder, Settled, Shop, Verdicts};
pub use tables::ShopTables;
pub use upcoming_orders::UpcomingOrders;
