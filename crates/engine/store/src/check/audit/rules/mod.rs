//! Invariants of orders, stock, payments, refunds and timers, each with a query for the rows that violate it.
//!
//! The table `order_book` has one row with facts about the deployment: `is_elsewhere` is true for remote orders.
//! IDs are compared in the collation "C" of Overdue's tables, because a shop's own IDs may have any collation.

mod backlogs;
mod orders;
mod payments;
mod rule;

pub(super) use self::rule::Rule;
pub use self::rule::RuleName;

/// Returns all rules, in the order of the report.
pub(super) fn all() -> impl Iterator<Item = &'static Rule> {
    [orders::RULES, payments::RULES, backlogs::RULES].into_iter().flatten()
}
