//! Deterministic mix of customers and payment timeouts.

use std::iter::repeat_n;
use std::time::Duration;

use order::Lane;

/// Behaviour of a customer after placing an order.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) enum Behaviour {
    /// The customer pays, and the shop marks the order as paid.
    Pay,
    Cancel,
    Nothing,
    /// The customer opens a trade at a gateway and does not pay it.
    IgnoreGateway,
    /// The customer pays at a gateway, but the shop never receives the notification.
    PayAtGateway,
    /// The customer cancels in the shop, but also pays at a gateway.
    CancelAndPayAtGateway,
    /// The customer opens trades at two gateways, and pays both.
    PayTwice,
}

impl Behaviour {
    pub(crate) fn has_trade(self) -> bool {
        matches!(
            self,
            Self::IgnoreGateway | Self::PayAtGateway | Self::CancelAndPayAtGateway | Self::PayTwice
        )
    }

    /// Returns true if the customer pays or cancels.
    pub(crate) fn acts(self) -> bool {
        self.acts_in_shop() || self.payments() > 0
    }

    /// Returns true if the customer pays or cancels in the shop itself.
    pub(crate) fn acts_in_shop(self) -> bool {
        matches!(self, Self::Pay | Self::Cancel | Self::CancelAndPayAtGateway)
    }

    /// Returns the number of gateways at which the customer pays.
    pub(crate) fn payments(self) -> usize {
        match self {
            Self::PayAtGateway | Self::CancelAndPayAtGateway => 1,
            Self::PayTwice => 2,
            Self::Pay | Self::Cancel | Self::Nothing | Self::IgnoreGateway => 0,
        }
    }
}

/// Pairs of a payment timeout in seconds, and how many of every 20 orders have that timeout. The timeouts are mixed
/// because the demo shows that an order with a short one does not wait behind an order with a long one.
const TIMEOUTS_S: [(u64, usize); 3] = [(5, 14), (2, 3), (9, 3)];

/// Minimum payment timeout of customers who pay or cancel, so that they are on time even if the machine is busy for a
/// moment.
const ACTIVE_CUSTOMER_TIMEOUT_MIN_S: u64 = 5;

/// Payment timeout that outlasts the half minute which Overdue leaves to the shop's own callback.
pub(crate) const LONG_TIMEOUT_S: u64 = 60;

/// Only this many first customers can have the long timeout, because the demo would have to wait for later ones.
const LONG_TIMEOUT_CUSTOMERS: u32 = 180;

/// Maximum time until a customer pays or cancels.
pub(crate) const THINKING_TIME_MAX: Duration = Duration::from_secs(2);

/// Returns a lane for each payment timeout.
pub fn timeouts() -> Vec<Lane> {
    TIMEOUTS_S
        .iter()
        .filter_map(|(seconds, _)| Lane::new(Duration::from_secs(*seconds)).ok())
        .collect()
}

/// Returns the payment timeout of the order of customer `number`, in seconds.
pub(crate) fn timeout_s(number: u32, behaviour: Behaviour) -> u64 {
    let mut one_per_order = TIMEOUTS_S
        .iter()
        .flat_map(|&(seconds, orders)| repeat_n(seconds, orders));

    // 7 and 20 have no common divisor, so any 20 orders in a row use each entry once, in mixed order.
    let seconds = one_per_order.nth(number as usize * 7 % 20).unwrap_or_default();

    if behaviour.acts() {
        seconds.max(ACTIVE_CUSTOMER_TIMEOUT_MIN_S)
    } else {
        seconds
    }
}

/// Returns true if a customer's order shows a recovery before the deadline, in a demo that lasts long enough.
pub(crate) fn has_long_timeout(number: u32) -> bool {
    number < LONG_TIMEOUT_CUSTOMERS && behaviour(number) == Behaviour::PayAtGateway
}

/// Returns the behaviour of a customer. The pattern repeats every 30 customers, who form ten groups of three. The
/// `match` selects the group, and each of its two guards selects the first customer of a group.
pub(crate) fn behaviour(number: u32) -> Behaviour {
    match number / 3 % 10 {
        1 | 4 | 7 => Behaviour::Pay,
        9 => Behaviour::Cancel,
        2 => Behaviour::IgnoreGateway,
        5 if number.is_multiple_of(15) => Behaviour::PayTwice,
        5 => Behaviour::PayAtGateway,
        8 if number.is_multiple_of(3) => Behaviour::CancelAndPayAtGateway,
        _ => Behaviour::Nothing,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn customers_who_pay_or_cancel_have_seconds_to_spare() {
        for number in 0..3000 {
            let behaviour = behaviour(number);
            let timeout = Duration::from_secs(timeout_s(number, behaviour));

            assert!(
                !behaviour.acts() || timeout >= THINKING_TIME_MAX + Duration::from_secs(3),
                "customer {number}: {timeout:?}"
            );
        }
    }

    #[test]
    fn the_mix_has_every_behaviour_and_timeout() {
        let count = |wanted| (0..60).filter(|number| behaviour(*number) == wanted).count();

        for wanted in [
            Behaviour::Pay,
            Behaviour::Cancel,
            Behaviour::Nothing,
            Behaviour::IgnoreGateway,
            Behaviour::PayAtGateway,
            Behaviour::CancelAndPayAtGateway,
            Behaviour::PayTwice,
        ] {
            assert!(count(wanted) > 0, "{wanted:?}");
        }

        for (seconds, _) in TIMEOUTS_S {
            assert!(
                (0..60).any(|number| timeout_s(number, behaviour(number)) == seconds),
                "{seconds} s"
            );
        }
    }
}
