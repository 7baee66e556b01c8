/// Invariant that the audit checks.
pub(crate) struct Rule {
    pub(crate) name: RuleName,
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

/// Name of a check of the audit. Reports have it in snake case, so a released variant is never renamed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::EnumString, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
#[expect(missing_docs, reason = "each check has a description")]
pub enum RuleName {
    OverduePending,
    ReservedStock,
    ClosedOnce,
    ClosedInFact,
    ClosedOnTime,
    KeysKept,
    PaidOnce,
    OnePaymentKept,
    GroupsBalance,
    RevivedByPayment,
    NoRefundOfPaid,
    AskedBeforeClose,
    PaymentsFollowed,
    NotGivenUpEarly,
    Payable,
    RefundsArrive,
    RefundsMove,
    ParkedForAReason,
    OverdueTimers,
    TimersOnTime,
    OutboxSent,
    PaymentsBalance,
}
