use std::time::Duration;

use order::{TimeoutId, TimeoutKind};
use time::OffsetDateTime;
use trace::TraceParent;

/// Timeout whose message left its lane early, for example because a policy of RabbitMQ limits the lane. The worker
/// returns the timeout to the outbox, because a message that it published to the same lane would come back immediately.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EarlyTimeout {
    /// ID of the order or timer.
    pub id: TimeoutId,
    /// Kind of the timeout.
    pub kind: TimeoutKind,
    /// Time at which the timeout is due.
    pub due: OffsetDateTime,
    /// Time that the timeout waits in the outbox before a relay may publish it again.
    pub wait: Duration,
    /// Trace of the timeout.
    pub trace: Option<TraceParent>,
}
