//! The state of one order. `facts` reads Overdue's records and the shop, and `state.rs` derives an [`OrderState`] from
//! them without I/O. `text` has its sentences.

mod current_order;
mod facts;
mod payment;
mod situation;
mod state;
mod step;
mod story;
#[cfg(test)]
mod tests;
mod text;

pub use self::current_order::{CurrentOrder, Standing};
pub use self::facts::OrderTrade;
pub use self::payment::{Fate, OrderPayment};
pub use self::situation::{Delay, Phase, Situation};
pub use self::state::{Controls, OrderState, StaleData};
pub use self::step::Step;
pub use self::story::{Event, ON_REQUEST, Remark, StoryLine};
