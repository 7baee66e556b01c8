//! The list of problems that need an operator. `list` reads it from the `records`, `item` is one row, and `actions`
//! decides what can be done about a row. The other files turn a row into text.

mod actions;
mod advice;
mod cause;
mod commands;
mod consequence;
mod cursor;
mod entry_advice;
mod item;
mod list;
mod records;
mod refund_text;
mod summary;

pub use self::actions::AttentionAction;
pub use self::cause::cause_name;
pub use self::cursor::AttentionCursor;
pub use self::item::{AttentionItem, AttentionKind, AttentionSubject};
pub use self::list::{AttentionCount, AttentionPage};
pub use self::records::OpenProblems;
pub use self::refund_text::{refund_cause, refund_error};
