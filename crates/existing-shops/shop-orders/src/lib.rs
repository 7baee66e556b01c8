//! Order stores for orders that are not in Overdue's database. Start with [`RemoteStore`], which keeps Overdue's copy
//! in agreement with an [`OrderBackend`]. `service` is the backend for the HTTP contract `orders/1`
//! (`docs/order-service.openapi.json`), and `tables` the one for any connector to a database. `search` finds orders
//! through a connector, and `upcoming_orders` finds the orders of a service that need a reminder.

mod backend;
mod capabilities;
mod copy_update;
mod identity;
mod missed_orders;
mod remote_store;
mod replies;
mod search;
mod service;
mod tables;
mod unclear_orders;
mod upcoming_orders;
mod zone_shift;

pub use backend::{OrderBackend, ShopReply};
pub use capabilities::Capabilities;
pub use identity::is_copy_of;
pub use remote_store::RemoteStore;
pub use replies::{reply_to, take_result};
pub use search::OrderSearch;
pub use service::{Feature, ServiceError, ShopService, ShopServiceSettings, verify};
pub use tables::{ShopHooks, TableBackend, is_own_close, store_error};
pub use upcoming_orders::UpcomingOrders;
