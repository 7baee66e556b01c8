/// Kind of outbox rows. A relay runs one forwarder, which is a loop that claims and publishes rows, per kind.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum RowKind {
    Timeouts,
    Events,
    /// Events of types that a queue rejects. Their forwarder is called the retry forwarder.
    RejectedEvents,
}
