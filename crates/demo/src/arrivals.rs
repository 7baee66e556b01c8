//! Arrival of customers: at a constant rate, or more slowly if the machine is slow.

use std::time::Duration;

/// Time during which customers arrive if no number of orders is set.
const OPEN_FOR: Duration = Duration::from_secs(22);

/// Maximum number of customers if no number of orders is set.
const ORDERS_MAX: u32 = 3000;

/// Number of waiting lines, as at two tills. The customers of a line order one after another, and the lines run at the
/// same time. `serve` in `visits.rs` starts exactly this many.
pub(crate) const LINES: u32 = 2;

/// Time between two customers in a line if the machine keeps up.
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

    /// Returns true if another customer arrives after `so_far` customers, when the shop has been open for `open_for`.
    pub(crate) fn has_next(self, so_far: u32, open_for: Duration) -> bool {
        so_far < self.orders_max() && (self.orders.is_some() || open_for < OPEN_FOR)
    }

    /// Returns the pause before the next customer of a line, if placing the last order took `order_took`. The pause
    /// fills the rest of `GAP`, but is at least as long as the order took, so that a slow machine has half of its time
    /// for payments and for Overdue's roles. Later customers do not arrive faster to make up for a delay.
    pub(crate) fn wait_after(order_took: Duration) -> Duration {
        GAP.saturating_sub(order_took).max(order_took)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn customers_arrive_at_a_constant_rate_if_the_machine_keeps_up() {
        for took in [0, 1, 3].map(Duration::from_millis) {
            assert_eq!(took + Arrivals::wait_after(took), GAP);
        }
    }

    #[test]
    fn customers_arrive_more_slowly_if_orders_take_long() {
        for took in [Duration::from_millis(50), Duration::from_secs(2)] {
            assert_eq!(Arrivals::wait_after(took), took);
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
    fn the_shop_closes_after_half_a_minute_if_no_number_is_requested() {
        let arrivals = Arrivals::of(None);
        assert!(arrivals.has_next(2999, OPEN_FOR / 2));
        assert!(!arrivals.has_next(100, OPEN_FOR));
        assert!(!arrivals.has_next(3000, OPEN_FOR / 2));
    }
}
