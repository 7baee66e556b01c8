use periodic::LoopName;

/// Kind of outbox rows. A relay runs one forwarder, which is a loop that claims and publishes rows, per kind.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum RowKind {
    Timeouts,
    Events,
    /// Events of types that a queue rejects. Their forwarder is called the retry forwarder.
    RejectedEvents,
}

impl RowKind {
    pub(crate) fn loop_name(self) -> LoopName {
        match self {
            Self::Timeouts => LoopName::RelayTimeouts,
            Self::Events => LoopName::RelayEvents,
            Self::RejectedEvents => LoopName::RelayRejectedEvents,
        }
    }
}
