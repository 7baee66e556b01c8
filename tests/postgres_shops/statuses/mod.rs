//! Orders whose status the shop changes: drafts, holds, reopened orders, and closes that the shop overtakes.

mod checks;
mod deadlines;
mod decisions;
mod delayed;
mod entries;
mod extensions;
mod head_start;
mod missed;
mod order_checks;
mod overtaken;
mod overwritten_numbers;
mod reads;
pub(crate) mod stage;
mod support_desk;
mod unclassified;
