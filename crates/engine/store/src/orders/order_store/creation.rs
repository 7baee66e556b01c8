//! Checks of a deadline and of payments against the time at which their order was created.

use order::{Deadline, PaymentFacts, PaymentState, Receipt};
use time::{Duration, OffsetDateTime};

/// Time by which the clocks of shop, database and gateway may differ. `close_orders.sql` has the same value.
const DRIFT_MAX: Duration = Duration::minutes(5);

/// Creation of an order.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Creation {
    /// Time of creation.
    pub at: OffsetDateTime,
    /// True if the deadline is earlier, so that one of the two times is probably in the wrong zone.
    pub contradicts_deadline: bool,
}

impl Creation {
    /// Returns the creation of an order whose deadline a view or a service has converted from the shop's own form.
    #[must_use]
    pub fn with_converted_deadline(at: OffsetDateTime, deadline: Deadline) -> Self {
        Self {
            at,
            contradicts_deadline: at - deadline.instant() > DRIFT_MAX,
        }
    }

    /// Returns true if an order that was created `at` this time is newer than a payment, by more than clocks differ.
    #[must_use]
    pub fn is_after(at: OffsetDateTime, paid_at: OffsetDateTime, now: OffsetDateTime) -> bool {
        at <= now && at - paid_at > DRIFT_MAX
    }

    /// Returns true if a payment was made before the order existed, and so belongs to an earlier order with the same
    /// number. A time of creation that is after `now` proves nothing.
    #[must_use]
    pub fn is_after_payment(self, trade: &PaymentFacts, receipt: &Receipt, now: OffsetDateTime) -> bool {
        if self.at > now {
            return false;
        }

        // A row of `payments` outlives its order. If it is paid and older than this order, no drift is tolerated.
        let is_left_over = trade.state == PaymentState::Paid && trade.created_at < self.at;

        match receipt.paid_at {
            Some(paid_at) if is_left_over => paid_at < self.at,
            Some(paid_at) => Self::is_after(self.at, paid_at, now),
            None => is_left_over,
        }
    }
}
