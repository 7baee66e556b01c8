/// Invariant that the audit checks.
pub(crate) struct Rule {
    /// Short, stable name.
    pub(crate) name: &'static str,
    pub(crate) description: &'static str,
    /// Query that returns a column `key` for each row that violates the rule. It can use:
    ///
    /// - `$1`: the grace period in seconds.
    /// - `$2`: the reasons for parking that are cleared automatically once the orders of the message are settled.
    /// - `switched.at`: the end of the last dry run.
    /// - `first_start.at`: the time since which Overdue closes orders.
    /// - `pruned.at`: the time before which orders may have been deleted.
    pub(crate) query: &'static str,
}
