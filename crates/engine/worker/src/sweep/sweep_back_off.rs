use std::collections::HashMap;
use std::hash::Hash;
use std::time::{Duration, Instant};

use order::OrderId;
use support::retry::Policy;

/// `SweepBackOff` delays orders and timers that the sweep could not settle. Without it, a gateway that is down would be
/// queried about all of them in each round. A round calls `start_round`, then `found_overdue` for each page, and
/// finally `forget_settled`, which forgets the orders that were settled in another way.
#[derive(Debug)]
pub(crate) struct SweepBackOff<I = OrderId> {
    delayed: HashMap<I, Delayed>,
}

#[derive(Debug)]
struct Delayed {
    /// Number of rounds that could not settle the order.
    rounds: u32,
    until: Instant,
    /// True if the current round has found the order overdue.
    is_overdue: bool,
}

const BACK_OFF: Policy = Policy {
    initial: Duration::from_secs(20),
    max: Duration::from_mins(10),
};

/// Maximum number of delayed orders. Others are tried in each round.
pub(super) const DELAYED_MAX: usize = 100_000;

impl<I> Default for SweepBackOff<I> {
    fn default() -> Self {
        Self {
            delayed: HashMap::new(),
        }
    }
}

impl<I: Clone + Eq + Hash> SweepBackOff<I> {
    pub(crate) fn is_due(&self, id: &I, now: Instant) -> bool {
        self.delayed.get(id).is_none_or(|delayed| delayed.until <= now)
    }

    /// Delays an order that could not be settled, each time for longer.
    pub(crate) fn delay(&mut self, id: &I, now: Instant) {
        let rounds = self
            .delayed
            .get(id)
            .map_or(1, |delayed| delayed.rounds.saturating_add(1));

        if rounds > 1 || self.delayed.len() < DELAYED_MAX {
            let until = now + BACK_OFF.delay(rounds);
            self.delayed.insert(
                id.clone(),
                Delayed {
                    rounds,
                    until,
                    is_overdue: false,
                },
            );
        }
    }

    /// Delays an order whose next step is planned, so that it does not count as stuck. Repeated calls act as `delay`.
    pub(crate) fn postpone(&mut self, id: &I, now: Instant, wait: Duration) {
        if self.delayed.contains_key(id) || self.delayed.len() >= DELAYED_MAX {
            self.delay(id, now);
            return;
        }

        let postponed = Delayed {
            rounds: 0,
            until: now + wait,
            is_overdue: false,
        };
        self.delayed.insert(id.clone(), postponed);
    }

    /// Removes an order that is settled.
    pub(crate) fn remove(&mut self, id: &I) {
        self.delayed.remove(id);
    }

    /// Starts a round, in which no order has been found overdue yet.
    pub(crate) fn start_round(&mut self) {
        self.delayed.values_mut().for_each(|delayed| delayed.is_overdue = false);
    }

    /// Notes that the round has found these orders overdue.
    pub(crate) fn found_overdue(&mut self, ids: &[I]) {
        for id in ids {
            if let Some(delayed) = self.delayed.get_mut(id) {
                delayed.is_overdue = true;
            }
        }
    }

    /// Removes all orders that the round has not found overdue. The round must be complete.
    pub(crate) fn forget_settled(&mut self) {
        self.delayed.retain(|_, delayed| delayed.is_overdue);
    }

    /// Returns the number of orders that could not be settled.
    pub(crate) fn len(&self) -> usize {
        self.stuck().count()
    }

    /// Returns one of the delayed orders, for the log.
    pub(crate) fn example(&self) -> Option<&I> {
        self.stuck().next()
    }

    fn stuck(&self) -> impl Iterator<Item = &I> {
        self.delayed
            .iter()
            .filter(|(_, delayed)| delayed.rounds > 0)
            .map(|(id, _)| id)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn id(number: usize) -> OrderId {
        OrderId::new(&format!("o-{number}")).unwrap()
    }

    #[test]
    fn each_round_without_success_increases_the_delay() {
        let mut back_off = SweepBackOff::default();
        let now = Instant::now();
        assert!(back_off.is_due(&id(1), now));

        for (round, longest_s) in [(1, 30), (2, 60), (3, 120), (20, 900)] {
            while back_off
                .delayed
                .get(&id(1))
                .is_none_or(|delayed| delayed.rounds < round)
            {
                back_off.delay(&id(1), now);
            }

            // Delays are varied by half: 20 s become 10 to 30 s.
            assert!(
                !back_off.is_due(&id(1), now + Duration::from_secs(longest_s / 3 - 1)),
                "round {round}"
            );
            assert!(
                back_off.is_due(&id(1), now + Duration::from_secs(longest_s)),
                "round {round}"
            );
        }

        assert_eq!(back_off.len(), 1);
        assert_eq!(back_off.example(), Some(&id(1)));
        back_off.remove(&id(1));
        assert!(back_off.is_due(&id(1), now));
    }

    #[test]
    fn the_number_of_delayed_orders_is_limited() {
        let mut back_off = SweepBackOff::default();
        let now = Instant::now();
        (0..DELAYED_MAX + 10).for_each(|number| back_off.delay(&id(number), now));

        assert_eq!(back_off.len(), DELAYED_MAX);
        assert!(
            back_off.is_due(&id(DELAYED_MAX + 1), now),
            "orders above the limit are tried in each round"
        );
    }

    #[test]
    fn orders_that_a_complete_round_has_not_found_are_removed() {
        let mut back_off = SweepBackOff::default();
        let now = Instant::now();
        (1..=3).for_each(|number| back_off.delay(&id(number), now));

        // An incomplete round removes nothing, and what it has found does not count in the next one.
        back_off.start_round();
        back_off.found_overdue(&[id(1)]);
        back_off.start_round();
        back_off.found_overdue(&[id(2), id(4)]);
        back_off.found_overdue(&[id(3)]);
        back_off.forget_settled();

        assert_eq!(
            [1, 2, 3, 4].map(|number| back_off.is_due(&id(number), now)),
            [true, false, false, true]
        );
    }
}
