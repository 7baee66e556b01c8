//! Arrival of customers: at a constant rate, or more slowly if the machine is slow.

use std::time::Duration;

/// Time during which customers arrive if no number of orders is set.
const OPEN_FOR: Duration = Duration::from_secs(22);

/// Maximum number of customers if no number of orders is set.
const ORDERS_MAX: u32 = 3000;

/// Number of checkout lines. The customers of a line order one after another, and the lines run concurrently.
/// `visits.rs` starts exactly this many.
pub(crate) const LINES: u32 = 2;

/// Interval between customers in a line if the machine keeps up.
const GAP: Duration = Duration::from_millis(14);

/// Schedule of the customers' arrivals.
#[derive(Debug, Clone, Copy)]
pub struct Arrivals {
    /// Number of orders that the user has requested.
    orders: Option<u32>,
}

impl Arrivals {
    /// Returns the schedule for a number of orders, or for a fixed time if `orders` is `None`.
    pub fn of(orders: Option<u32>) -> Self {
        Self { orders }
    }

    /// Returns the maximum number of customers.
    pub(crate) fn orders_max(self) -> u32 {
        self.orders.unwrap_or(ORDERS_MAX)
    }

    /// Returns true if customers arrive for a fixed time, so that the demo lasts about half a minute.
    pub fn is_timed(self) -> bool {
        self.orders.is_none()
    }

    /// Returns true if another customer arrives after `served` customers, when the shop has been open for `open_for`.
    pub(crate) fn has_next(self, served: u32, open_for: Duration) -> bool {
        served < self.orders_max() && (self.orders.is_some() || open_for < OPEN_FOR)
    }

    /// Returns the pause before the next customer of a line, if placing the last order took `order_duration`. The pause
    /// fills the rest of `GAP`, but is at least as long as the order took, so that a slow machine has half of its time
    /// for payments and for Overdue's roles. Later customers do not arrive faster to make up for a delay.
    pub(crate) fn wait_after(order_duration: Duration) -> Duration {
        GAP.saturating_sub(order_duration).max(order_duration)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn customers_arrive_at_a_constant_rate_if_the_machine_keeps_up() {
        for duration in [0, 1, 3].map(Duration::from_millis) {
            assert_eq!(duration + Arrivals::wait_after(duration), GAP);
        }
    }

    #[test]
    fn customers_arrive_more_slowly_if_orders_take_long() {
        for duration in [Duration::from_millis(50), Duration::from_secs(2)] {
            assert_eq!(Arrivals::wait_after(duration), duration);
        }
    }

    #[test]
    fn the_requested_number_of_customers_arrives() {
        let arrivals = Arrivals::of(Some(60));

        assert!(
            arrivals.has_next(59, Duration::from_secs(3600)),
            "also on a slow machine"
        );
        assert!(!arrivals.has_next(60, Duration::ZERO));
    }

    #[test]
    fn arrivals_are_limited_in_time_and_number_by_default() {
        let arrivals = Arrivals::of(None);

        assert!(arrivals.has_next(2999, OPEN_FOR / 2));
        assert!(!arrivals.has_next(100, OPEN_FOR));
        assert!(!arrivals.has_next(3000, OPEN_FOR / 2));
    }
}
