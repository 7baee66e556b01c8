//! Simulated shops, customers and payment gateways for `overdue demo`. The caller starts Overdue's roles, lets a shop
//! serve its [`Traffic`], and gets a [`Report`] on whether orders, payments and stock match. Start with
//! [`OverdueShop`], whose orders are in Overdue's tables; the shop in [`mall`] keeps its orders in MariaDB.

mod arrivals;
mod customer_mix;
mod error;
mod gateway;
pub mod mall;
mod overdue_tables;
pub mod preflight;
mod recovered_payments;
mod recovery;
mod report;
mod sales;
mod visits;

pub use arrivals::Arrivals;
pub use customer_mix::timeouts;
pub use error::DemoError;
pub use gateway::DemoGateway;
pub use overdue_tables::OverdueShop;
pub use report::Report;
pub use sales::{OrderIds, Sales};
pub use visits::{Progress, Traffic, VisitCounts};
