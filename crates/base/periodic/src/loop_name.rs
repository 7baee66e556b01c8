use strum::{IntoStaticStr, VariantArray};

/// Name of a loop. Metrics and findings contain these names.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, IntoStaticStr, VariantArray)]
#[strum(serialize_all = "snake_case")]
pub enum LoopName {
    /// Stores the heartbeat of the process.
    Heartbeat,
    /// Records the totals for the console's charts.
    MinuteTotals,
    /// Detects the start and the end of a dry run.
    Mode,
    /// Queries the database and the queues for metrics.
    Samples,
    /// Reads the registered accounts at payment gateways.
    Accounts,
    /// Detects a change of the rule for late payments.
    LatePaymentRule,
    /// Publishes the timeouts in the outbox.
    RelayTimeouts,
    /// Publishes the events in the outbox.
    RelayEvents,
    /// Retries events that a queue has rejected.
    RelayRejectedEvents,
    /// Queries the management API about queues that reject events.
    BlockedQueues,
    /// Requests refunds and queries their state.
    Refunds,
    /// Detects refunds that a bank has reversed.
    RefundConfirmations,
    /// Hands undecided payments to an operator, and accepted ones to the shop.
    PaymentFollowUps,
    /// Keeps the entries for an operator current.
    EntryReview,
    /// Applies the decisions of operators that their own process could not verify.
    PaymentDecisions,
    /// Drops parked messages whose orders have settled.
    SettledParked,
    /// Deletes parked messages that were requeued or dropped.
    ExpiredParked,
    /// Queries open trades before the deadline, and records their payments.
    EarlyQueries,
    /// Finds reminders that are due soon.
    RemindersAhead,
    /// Finds missed reminders, and deletes old ones.
    RemindersBehind,
    /// Sends due reminders.
    Reminders,
    /// Competes for the lead, and then settles orders and timers whose messages were lost.
    Sweep,
    /// Counts paid orders without a payment.
    PaidOrderMetrics,
    /// Counts new orders in a shop's table that are neither waiting nor paid.
    StrayOrderMetrics,
    /// Corrects the stock of orders that plain SQL has deleted or reopened.
    StockRepairs,
    /// Deletes old heartbeats, operators' actions and steps of orders.
    Tidy,
    /// Deletes settled orders after their retention.
    Prune,
    /// Compares each day's statements with the orders.
    Reconciliation,
    /// Logs the number of orders on hold.
    HeldOrders,
    /// Finds new orders in a shop's table.
    NewOrders,
    /// Reads a shop's whole table for orders that were missed.
    TableReading,
    /// Finds orders in a shop's table that were paid, cancelled or extended.
    PendingOrders,
    /// Reads unclassified and closed orders in a shop's table again.
    Rechecks,
    /// Finds orders in a shop's service that need a reminder.
    UpcomingOrders,
    /// Lists the pending orders during a dry run.
    DryRunListing,
    /// Reads overdue orders again during a dry run.
    DryRunReading,
    /// Gives timeouts to the orders that were pending at the end of a dry run.
    GoLive,
    /// Reads which endpoints are stopped.
    StoppedEndpoints,
    /// Deletes expired responses of idempotency keys.
    StoredResponses,
}

impl LoopName {
    /// All names.
    pub const ALL: &[Self] = Self::VARIANTS;

    /// Returns the name in snake case.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}
