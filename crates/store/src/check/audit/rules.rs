//! Invariants of orders, stock, payments, refunds and timers, each with a query for the rows that violate it.
//!
//! The table `order_book` has one row with facts about the deployment: `is_elsewhere` is true for remote orders, and
//! orders that were due before `held_before` are on hold. IDs are compared in the collation "C" of
//! Overdue's tables, because a shop's own IDs may have any collation.

mod backlogs;
mod orders;
mod payments;

/// Invariant that the audit checks.
pub(super) struct Rule {
    /// Short, stable name.
    pub(super) name: &'static str,
    pub(super) description: &'static str,
    /// Query that returns a column `key` for each row that violates the rule. It can use:
    ///
    /// - `$1`: the grace period in seconds.
    /// - `$2`: the reasons for parking that are cleared automatically once the orders of the message are settled.
    /// - `switched.at`: the end of the last watch.
    /// - `first_start.at`: the time since which Overdue closes orders.
    /// - `pruned.at`: the time before which orders may have been deleted.
    pub(super) query: &'static str,
}

/// Returns all rules, in the order of the report.
pub(super) fn all() -> impl Iterator<Item = &'static Rule> {
    [orders::RULES, payments::RULES, backlogs::RULES].into_iter().flatten()
}
