//! Workload sizes of a full run and of `--quick`.

// Rates of the flows, which are the same in both modes.
pub(crate) const STEADY_PER_SECOND: u32 = 1_000;
pub(crate) const ODD_PER_SECOND: u32 = 300;
pub(crate) const CATCH_UP_PER_SECOND: u32 = 500;
pub(crate) const WEBHOOKS_PER_SECOND: u32 = 100;

pub(crate) struct Sizes {
    /// Orders in a burst.
    pub(crate) orders: u32,
    /// Runs per measurement, of which the median is reported.
    pub(crate) runs: usize,
    /// Runs of the bursts in Overdue's tables, which are short and therefore vary most.
    pub(crate) burst_runs: usize,
    /// Orders in the burst with one order per message.
    pub(crate) single: u32,
    /// Orders in the burst at each backlog size.
    pub(crate) backlog_orders: u32,
    /// Orders that are closed with one transaction each.
    pub(crate) one_by_one: u32,
    /// Duration of a steady flow.
    pub(crate) steady_s: u32,
    /// Downtime of the relay before it catches up.
    pub(crate) down_s: u32,
    /// Timeouts that the relay publishes.
    pub(crate) relay: u32,
    /// Timers in a burst.
    pub(crate) timers: u32,
    /// Events queued for the working endpoint.
    pub(crate) webhooks: u32,
    /// Events queued for the unreachable endpoint.
    pub(crate) webhooks_dead: u32,
    /// Backlog sizes, in ascending order.
    pub(crate) backlog: &'static [u32],
    /// Orders with an open trade at the gateway.
    pub(crate) gateway: u32,
    /// Payments whose notifications are lost.
    pub(crate) lost_notifications: u32,
    /// Orders in the parts `scale` and `anatomy`.
    pub(crate) scale: u32,
    /// Orders in the burst of an alternative scheduler that closes them one by one.
    pub(crate) alternatives: u32,
    /// Orders in the table during lookups.
    pub(crate) reads: u32,
    /// Payments in the reconciled statement, and orders in its shop.
    pub(crate) reconciled: u32,
    /// Orders among which the console searches, and orders beside those of a dry run.
    pub(crate) searched: u32,
    /// Duration of the flows in the parts `hops`, `alternatives` and `reads`.
    pub(crate) short_s: u32,
}

pub(crate) const FULL: Sizes = Sizes {
    orders: 100_000,
    runs: 3,
    burst_runs: 5,
    single: 20_000,
    backlog_orders: 100_000,
    one_by_one: 6_000,
    steady_s: 20,
    down_s: 60,
    relay: 100_000,
    timers: 100_000,
    webhooks: 60_000,
    webhooks_dead: 100_000,
    backlog: &[0, 100_000, 1_000_000, 3_000_000],
    gateway: 20_000,
    lost_notifications: 1_000,
    scale: 50_000,
    alternatives: 3_000,
    reads: 1_000_000,
    reconciled: 1_000_000,
    searched: 1_000_000,
    short_s: 4,
};

pub(crate) const QUICK: Sizes = Sizes {
    orders: 30_000,
    runs: 1,
    burst_runs: 1,
    single: 20_000,
    backlog_orders: 20_000,
    one_by_one: 2_000,
    steady_s: 10,
    down_s: 20,
    relay: 20_000,
    timers: 30_000,
    webhooks: 10_000,
    webhooks_dead: 30_000,
    backlog: &[0, 50_000],
    gateway: 3_000,
    lost_notifications: 100,
    scale: 20_000,
    alternatives: 2_000,
    reads: 50_000,
    reconciled: 50_000,
    searched: 50_000,
    ..FULL
};
