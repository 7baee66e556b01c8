//! One [`OrderSource`](crate::OrderSource) per location of the orders.

mod conversion;
mod service;
mod shop;
mod stored;

pub use service::ServiceOrders;
pub use shop::ShopOrders;
pub use stored::StoredOrders;
