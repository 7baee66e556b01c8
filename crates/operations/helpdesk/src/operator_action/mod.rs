//! Actions of operators. The console stores an [`ActionResult`] for each [`Action`], and an [`ActionDescription`] shows
//! the stored row to any later reader.

mod action;
mod description;
mod error;
mod result;
mod trade_warning;

pub use self::action::Action;
pub use self::description::{ActionDescription, ActionState};
pub use self::error::ActionError;
pub use self::result::ActionResult;
pub use self::trade_warning::TradeWarning;
