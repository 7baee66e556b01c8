use std::time::Duration;

use order::{TimeoutId, TimeoutKind};
use time::OffsetDateTime;
use trace::TraceParent;

/// Timeout that left its lane early. The worker returns it to the outbox, because the lane would not keep it the next
/// time either.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EarlyTimeout {
    /// ID of the order or timer.
    pub id: TimeoutId,
    /// Kind of the timeout.
    pub kind: TimeoutKind,
    /// Time at which the timeout is due.
    pub due: OffsetDateTime,
    /// Time for which a relay does not send the timeout again.
    pub wait: Duration,
    /// Trace of the timeout.
    pub trace: Option<TraceParent>,
}
