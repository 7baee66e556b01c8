//! Records of the watch, during which Overdue notes what it would do with orders and changes none. The crate `watch`
//! writes them. Triggers in `migrations/0029_watch.sql` refuse all other changes.
//!
//! | file | topic |
//! | --- | --- |
//! | `mode` | the mode of the deployment, and the switch |
//! | `log` | orders as they were read, decisions, and answers of gateways |
//! | `schedule` | orders that need the next look |
//! | `comparison`, `stock_sample` | figures for the report |

mod comparison;
mod log;
mod mode;
mod schedule;
mod stock_sample;

pub use self::comparison::{Comparison, Delays, KnownTrades, OrderGroup, WatchedOrder, compare, watched_among};
pub use self::log::{OrderReading, WatchLog, WatchedState, WatchedTrade};
pub(crate) use self::mode::UNGUARDED;
pub use self::mode::{CATCH_UP, Mode, WATCHING, WatchPeriod, switch_mode, watch_period};
pub use self::stock_sample::{SampledItem, has_reserved_stock_without_items, stock_sample};
