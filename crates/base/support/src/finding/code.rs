//! The codes of all findings.

use serde::{Deserialize, Serialize};

/// Kind of problem that a finding reports. JSON has the name in snake case. Scripts and the state file of
/// `overdue notify` depend on these names, so a released variant is never renamed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Code {
    // RabbitMQ.
    /// The broker cannot be reached, or rejects the login.
    BrokerUnreachable,
    /// A request to the management API failed.
    ManagementApiUnusable,
    /// A check needs the management API, whose URL is not set.
    ManagementApiMissing,
    /// The permission to publish could not be tested.
    PublishingUnverified,
    /// The user may not use or inspect a queue or exchange.
    BrokerPermissionMissing,
    /// This version of RabbitMQ can lose messages.
    BrokerVersionUnsafe,
    /// This version of RabbitMQ can stop dead-lettering until a restart.
    DeadLetteringMayStop,
    /// This version of RabbitMQ ignores `cluster_partition_handling`.
    PartitionHandlingIgnored,
    /// A required feature flag is disabled.
    FeatureFlagDisabled,
    /// The feature flags could not be listed.
    FeatureFlagsUnverified,
    /// The messages of a crashed node are redelivered late.
    RedeliverySlow,
    /// A node does not run.
    NodeDown,
    /// A node blocks publishers because it is low on memory.
    MemoryAlarm,
    /// A node blocks publishers because it is low on disk space.
    DiskAlarm,
    /// A node reports a network partition.
    NetworkPartition,
    /// Another deployment owns the virtual host.
    VhostForeign,
    /// Workers that this database does not list consume from the virtual host.
    VhostShared,

    // Queues, exchanges and bindings.
    /// A queue, exchange or binding does not exist.
    TopologyMissing,
    /// A queue or exchange was declared with other arguments.
    DeclarationDiffers,
    /// A policy gives an argument of a queue a harmful value.
    QueuePolicyHarmful,
    /// A policy applies to one of Overdue's exchanges.
    ExchangeHasPolicy,
    /// A binding belongs to an earlier version.
    BindingRetired,
    /// A binding that is not part of the topology routes Overdue's messages.
    BindingForeign,
    /// A queue belongs to other settings or another version.
    QueueLeftOver,
    /// A queue has no consumer.
    ConsumerMissing,
    /// Another program consumes from one of Overdue's queues.
    ConsumerForeign,
    /// No queue accepts the expired messages of a lane.
    ExpiredMessagesStuck,
    /// A queue holds messages back until their own delivery time.
    MessagesDelayed,
    /// Messages could not be stored in the table of parked messages.
    MessagesUnreadable,
    /// A queue for events has reached its limit.
    QueueFull,
    /// Too few nodes of a queue for events run.
    QueueWithoutMajority,
    /// A queue for events does not respond.
    QueueUnresponsive,
    /// An unidentified queue does not accept events.
    EventsRejected,

    // Overdue's database, and the shop's.
    /// The database cannot be reached, or rejects the login.
    DatabaseUnreachable,
    /// The server does not accept writes.
    DatabaseReadOnly,
    /// The connection fell back to plain text.
    ConnectionUnencrypted,
    /// A pooler shares sessions between connections.
    SessionsShared,
    /// Connections with the same URL reach different servers.
    SessionsDiffer,
    /// A pooler drops the settings of a session.
    SessionSettingsDropped,
    /// The schema does not fit this version.
    SchemaMismatch,
    /// A setting lets a crash lose committed transactions.
    DurabilityOff,
    /// A crash would empty a table.
    TableUnlogged,
    /// A table's engine cannot roll back.
    TableWithoutTransactions,
    /// Row security hides rows from the user.
    RowsHidden,
    /// A role or user lacks a privilege.
    PrivilegeMissing,
    /// A worker's user may not write the copies of remote orders.
    MirrorRoleMissing,
    /// One of Overdue's indexes is missing or invalid.
    IndexMissing,
    /// A query reads a whole table.
    FullScan,
    /// One of Overdue's triggers is missing or disabled.
    TriggerMissing,

    // Views, triggers and stock of the shop.
    /// A column is missing or has an unsuitable type.
    ColumnUnfit,
    /// A column of a view cannot be updated.
    ColumnReadOnly,
    /// A view has several rows for one key.
    KeyNotUnique,
    /// A status differs from one of Overdue's only in its spelling.
    StatusMisspelled,
    /// No order has one of Overdue's statuses.
    StatusesUnknown,
    /// A paid order has no time of payment.
    PaymentTimeMissing,
    /// The database accepts a close without changing the order.
    CloseDiscarded,
    /// A trial close did not release the expected stock.
    StockNotReleased,
    /// More stock is reserved than pending orders need.
    StockOverReserved,
    /// The SKU of an order's item has no row of stock.
    SkuMissing,
    /// Less stock is reserved than pending orders need.
    StockUnderReserved,
    /// The meaning of a view's stock columns cannot be tested.
    StockModelUnverified,

    // Processes and their settings.
    /// No process runs.
    NoProcess,
    /// No process runs a required role.
    RoleMissing,
    /// Processes run in different versions.
    VersionsMixed,
    /// A running process has loaded another version of the shop file.
    ShopFileDiffers,
    /// A process has stopped sending heartbeats.
    HeartbeatMissing,
    /// A process has dropped lines of its log.
    LogLinesDropped,
    /// A periodic loop of a process hangs, or fails in every round.
    LoopStopped,
    /// Two clocks of the deployment differ.
    ClockSkew,
    /// No process leads the sweep.
    SweepMissing,
    /// Another program holds the sweep's lock.
    SweepLockForeign,
    /// The order store cannot list pending orders.
    OrderListUnsupported,
    /// A line of a settings file has no effect.
    SettingIgnored,
    /// The settings name another location for orders than the registered one.
    OrderLocationConflict,
    /// The settings name another rule for late payments than the registered one.
    LatePaymentRuleDiffers,
    /// Many settled orders are kept without a time limit.
    RetentionMissing,
    /// An upgraded deployment has not chosen whether trades are queried before the deadline.
    EarlyQueriesUndecided,
    /// Trades that are only assumed at the default gateway are not queried before the deadline.
    EarlyQueriesIncomplete,
    /// The daily reconciliation is off.
    ReconciliationOff,

    // Work that is late or needs an operator.
    /// Rows have waited in the outbox for too long.
    OutboxBacklog,
    /// Orders without a trade are pending past their deadline.
    OrdersOverdue,
    /// Orders with a trade are pending past their deadline.
    OrdersOverdueAtGateway,
    /// Orders that were overdue before the first start stay pending.
    OldOrdersHeld,
    /// The sweep is working through the orders that `close-old` or `go-live` has released.
    OldOrdersClosing,
    /// Timers are armed past their due time.
    TimersOverdue,
    /// An operator has paused closing.
    ClosingPaused,
    /// A gateway has not accepted refunds for a long time.
    RefundsWaiting,
    /// Payments or refunds need an operator.
    RefundsNeedOperator,
    /// A statement has payments that belong to no order.
    PaymentsUnknown,
    /// The daily reconciliation is days behind.
    ReconciliationBehind,
    /// Parked messages need an operator.
    MessagesParked,
    /// An order was paid after its stock had been released, and the stock is gone.
    StockMissing,
    /// The shop ended orders while Overdue was closing their trades.
    CloseOvertaken,
    /// Deliveries to a webhook endpoint are stopped.
    EndpointStopped,
    /// A webhook endpoint does not accept events.
    EndpointFailing,
    /// Rows violate a rule of `overdue audit`.
    AuditRuleViolated,

    // Payment gateways.
    /// The calls of running processes to a gateway fail.
    GatewayFailing,
    /// A test query received no usable response.
    GatewayUnreachable,
    /// A test query was rejected by a rate limit.
    GatewayRateLimited,
    /// The settings name other accounts than the registered ones.
    GatewayConflict,
    /// No running worker has the settings of a gateway that orders wait for.
    GatewayUnserved,
    /// Orders name a gateway that is not configured.
    GatewayUnknown,
    /// Orders would close without a query to their gateway.
    GatewayNotQueried,
    /// The test of a key, certificate or permission failed.
    CredentialFailed,
    /// A credential is not configured.
    CredentialMissing,
    /// A key, certificate or permission could not be tested.
    CredentialUnverified,
    /// The account has none of the sampled trades.
    AccountMismatch,
    /// No trade has shown that the shop uses this account.
    AccountUnverified,
    /// The account lacks one of the sampled trades.
    TradeNotFound,
    /// No payment was found for paid orders.
    PaymentNotFound,
    /// Payments do not fit their orders.
    PaymentMismatch,
    /// A gateway has money for an order that is not paid.
    PaymentUnrecorded,
    /// The payments of some orders were not looked up.
    PaymentLookupFailed,
    /// Paid orders are free, or were paid at a gateway that is not queried.
    PaymentsExempt,

    // The shop's service or file.
    /// The shop's service or database does not respond usably.
    ShopUnreachable,
    /// Calls of the shop's hook fail, or leave their orders open.
    HookCallsFailing,
    /// The settings or the shop file do not fit the shop.
    ShopMisconfigured,
    /// The shop's service cannot accept late payments.
    ReviveUnsupported,
    /// Statements run with a search path that may differ from the shop's.
    SearchPath,
    /// The file still has guesses of `overdue shop init`.
    GuessesUnconfirmed,
    /// A statement or expression causes an error or warning.
    StatementInvalid,
    /// A statement cannot be analysed.
    StatementOpaque,
    /// Statements run in another order than they are written in.
    StatementReordered,
    /// A statement matched no row in the trials.
    StatementUntested,
    /// A query does not return a required column.
    ColumnMissing,
    /// The user cannot see triggers, so closes are not batched.
    TriggersHidden,
    /// New orders are dated in the past or the future.
    TimeZoneWrong,
    /// No order is recent enough to confirm the time zone.
    TimeZoneUnverified,
    /// The choice of orders and their deadline are not confirmed by the shop's own closes.
    DeadlineUnverified,
    /// No order is available for a trial.
    NoWaitingOrder,
    /// An order cannot be read or used for a trial.
    OrderUnusable,
    /// A trial close or payment failed.
    TrialFailed,
    /// A trial did not run to its end.
    TrialSkipped,
    /// A trial changed a table that cannot roll back.
    RollbackIncomplete,

    // Pings to the shop's hook.
    /// The hook cannot be reached, or does not accept a signed ping.
    HookPingFailed,
    /// The hook accepts a ping with a wrong or missing signature.
    HookSignatureIgnored,
    /// The hook neither accepted nor rejected a ping with a wrong or missing signature.
    HookSignatureUnverified,

    // The conditions of a shop file.
    /// The file has no condition `cancelled`.
    CancelledConditionMissing,
    /// A closed order does not meet `cancelled`.
    CancelledConditionUnmet,
    /// No recent order meets `paid`.
    PaidConditionUnmet,
    /// Orders meet two conditions.
    ConditionsOverlap,
    /// Waiting orders have different statuses.
    WaitingStatusesMixed,
    /// Orders of another class appear to be cancelled.
    OrdersLookCancelled,
    /// Orders of another class appear to be paid.
    OrdersLookPaid,
    /// Cancelled or paid orders appear not to have reached that state.
    OrdersLookOpen,
    /// Orders have the amount 0.
    AmountZero,
    /// Waiting orders have no usable deadline, so they stay open.
    DeadlineMissing,
    /// None of the newest orders is waiting or paid.
    NewOrdersStray,
    /// `trades` returns nothing for paid orders.
    PaidOrdersWithoutTrade,
    /// `trades` returns a gateway's trades only for paid orders.
    UnpaidOrdersWithoutTrade,

    // Comparison with the shop's own close or payment.
    /// The file and the shop change a table differently.
    CloseDiffers,
    /// A close, or a part of it, was not compared.
    CloseNotCompared,
    /// The file and the shop record a payment differently.
    PaymentDiffers,
    /// The recording of a payment, or a part of it, was not compared.
    PaymentNotCompared,
    /// Other changes happened during the comparison.
    ComparisonDisturbed,
    /// The file excludes tables or columns from the comparison.
    DifferencesIgnored,
    /// A hook failed a test of `overdue shop test-hook`.
    HookTestFailed,
    /// A test of a hook did not run, or reached no conclusion.
    HookNotTested,
    /// No test has shown that a hook locks the order.
    HookLockUnverified,

    // Dry runs.
    /// The deployment is in a dry run.
    DryRun,
    /// A process has `--watch`, so it cannot go live.
    DryRunFlagSet,
    /// The dry run has not seen an order that it would close.
    DryRunWithoutCloses,
    /// The dry run has not listed all pending orders yet.
    DryRunListIncomplete,
    /// The dry run has not found some overdue orders.
    OrdersMissed,
    /// Closes would come long after the deadline.
    ClosesSlow,
    /// The sweep's database user could not close orders.
    ClosingImpossible,
    /// Orders were paid after they would have been closed.
    OrdersPaidAfterwards,
    /// Orders came due without a message.
    OrdersWithoutTimeout,
    /// The shop's own job leaves orders open that Overdue would close.
    OrdersSpared,
    /// Orders would need an operator.
    OrdersWouldPark,
    /// Orders received no usable response from their gateway.
    OrdersUnanswered,
    /// Orders have no decision long after their deadline.
    OrdersUndecided,

    // The checks themselves.
    /// A check ended with an error.
    CheckFailed,
    /// A check of `overdue doctor` was impossible.
    CheckSkipped,
    /// Another version stored the finding, without a code or with a newer one. No check reports this code.
    #[serde(other)]
    Unknown,
}

impl Code {
    /// Returns true for the codes about RabbitMQ and its queues, which are the first two groups.
    #[must_use]
    pub fn is_about_broker(self) -> bool {
        self < Self::DatabaseUnreachable
    }

    /// Returns the code of a stored finding that has none.
    pub(super) fn unknown() -> Self {
        Self::Unknown
    }
}
