//! Decides when buffered orders are settled, and so which of them share a batch.
//!
//! A batch costs PostgreSQL as much as about 25 further orders in it. In a steady flow, orders therefore wait briefly
//! for those behind them. A single order and a burst have nothing to gain, and wait only for the end of their slot.

use std::time::Duration;

use time::OffsetDateTime;

/// Orders that fall due within the same slot are settled together, not before its end.
const SLOT: Duration = Duration::from_millis(10);

/// Maximum time that a slot waits for later ones.
const WAIT_MAX: Duration = Duration::from_millis(50);

/// Maximum distance between two slots of a steady flow.
const GAP_MAX: Duration = Duration::from_millis(20);

/// Size up to which a batch grows by waiting.
const ORDERS_MAX: usize = 25;

/// Rounds a time up to a multiple of [`SLOT`].
pub(super) fn end_of_slot(due: OffsetDateTime) -> OffsetDateTime {
    let slot_ns = SLOT.as_nanos().cast_signed();
    let over_ns = due.unix_timestamp_nanos().rem_euclid(slot_ns);
    let rest = Duration::from_nanos(u64::try_from((slot_ns - over_ns) % slot_ns).unwrap_or_default());

    // The latest representable instants cannot be rounded up.
    due.checked_add(time::Duration::try_from(rest).unwrap_or_default())
        .unwrap_or(due)
}

/// Returns the time at which the first of these slots is settled. Each is given by its end and its number of orders,
/// in ascending time.
pub(super) fn start_of_batch(mut slots: impl Iterator<Item = (OffsetDateTime, usize)>) -> Option<OffsetDateTime> {
    let (first, mut orders) = slots.next()?;
    let mut start = first;

    for (end, count) in slots {
        orders += count;
        if orders > ORDERS_MAX || end - start > GAP_MAX || end - first > WAIT_MAX {
            break;
        }
        start = end;
    }

    Some(start)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fakes::now;

    fn start_ms(slots: impl IntoIterator<Item = (u64, usize)>) -> i128 {
        let slots = slots
            .into_iter()
            .map(|(ms, orders)| (now() + Duration::from_millis(ms), orders));
        (start_of_batch(slots).unwrap() - now()).whole_milliseconds()
    }

    #[test]
    fn a_steady_flow_waits_until_the_batch_is_large_or_old_enough() {
        let flow = |orders| (0..100).map(move |slot| (slot * 10, orders));

        assert_eq!([1, 3, 10, 30].map(flow).map(start_ms), [50, 50, 10, 0]);
    }

    #[test]
    fn single_orders_do_not_wait_for_each_other() {
        assert_eq!(start_ms([(0, 1)]), 0);
        assert_eq!(start_ms([(0, 1), (30, 1)]), 0);
    }

    #[test]
    fn a_burst_neither_waits_nor_delays_earlier_orders() {
        assert_eq!(start_ms([(0, 5_000), (10, 1)]), 0);
        assert_eq!(start_ms([(0, 1), (10, 5_000)]), 0);
    }
}
