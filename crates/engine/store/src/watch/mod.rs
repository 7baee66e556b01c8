//! Records of the dry run, during which Overdue notes what it would do with orders and changes none. The crate `dry-run`
//! writes them. Triggers in `migrations/functions/watch.sql` reject all other changes.
//!
//! | file | topic |
//! | --- | --- |
//! | `log` | orders as they were read, decisions, and responses of gateways |
//! | `schedule`, `early_queries` | orders that are read or queried next |
//! | `comparison`, `delays`, `missed_by_shop`, `stock_sample` | figures for the report |
//! | `history` | records of earlier watches |

mod comparison;
mod delays;
mod early_queries;
mod history;
mod log;
mod missed_by_shop;
mod schedule;
mod stock_sample;

pub(crate) use self::comparison::GROUPS;
pub use self::comparison::{Comparison, KnownTrades, OrderGroup, SeenOrder, WatchedOrder, compare, watched_among};
pub use self::delays::Delays;
pub use self::early_queries::WatchedAttempt;
pub use self::history::WatchRecords;
pub use self::log::{MissedPayments, OrderReading, ReadingCause, WatchLog, WatchedState, WatchedTrade};
pub use self::missed_by_shop::{CurrencySum, CustomerWaits, MissedByShop};
pub use self::stock_sample::{SampledItem, StockChange, StockProblem, has_reserved_stock_without_items, stock_sample};
