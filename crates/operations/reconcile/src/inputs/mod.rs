//! The three sides that a reconciliation reads: gateways, orders, and Overdue's own records.

mod account;
mod orders;
mod records;

pub use account::Account;
pub use gateway_clients::StatementError;
pub use orders::{CreationRange, ListedOrder, ListedTrade, OrderPage, OrderSource, OrderState};
pub(crate) use orders::{TradeKey, trade_key};
pub use records::{Handling, RecordedRefund, Records, Subject};
