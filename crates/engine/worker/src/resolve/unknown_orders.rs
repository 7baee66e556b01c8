use std::time::Duration;

use order::{Attempts, ParkReason, RetryReason};
use support::retry::Policy;
use time::OffsetDateTime;

use crate::outcome::{OrderOutcome, RetryTime};

/// Retries of orders and timers that the order store does not have. A message can be faster than the commit of its
/// order.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct UnknownOrders {
    /// Number of attempts after which the order is parked.
    pub attempts_max: u32,
    /// Back-off between the attempts.
    pub back_off: Policy,
}

/// Type of the item that the order store does not have.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Missing {
    Order,
    /// Order that a message names by its number.
    Number,
    Timer,
}

impl Default for UnknownOrders {
    fn default() -> Self {
        let back_off = Policy {
            initial: Duration::from_secs(1),
            max: Duration::from_secs(30),
        };
        Self {
            attempts_max: 5,
            back_off,
        }
    }
}

impl UnknownOrders {
    /// Counts an attempt and returns `ReloadLater`, or `Parked` after the last attempt.
    pub(crate) fn outcome(&self, attempts: &Attempts, now: OffsetDateTime, missing: Missing) -> OrderOutcome {
        let retry_reason = match missing {
            Missing::Order | Missing::Number => RetryReason::UnknownOrder,
            Missing::Timer => RetryReason::UnknownTimer,
        };
        let attempts = attempts.clone().plus(now, &retry_reason);

        if attempts.made >= self.attempts_max {
            let (reason, detail) = match missing {
                Missing::Order => (ParkReason::UnknownOrder, "there is no such order"),
                Missing::Number => (ParkReason::UnknownOrder, "no order has this number"),
                Missing::Timer => (ParkReason::UnknownTimer, "the database has no such timer"),
            };
            return OrderOutcome::Parked {
                reason,
                detail: detail.to_owned(),
            };
        }

        let when = RetryTime {
            not_before: now,
            back_off: self.back_off.nominal(attempts.made),
        };
        OrderOutcome::ReloadLater { attempts, when }
    }
}
