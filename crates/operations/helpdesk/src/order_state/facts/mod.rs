//! Everything that is known about one order. `rows.rs` has the types, and `load.rs` reads them.

mod load;
mod rows;

pub use self::rows::OrderTrade;
#[cfg(test)]
pub(super) use self::rows::{Context, Obstacles, ParkedMessage};
pub(super) use self::rows::{EntryRow, LogRow, OrderFacts, OrderRow, PaymentRow, ShopReading, money};
