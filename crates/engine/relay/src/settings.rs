use std::time::Duration;

use broker::Publisher;
use database::{STATEMENT_TIMEOUT, response_timeout};
use order::COALESCE_WINDOW;

/// Settings of a relay.
#[derive(Debug, Clone)]
pub struct RelaySettings {
    /// Maximum difference between the deadlines of orders that share a message.
    pub window: Duration,
    /// `source` of the published events: a URI reference.
    pub event_source: String,
    /// Maximum time that the broker may take to confirm a message. It must be shorter than the lease.
    pub confirm_timeout: Duration,
    /// Time after which a claim expires. Its relay is then presumed dead, and another relay sends the same rows. If a
    /// relay dies, claimed orders that are due before the lease ends can therefore close late.
    pub lease: Duration,
    /// Maximum number of timeouts that are claimed at a time.
    pub claim_orders_max: usize,
    /// Time after which a database connection that does not respond counts as dead. It must be longer than the
    /// connection's statement timeout.
    pub response_timeout: Duration,
    /// True in watch mode, in which Overdue changes no orders. Before the relay deletes the row of a timeout, it then
    /// records in `watched_orders` that the order had a timeout.
    pub is_watching: bool,
}

impl Default for RelaySettings {
    fn default() -> Self {
        Self {
            window: COALESCE_WINDOW,
            event_source: "/overdue".to_owned(),
            confirm_timeout: Publisher::CONFIRM_TIMEOUT,
            lease: Duration::from_secs(20),
            claim_orders_max: 8192,
            response_timeout: response_timeout(STATEMENT_TIMEOUT),
            is_watching: false,
        }
    }
}
