//! Records of the dry run, during which Overdue notes what it would do with orders and changes none. The crate `watch`
//! writes them. Triggers in `migrations/functions/watch.sql` reject all other changes.
//!
//! | file | topic |
//! | --- | --- |
//! | `log` | orders as they were read, decisions, and responses of gateways |
//! | `schedule` | orders that are read or queried next |
//! | `comparison`, `stock_sample` | figures for the report |
//! | `history` | records of earlier watches |

mod comparison;
mod history;
mod log;
mod schedule;
mod stock_sample;

pub use self::comparison::{
    Comparison, Delays, KnownTrades, OrderGroup, SeenOrder, WatchedOrder, compare, watched_among,
};
pub use self::history::WatchRecords;
pub use self::log::{MissedPayments, OrderReading, ReadingCause, WatchLog, WatchedState, WatchedTrade};
pub use self::stock_sample::{SampledItem, StockChange, StockProblem, has_reserved_stock_without_items, stock_sample};
