use std::time::Duration;

/// Times and page size of the sweep.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SweepSettings {
    /// Pause between two rounds. It is varied at random by half of itself.
    pub every: Duration,
    /// Time after its deadline during which an order is left to its message.
    pub grace: Duration,
    /// Number of orders or timers that are loaded at a time.
    pub page_orders: usize,
    /// Time for which timers are kept after they have fired or were cancelled. The revision is lost with the row: if
    /// the timer is armed again later, its event may have an ID that was used before.
    pub keep_timers: Duration,
}

impl Default for SweepSettings {
    fn default() -> Self {
        Self {
            every: Duration::from_secs(30),
            grace: Duration::from_secs(60),
            page_orders: 1024,
            keep_timers: Duration::from_hours(30 * 24),
        }
    }
}
