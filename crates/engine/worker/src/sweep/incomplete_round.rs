use std::time::Duration;

use store::StoreError;

use crate::call::retry_until::Interrupted;

/// Reason why a round of the sweep ended early.
#[derive(Debug, thiserror::Error)]
pub(crate) enum IncompleteRound {
    /// The program stops, or a server was unavailable for too long.
    #[error("orders cannot be read or settled, because the database or service that has them does not respond")]
    Interrupted,
    /// This process cannot compete for the lock.
    #[error(transparent)]
    CannotLead(StoreError),
    /// Another process may run the sweep, because this one has lost the lock, or its clock differs from the database's.
    #[error(transparent)]
    LockLost(StoreError),
    /// The order store cannot list overdue orders.
    #[error("the order store cannot list overdue orders")]
    NoPages,
}

/// Maximum time during which one step of a round, such as a page, waits for a server that is unavailable.
pub(crate) const SERVER_WAIT_MAX: Duration = Duration::from_secs(60);

impl From<Interrupted> for IncompleteRound {
    fn from(Interrupted: Interrupted) -> Self {
        Self::Interrupted
    }
}
