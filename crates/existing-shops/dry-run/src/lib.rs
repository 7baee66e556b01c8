//! The dry run: all roles run, but Overdue only records what it would do, and compares that with what the
//! shop does. Start with [`WatchingStore`], which takes the place of the order store and reaches the orders only
//! through an [`OrderReader`]. [`Follower`] finds orders and notes how the shop ends them, and `report` makes the
//! [`Report`]. [`PaymentTally`] compares the shop's paid orders with the gateways, before and after going live.
//! `statuses` judges how a shop file classifies orders, and `spared` finds the exceptions of the shop's own job.

pub mod comparison;
mod follower;
mod paid_orders;
mod reader;
mod report;
mod spared;
mod statuses;
pub mod stock_changes;
mod watching_store;

pub use follower::{Follower, OrderDiscovery};
pub use paid_orders::{PaymentLookup, PaymentTally, Share, recorded_payments};
pub use reader::OrderReader;
pub use report::{
    PendingOrders, Report, ReportRequest, SampledChange, StockSample, has_order_blockers,
    period_without_order_blockers, report, text,
};
pub use statuses::{StrayOrders, examine_sample, unreadable_sample};
pub use watching_store::WatchingStore;
